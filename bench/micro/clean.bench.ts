/**
 * Compacting a log on real files: megabytes a second, and the longest that the event loop was held meanwhile.
 * A third of the records are the newest of their key. Three numbers for holding: the processor time of this
 * thread between two ticks of a timer of 1 ms, which is what an idle machine would show; what the cleaner
 * measured of its own slices; and how late the timer came. The last two count everybody else as well.
 *
 *   bun bench/micro/clean.bench.ts [directory] [megabytes]
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SystemClock } from "../../engine/io/clock.ts";
import { NativeCodecs } from "../../engine/io/codecs/compression.ts";
import { DescriptorPool } from "../../engine/io/system/disk_descriptors.ts";
import { NodeDisk } from "../../engine/io/system/disk_node.ts";
import { SystemRandom } from "../../engine/io/random.ts";
import { cleanLog } from "../../engine/storage/cleaner/clean_log.ts";
import type { CleaningResult } from "../../engine/storage/cleaner/clean_log.ts";
import { CleaningBudget, CleaningPace } from "../../engine/storage/log/clean_pace.ts";
import { Log } from "../../engine/storage/log/log.ts";
import { createLogEnvironment } from "../../engine/storage/segment/log_environment.ts";
import { METADATA_TOPIC_ID } from "../../engine/core/base/uuid.ts";
import { Codec } from "../../engine/core/model/compression.ts";
import { LOG_CONFIG_DEFAULTS } from "../../engine/core/config/log_config.ts";
import type { LeaderEpoch, Offset } from "../../engine/core/model/offsets.ts";
import { encodeRecords, sealBatch } from "../../engine/core/model/records.ts";
import { loadNative } from "../../native/native.ts";

const native = loadNative();
const dir = mkdtempSync(join(process.argv[2] ?? tmpdir(), "millrace-bench-clean-"));
const megabytes = Number(process.argv[3] ?? 64);
const disk = new NodeDisk({ native, descriptors: new DescriptorPool(64), readOnly: false });
const clock = new SystemClock();
const codecs = new NativeCodecs();
const environment = createLogEnvironment({ disk, clock, random: new SystemRandom(), codecs });
const config = { ...LOG_CONFIG_DEFAULTS, flushMode: "os", cleanupPolicy: ["compact"] } as const;
let logs = 0;

interface Held {
  readonly result: CleaningResult;
  readonly cpuMs: number;
  readonly lateMs: number;
  readonly tookMs: number;
}

/** What a timer of 1 ms finds while `work` goes on. */
async function held(work: Promise<CleaningResult>): Promise<Held> {
  let cpuMs = 0;
  let lateMs = 0;
  const startedMs = performance.now();
  let last = startedMs;
  let cpu = process.threadCpuUsage();
  const timer = setInterval(() => {
    const now = performance.now();
    lateMs = Math.max(lateMs, now - last - 1);
    last = now;
    const used = process.threadCpuUsage(cpu);
    cpuMs = Math.max(cpuMs, (used.user + used.system) / 1000);
    cpu = process.threadCpuUsage();
  }, 1);
  const result = await work;
  clearInterval(timer);
  return { result, cpuMs, lateMs, tookMs: performance.now() - startedMs };
}

interface Shape {
  readonly codec?: Codec;
  readonly recordsPerBatch: number;
  readonly valueBytes: number;
  readonly segmentBytes?: number;
}

async function measure(name: string, shape: Shape): Promise<void> {
  const { codec = Codec.none, recordsPerBatch, segmentBytes = 16 << 20, valueBytes } = shape;
  const log = Log.open({
    environment,
    dir: join(dir, `bench-${logs++}`),
    topic: "bench",
    partition: 0,
    topicId: METADATA_TOPIC_ID,
    config: { ...config, segmentBytes },
    cleanStop: true,
    recoveryPoint: 0 as Offset,
    logStartOffset: 0 as Offset,
  });
  const records = Math.floor((megabytes << 20) / (valueBytes + 24));
  const keys = Math.floor(records / 3);
  // Packs to about half.
  const value = Uint8Array.from({ length: valueBytes }, () => 65 + Math.floor(Math.random() * 16));
  let written = 0;
  const plainBytes = records * (valueBytes + 24);
  for (let record = 0; record < records; record += recordsPerBatch) {
    const batch = Array.from({ length: recordsPerBatch }, (_, index) => ({
      key: Buffer.from(`key-${((record + index) * 7919) % keys}`),
      value,
    }));
    const region = encodeRecords(batch, clock.wallMs());
    const packed = codec === Codec.none ? region.bytes : codecs.compressNow(codec, region.bytes);
    const producer = { producerId: -1, producerEpoch: -1, baseSequence: -1 };
    const fields = { packed, attributes: codec as number, ...producer };
    const bytes = sealBatch(region, fields, (each, start, end) => native.crc32c(each, start, end));
    const result = log.appendAsLeader([bytes], 0 as LeaderEpoch, "client");
    if (!result.ok) throw new Error(result.message);
    written += bytes.length;
  }
  log.roll();
  await log.flush();
  const pace = new CleaningPace(clock, new CleaningBudget(clock, Infinity));
  const cleaning = cleanLog({
    log,
    environment,
    range: {
      firstDirtyOffset: 0 as Offset,
      endOffset: log.activeBaseOffset,
      dirtyBytes: written,
      dirtyRatio: 1,
      isOverdue: false,
      isCheckpointWrong: false,
    },
    settings: { dedupeBufferBytes: 128 << 20, loadFactor: 0.9, ioBufferBytes: 512 << 10 },
    pace,
    beforeFirstSwap: async () => {},
  });
  const { cpuMs, lateMs, result, tookMs } = await held(cleaning);
  const rate = plainBytes / (1 << 20) / (tookMs / 1000);
  const kept = (100 * result.recordsKept / result.recordsRead).toFixed(0);
  console.log(
    `${name.padEnd(32)} ${rate.toFixed(0).padStart(4)} MB/s of records ` +
      `(${(records / tookMs).toFixed(0)} a ms), ${kept} % kept; ` +
      `held for ${cpuMs.toFixed(1)} ms of processor, ` +
      `slice ${pace.longestSliceMs.toFixed(1)} ms, timer late by ${lateMs.toFixed(1)} ms`,
  );
  log.discard();
  rmSync(log.dir, { recursive: true });
}

const KIB = { recordsPerBatch: 16, valueBytes: 1024 };
await measure("1 KiB values, 16 a batch", KIB);
await measure("100-byte values, 100 a batch", { recordsPerBatch: 100, valueBytes: 100 });
await measure("100-byte values, one a batch", { recordsPerBatch: 1, valueBytes: 100 });
await measure("1 KiB values, 900 a batch", { recordsPerBatch: 900, valueBytes: 1024 });
for (const codec of ["gzip", "snappy", "lz4", "zstd"] as const) {
  await measure(`1 KiB values, 16 a batch, ${codec}`, { ...KIB, codec: Codec[codec] });
}
const large = { recordsPerBatch: 900, valueBytes: 1024 };
await measure("1 KiB values, 900 a batch, zstd", { ...large, codec: Codec.zstd });
await measure("segments of 20 KiB", { ...KIB, segmentBytes: 20 << 10 });
rmSync(dir, { recursive: true, force: true });
