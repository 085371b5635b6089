/** Recovery from corruption in the batch fields that the checksum does not cover. */
import { expect, test } from "bun:test";
import type { SimulatedDisk } from "../../../support/simulated/disk_simulated.ts";
import { recoverySummary } from "../../../../engine/storage/directory/recovery_summary.ts";
import { batchesIn } from "../../../../engine/core/model/batch_run.ts";
import { BATCH_LENGTH_AT, MAGIC_AT } from "../../../../engine/core/model/record_batch.ts";
import { METADATA_TOPIC_NAME } from "../../../../engine/core/model/topic_name.ts";
import { LOG_DIR, appended, logProblems, makeBatch, openLog, readBytes } from "../../../support/log_harness.ts";

const BITS = Array.from({ length: 32 }, (_, bit) => bit);

/** Writes one batch for each listed epoch, grouped by segment. With peers, the leader epoch checkpoint lags. */
async function written(segments: readonly (readonly number[])[], hasPeers = false) {
  const { disk, log } = openLog();
  if (hasPeers) log.progress.sharesCommits = true;
  for (const epochs of segments) {
    await log.roll();
    for (const epoch of epochs) appended(log, makeBatch(["x"]), "client", epoch);
    await log.flush();
  }
  return { disk, bytes: readBytes(log, 0, log.logEndOffset), entries: log.epochs.entries };
}

/** Returns the disk after a kill, with one bit flipped in the field that ends at `fieldEnd`. */
function flipped(whole: SimulatedDisk, batch: number, fieldEnd: number, bit: number): SimulatedDisk {
  const disk = whole.kill();
  const { bytes, path, start } = disk
    .list(LOG_DIR)
    .filter((name) => name.endsWith(".log"))
    .flatMap((name) => {
      const all = disk.readAll(`${LOG_DIR}/${name}`)!;
      return Array.from(batchesIn(all, 0, all.length), (span) => ({ ...span, bytes: all, path: `${LOG_DIR}/${name}` }));
    })[batch]!;
  bytes[start + fieldEnd - 1 - (bit >> 3)]! ^= 1 << (bit % 8);
  disk.install(path, bytes);
  return disk;
}

test.each([
  [
    "a single node",
    [
      [0, 0, 1, 1, 1],
      [1, 2, 4],
      [5, 5],
    ],
    false,
    [0, 1, 2, 3, 4, 5, 6, 7, 8, 9],
  ],
  ["a log of one batch", [[3]], false, [0]],
  [
    "a replica whose file lags",
    [
      [1, 2, 2],
      [2, 2, 5, 5, 5, 5],
    ],
    true,
    [0, 1, 2, 3, 7],
  ],
] as const)("%s: any bit of an epoch is put right, and nothing is lost", async (_, segments, hasPeers, batches) => {
  const { bytes, disk: whole, entries } = await written(segments, hasPeers);
  for (const batch of batches) {
    for (const bit of BITS) {
      const { disk, log } = openLog({ disk: flipped(whole, batch, MAGIC_AT, bit), hasPeers });
      expect(readBytes(log, 0, log.logEndOffset), `batch ${batch}, bit ${bit}`).toEqual(bytes);
      expect(log.epochs.entries).toEqual(entries);
      expect(recoverySummary([{ log, needsRecovery: false }])).toMatchObject({ mendedEpochs: 1, truncatedBytes: 0 });
      expect(logProblems(disk)).toEqual([]);
    }
  }
});

test("where an epoch begins that the file lacks, no record is lost and the order holds", async () => {
  const { disk: whole } = await written([[4, 4, 5, 5, 8, 11, 11]], true);
  for (let batch = 0; batch < 7; batch++) {
    for (const bit of BITS) {
      const { disk, log } = openLog({ disk: flipped(whole, batch, MAGIC_AT, bit), hasPeers: true });
      expect<unknown[]>([log.logEndOffset, ...logProblems(disk)], `batch ${batch}, bit ${bit}`).toEqual([7]);
    }
  }
});

test.each([
  ["is empty", ""],
  ["lacks the last epochs", "0\n1\n2 0\n"],
  ["lacks one in the middle", "0\n2\n2 0\n8 6\n"],
  ["has too high an epoch", "0\n3\n2 0\n7 3\n8 6\n"],
  ["has too low an epoch", "0\n3\n2 0\n4 3\n8 6\n"],
  ["has a wrong offset", "0\n3\n2 0\n5 1\n8 6\n"],
  ["has an epoch without records, as Kafka's after an election", "0\n4\n2 0\n5 3\n8 6\n9 9\n"],
])("a file of epochs that %s changes no batch", async (_, text) => {
  const { bytes, disk: whole } = await written([
    [2, 2, 2, 5],
    [5, 5, 8, 8, 8],
  ]);
  const disk = whole.kill();
  disk.install(`${LOG_DIR}/leader-epoch-checkpoint`, Buffer.from(text));
  expect(readBytes(openLog({ disk }).log, 0, 9)).toEqual(bytes);
});

test("a batch whose offset has jumped ahead of the next one is not kept behind a hole", async () => {
  const { disk } = await written([[0, 0, 0]]);
  expect<number>(openLog({ disk: flipped(disk, 1, BATCH_LENGTH_AT, 3) }).log.logEndOffset).toBe(1);
});

test("nor is the last batch of a replica, whichever bit of its offset it is", async () => {
  const { disk } = await written([[0, 0, 0]], true);
  for (const bit of BITS) {
    for (const recoveryPoint of [0, 3]) {
      const { log } = openLog({ disk: flipped(disk, 2, BATCH_LENGTH_AT, bit), hasPeers: true, recoveryPoint });
      expect<number>(log.logEndOffset, `bit ${bit}, recovery point ${recoveryPoint}`).toBe(2);
    }
  }
});

test("nor the last of a sealed segment", async () => {
  const { disk } = await written([
    [0, 0, 0],
    [0, 0],
  ]);
  const { log } = openLog({ disk: flipped(disk, 2, BATCH_LENGTH_AT, 3) });
  expect(log.segments.map(({ baseOffset }) => Number(baseOffset))).toEqual([0]);
  expect<number>(log.logEndOffset).toBe(2);
});

test("nor the last that one read of the file brings", async () => {
  const { disk, log } = openLog();
  for (let count = 0; count < 3; count++) appended(log, makeBatch(["x".repeat(400_000)]));
  await log.flush();
  expect<number>(openLog({ disk: flipped(disk, 1, BATCH_LENGTH_AT, 3) }).log.logEndOffset).toBe(1);
});

test.each([
  ["the topic is compacted", [0, 1, 10], { hasPeers: true, config: { cleanupPolicy: ["compact"] } }],
  ["the recovery point lies behind it", [0, 1, 10], { hasPeers: true, recoveryPoint: 11 }],
  ["there are other gaps", [0, 5, 10], { hasPeers: true }],
  ["nobody else has the records", [0, 1, 10], { hasPeers: false }],
] as const)("a gap before the last batch stays where %s", async (_, offsets, opening) => {
  const { disk, log } = openLog();
  for (const offset of offsets) {
    const batch = makeBatch(["x"]);
    batch[BATCH_LENGTH_AT - 1] = offset;
    expect(log.appender.appendAsFollower([batch]).ok).toBe(true);
  }
  await log.flush();
  expect<number>(openLog({ ...opening, disk: disk.kill() }).log.logEndOffset).toBe(11);
});

test("records that are back before the start of the history get their own epochs, and keep them", async () => {
  const {
    bytes,
    disk: whole,
    entries,
  } = await written([
    [1, 1, 2],
    [4, 4, 4],
  ]);
  const disk = whole.kill();
  disk.install(`${LOG_DIR}/leader-epoch-checkpoint`, Buffer.from("0\n1\n4 4\n"));
  expect(openLog({ disk }).log.epochs.entries).toEqual(entries);
  expect(readBytes(openLog({ disk: disk.kill() }).log, 0, 6)).toEqual(bytes);
});

test("in the metadata log records begin no epoch, unless a snapshot stands for what is before", async () => {
  const { bytes, disk: whole } = await written([[2, 3, 3, 3]], true);
  const opening = { topic: METADATA_TOPIC_NAME, hasPeers: true };
  expect(readBytes(openLog({ ...opening, disk: flipped(whole, 3, MAGIC_AT, 9) }).log, 0, 4)).toEqual(bytes);
  const disk = (await written([[3]])).disk.kill();
  disk.install(`${LOG_DIR}/leader-epoch-checkpoint`, Buffer.from("0\n1\n2 0\n"));
  expect<number>(openLog({ ...opening, disk }).log.epochs.latestEpoch).toBe(3);
});
