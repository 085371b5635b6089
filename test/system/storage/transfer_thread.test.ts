/** The transfer thread of tiered storage, with a folder as its store. */
import { afterEach, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TransferThread } from "../../../engine/cluster/tier/transfer/transfer_thread.ts";
import { DirectTransfers } from "../../../engine/cluster/tier/transfer/transfers.ts";
import { defaultBucket } from "../../../engine/core/config/remote_settings.ts";
import type { StoreAddress } from "../../../engine/core/config/remote_settings.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../../engine/core/model/errors.ts";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { FolderStore } from "../../../engine/io/objects/folder_store.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { batchOfSize } from "../../support/log_harness.ts";
import { openDescriptors } from "../../support/native/descriptors.ts";

const BATCH = batchOfSize(1 << 20);
const BATCH_BYTES = BATCH.length;
const BATCHES = 9;
const allow = () => Promise.resolve();
const failureOf = (call: Promise<unknown>) =>
  call.then(
    () => null,
    (error: unknown) => error,
  );
const cleanups: (() => Promise<void>)[] = [];
// Cleanups run in order: once a lease ends, the thread's unlink would race with the removal of the folder.
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

function world(address?: StoreAddress) {
  const dir = mkdtempSync(join(tmpdir(), "millrace-transfers-"));
  const root = join(dir, "store");
  const warnings = [] as string[];
  const faults = [] as DiskFault[];
  mkdirSync(root);
  const disk = Object.assign(systemDisk({ readOnly: false }), {
    report: (fault: DiskFault) => void faults.push(fault),
  });
  const transfers = new TransferThread({
    setup: { address: address ?? { kind: "folder", root }, env: {}, ca: null },
    fallback: new DirectTransfers(new FolderStore(root, new SystemRandom()), new SystemClock()),
    logger: { ...SILENT_LOGGER, warn: (text) => void warnings.push(text) },
  });
  cleanups.push(() => transfers.close().then(() => rmSync(dir, { recursive: true })));
  const bytes = Buffer.concat(Array.from({ length: BATCHES }, () => BATCH));
  for (let at = 0; at < BATCHES; at++) bytes.writeBigInt64BE(BigInt(at), at * BATCH_BYTES);
  const segment = { path: join(dir, "0.log"), sizeBytes: bytes.length, epochs: [], from: 0, upTo: BATCHES };
  writeFileSync(segment.path, bytes);
  const from = 2 as Offset;
  const upTo = 4 as Offset;
  const place = { position: from * BATCH_BYTES, length: 2 * BATCH_BYTES, from, upTo };
  return {
    bytes,
    dir,
    disk,
    faults,
    root,
    segment,
    transfers,
    warnings,
    order: { key: "a/0.log", place, epochs: [], path: join(dir, "chunk") },
  };
}

function filesOpenBelow(dir: string): string[] {
  return openDescriptors().filter((path) => path.startsWith(dir));
}

// An invalid endpoint URL makes the thread exit during startup.
test.each([
  ["in the thread", undefined, 0],
  ["on the event loop, with one warning, if no thread starts", { ...defaultBucket("none"), endpoint: "no URL" }, 1],
] as const)("a segment is uploaded, and a chunk of it downloaded %s", async (_, address, warningCount) => {
  const { bytes, disk, order, segment, transfers, warnings } = world(address);
  let permitted = 0;
  await transfers.verifySegment(segment, { disk });
  await transfers.putSegment(order.key, segment, { disk, permit: ({ length }) => ((permitted += length), allow()) });
  expect(permitted).toBe(bytes.length);
  expect(await transfers.getChunk(order, { disk })).toMatchObject({
    offsets: [2, 3],
    positions: [0, BATCH_BYTES],
    nextOffset: 4,
  });
  expect(readFileSync(order.path).equals(bytes.subarray(2 * BATCH_BYTES, 4 * BATCH_BYTES))).toBe(true);
  expect(warnings).toHaveLength(warningCount);
});

test("damage keeps its error code, and no file is made of it", async () => {
  const { bytes, disk, order, segment, transfers } = world();
  bytes[3 * BATCH_BYTES + 1000]! ^= 1;
  writeFileSync(segment.path, bytes);
  await transfers.put(order.key, bytes);
  for (const error of [
    await failureOf(transfers.verifySegment(segment, { disk })),
    await failureOf(transfers.getChunk(order, { disk })),
  ]) {
    expect(error).toBeInstanceOf(KafkaError);
    expect(error).toMatchObject({ code: "CORRUPT_MESSAGE" });
  }
  expect(existsSync(order.path)).toBe(false);
});

test("a refused permit ends the upload with its error, and leaves no object", async () => {
  const { disk, root, segment, transfers } = world();
  let asked = 0;
  const permit = () =>
    asked++ === 0 ? allow() : Promise.reject(new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "deposed"));
  expect(await failureOf(transfers.putSegment("0.log", segment, { disk, permit }))).toMatchObject({
    code: "NOT_LEADER_OR_FOLLOWER",
    message: "deposed",
  });
  expect(readdirSync(root)).toEqual([]);
});

test("the data directory's disk hears of a fault that the thread meets", async () => {
  const { disk, faults, segment, transfers } = world();
  rmSync(segment.path);
  const error = await failureOf(transfers.verifySegment(segment, { disk }));
  expect(error).toBeInstanceOf(DiskFault);
  expect(faults).toEqual([error as DiskFault]);
  expect(error).toMatchObject({ path: segment.path, systemCode: "ENOENT" });
});

// Reading /proc/self/mem at position 0 gives a real EIO.
test.skipIf(process.platform !== "linux")(
  "an I/O error goes to the disk of its call, and later calls still write",
  async () => {
    const { bytes, disk, faults, order, segment, transfers } = world();
    const failing = systemDisk({ readOnly: false });
    await failureOf(transfers.verifySegment({ ...segment, path: "/proc/self/mem" }, { disk: failing }));
    expect(failing.fault?.systemCode).toBe("EIO");
    await transfers.put(order.key, bytes);
    expect(await transfers.getChunk(order, { disk })).toMatchObject({ nextOffset: 4 });
    expect(faults).toEqual([]);
  },
);

test.skipIf(process.platform !== "linux")(
  "close waits for an upload to end, leaves no file open, and refuses later calls",
  async () => {
    const { dir, disk, segment, transfers } = world();
    const waiting = Promise.withResolvers<void>();
    const response = Promise.withResolvers<void>();
    let asked = 0;
    const permit = () => (asked++ === 0 ? allow() : (waiting.resolve(), response.promise));
    const upload = failureOf(transfers.putSegment("0.log", segment, { disk, permit }));
    await waiting.promise;
    expect(filesOpenBelow(dir)).toContain(segment.path);
    const closed = transfers.close();
    expect(await failureOf(transfers.get("0.log"))).toMatchObject({ message: expect.stringContaining("is closed") });
    response.reject(new KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "stopping"));
    await closed;
    expect(await upload).toMatchObject({ message: "stopping" });
    expect(filesOpenBelow(dir)).toEqual([]);
  },
);

/** Opening a leased file blocks in the kernel, as on a hung disk. The lease holder is notified with SIGIO. */
const HOLD_LEASE = `
import fcntl, os, signal, sys
signal.signal(signal.SIGIO, lambda *_: os.write(1, b"blocked"))
fcntl.fcntl(os.open(sys.argv[1], os.O_RDONLY | os.O_CREAT), fcntl.F_SETLEASE, fcntl.F_RDLCK)
os.write(1, b"held")
sys.stdin.read()`;

test.skipIf(process.platform !== "linux" || Bun.which("python3") === null)(
  "a cache file that hangs holds up no other transfer, and no close",
  async () => {
    const { disk, order, segment, transfers } = world();
    const holder = spawn("python3", ["-c", HOLD_LEASE, order.path]);
    cleanups.push(async () => void holder.kill());
    await once(holder.stdout, "data");
    const hanging = failureOf(transfers.removeChunk(order.path, { disk }));
    await once(holder.stdout, "data");
    await transfers.putSegment(order.key, segment, { disk });
    expect(await transfers.get(order.key, { position: 0, length: 8 })).toHaveLength(8);
    await transfers.remove(order.key);
    await transfers.close();
    expect(await hanging).toMatchObject({ message: "the store is closed" });
  },
  30_000,
);
