/**
 * Measures the process CPU time to validate a compressed batch, inline and off the event loop. Batches hold 1,000 B
 * text records and are listed by compressed size. Two thresholds in engine/storage/log/batch_preparation.ts choose
 * between the two paths.
 */
import { encodeBatch } from "../../engine/tools/bench/batch.ts";
import { DEFAULT_PLANS } from "../../engine/tools/bench/plan.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { UNPACKED_BYTES_MAX } from "../../engine/storage/segment/log_environment.ts";
import { inspectNow, inspectRecords } from "../../engine/storage/log/record_inspection.ts";
import { Codec } from "../../engine/core/model/compression.ts";
import type { CodecName } from "../../engine/core/model/compression.ts";
import { LOG_CONFIG_DEFAULTS } from "../../engine/core/config/log_config.ts";
import type { TimestampMs } from "../../engine/core/model/offsets.ts";
import { loadNative } from "../../native/native.ts";
import { BatchScan, SCAN_DENSE } from "../../native/scan.ts";

const SIZES = [1, 4, 16, 64, 256];
const BLOCKS = 15;
const BLOCK_MS = 30;
const native = loadNative();
const codecs = new NativeCodecs();
const nowMs = Date.now() as TimestampMs;
const rules = { config: LOG_CONFIG_DEFAULTS, source: "client" as const, nowMs };

function packedTo(codec: Codec, bytes: number): Uint8Array {
  const encode = (batchBytes: number): Uint8Array =>
    encodeBatch({ ...DEFAULT_PLANS.produce, codec, batchBytes }, codecs, native.crc32c.bind(native), nowMs).bytes;
  return encode(Math.round((bytes * bytes) / encode(bytes).length));
}

/** Returns CPU microseconds per call across all threads, as the lower quartile of the blocks. */
async function cost(call: () => unknown): Promise<number> {
  const found: number[] = [];
  for (let block = 0; block < BLOCKS; block++) {
    const before = process.cpuUsage();
    const end = performance.now() + BLOCK_MS;
    let calls = 0;
    for (; performance.now() < end; calls++) await call();
    const used = process.cpuUsage(before);
    found.push((used.user + used.system) / calls);
  }
  return found.sort((one, other) => one - other)[BLOCKS >> 2]!;
}

console.log("us of processor time for a batch of so many KiB, within the call / off the event loop\n");
for (const name of ["gzip", "snappy", "lz4", "zstd"] satisfies CodecName[]) {
  const cells: string[] = [];
  for (const size of SIZES) {
    const batch = [packedTo(Codec[name], size * 1024)];
    const scan = new BatchScan();
    native.scanBatch(batch, scan, SCAN_DENSE);
    const inspection = { batch, scan, rules, native, codecs };
    const now = await cost(() => inspectNow(inspection, UNPACKED_BYTES_MAX));
    const offLoop = await cost(() => inspectRecords(inspection, Infinity));
    cells.push(`${size}: ${now.toFixed(0)} / ${offLoop.toFixed(0)}`);
  }
  console.log(`${name.padEnd(7)} ${cells.map((cell) => cell.padEnd(17)).join("")}`);
}
process.exit(0);
