/** The operations, crashes and damage that life_cycle.test.ts combines. */
import assert from "node:assert/strict";
import type { Offset } from "../../../engine/core/model/offsets.ts";
import { PartitionMove } from "../../../engine/storage/directory/partition_move.ts";
import { LogDamaged } from "../../../engine/storage/log/verdict.ts";
import { checkDirectory } from "../../../engine/tools/inspect/check.ts";
import { checkVerdicts } from "../../../engine/tools/inspect/check_verdicts.ts";
import { DATA, topicIdOf } from "../../support/directory_harness.ts";
import { LivedDirectory, OTHER } from "../../support/lived_directory.ts";
import type { SyncMode } from "../../support/lived_directory.ts";
import { NOW, codecs } from "../../support/log_harness.ts";
import { CountingRandom } from "../../support/store_harness.ts";

function keepOnly({ records }: LivedDirectory, isKept: (offset: number) => boolean) {
  for (const offset of records.keys()) if (!isKept(offset)) records.delete(offset);
}

async function startOver(world: LivedDirectory) {
  await world.run(world.directory.removal.persistDeletions());
  world.records.clear();
}

const OPERATIONS: Record<string, (world: LivedDirectory) => Promise<unknown>> = {
  roll: (world) => world.run(world.log.roll()),
  async truncate(world) {
    // Inside the last batch but one, which goes as a whole.
    const endOffset = world.log.logEndOffset - 4;
    await world.run(world.directory.truncation.truncateLog(world.log, (endOffset + 1) as Offset));
    keepOnly(world, (offset) => offset < endOffset);
  },
  async compact(world) {
    world.log.configure((world.config = { ...world.config, cleanupPolicy: ["compact", "delete"] }));
    await world.run(world.log.roll());
    assert(await world.run(world.directory.cleaner.compact(world.log)));
    keepOnly(world, (offset) => offset >= world.log.logEndOffset - 2);
  },
  async expire(world) {
    const { log } = world;
    const start = log.deleteRecordsBefore((log.logEndOffset - 2) as Offset);
    await world.run(world.directory.persistLogStarts());
    await world.run(log.retention.enforce(NOW, log.stableOffset));
    keepOnly(world, (offset) => offset >= start);
  },
  /** The replica returns with the same topic id, as after two reassignments. */
  delete(world) {
    world.directory.removal.deleteLogs("t", [0]);
    return startOver(world);
  },
  recreate(world) {
    world.directory.removal.deleteLogs("t", [0]);
    world.topicId = topicIdOf(`t${world.sent}`);
    return startOver(world);
  },
  async move(world) {
    const { clock, disk, log } = world;
    const from = { disk, directory: world.directory };
    world.home = world.home === DATA ? OTHER : DATA;
    const ends = { from, to: { disk, directory: world.directory }, requireName() {}, replace() {} };
    const random = new CountingRandom(world.sent);
    await world.run(new PartitionMove({ ...ends, log, clock, random, highWatermark: () => log.stableOffset }).run());
  },
  "set aside"(world) {
    world.directory.removal.setAside("t", 0);
    return startOver(world);
  },
  async "failed fsync"(world) {
    const { logEndOffset } = world.log;
    world.disk.plan = ({ kind }) => (kind === "sync" ? "EIO" : "go");
    await assert.rejects(world.append());
    world.disk = world.disk.kill();
    await world.start();
    // The refused batch may be back. Once it can be read, it has to stay.
    for (const [offset, value] of world.stored) if (offset >= logEndOffset) world.records.set(offset, value);
  },
  async restart(world) {
    await world.stop();
    world.disk = world.disk.kill();
    await world.start();
  },
  kill(world) {
    world.disk = world.disk.kill();
    return world.start();
  },
};

/** All sequences of at most `length` operations, the short ones first. */
export function sequences(length: number): string[][] {
  if (length === 0) return [[]];
  return [[], ...sequences(length - 1).flatMap((before) => Object.keys(OPERATIONS).map((name) => [...before, name]))];
}

async function requireWhole(world: LivedDirectory) {
  assert.deepEqual((await world.start()).stored, world.records);
  return world;
}

const yes = () => true;

async function crash(world: LivedDirectory) {
  await requireWhole(world.on(world.disk.crash({})));
  await requireWhole(world.on(world.disk.crash({ name: yes, size: yes, sector: ({ sector }) => sector % 2 === 0 })));
  const killed = await requireWhole(world.on(world.disk.kill()));
  await killed.append();
  await requireWhole(killed.on(killed.disk.crash({})));
}

/** Crashes right after the last operation, and again after more appends. */
export async function live(mode: SyncMode, sequence: readonly string[], ending = crash) {
  const world = await new LivedDirectory(mode).start();
  try {
    for (const name of sequence) {
      await world.append(3);
      await world.checkpoint();
      await world.append();
      await OPERATIONS[name]!(world);
    }
    await requireWhole(world.on(world.disk.crash({})));
    await world.append(3);
    assert.equal(world.disk.exists(`${world.home}/millrace.journal`), mode !== "files");
    assert.equal(world.log.isPartlyInMemory, mode === "write-behind");
    await ending(world);
  } catch (cause) {
    throw new Error(`${mode}: ${sequence.join(", ")}`, { cause });
  }
}

type Damage = (world: LivedDirectory, path: string, lastByte: number) => void;

const DAMAGES: Damage[] = [
  ({ disk }, path, lastByte) => disk.flip(path, lastByte, 4),
  ({ disk }, path) => disk.file(path).write([new Uint8Array(512)], 0),
  ({ disk }, path, lastByte) => disk.file(path).truncate(lastByte >> 1),
  ({ disk }, path) => disk.remove(path),
];

/** Damages the last segment and each journal file in each way. Nothing may be lost without a report. */
export async function damage(world: LivedDirectory) {
  await world.checkpoint();
  const paths = [world.segments.at(-1)!, ...["0", "1"].map((name) => `${world.home}/millrace.journal/${name}`)];
  for (const path of paths) {
    const lastByte = world.disk.readAll(path)?.findLastIndex((byte) => byte !== 0) ?? -1;
    for (const spoil of lastByte < 0 ? [] : DAMAGES) {
      const damaged = world.on(world.disk.kill());
      spoil(damaged, path, lastByte);
      await requireReported(damaged);
    }
  }
}

async function requireReported(world: LivedDirectory) {
  try {
    // Recovery leaves corruption below a producer snapshot to the scrub, but the log must keep its end.
    assert.equal((await world.start()).log.logEndOffset, Math.max(...world.records.keys()) + 1);
  } catch (error) {
    if (!(error instanceof LogDamaged)) throw error;
    assert.equal(checkVerdicts(world.disk, world.home, () => false).length, 1);
  }
  world.disk = world.disk.kill();
  const salvaged = world.recover(true)[0]?.salvaged;
  const lost = salvaged?.lost ?? [];
  const endOffset = Math.max(...world.records.keys()) + 1 + (salvaged?.isEndUnknown === true ? 1_000_000_000 : 0);
  keepOnly(
    world,
    (offset) => !lost.some(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset),
  );
  await requireWhole(world);
  assert.equal(world.log.logEndOffset, endOffset);
  await world.stop();
  assert.deepEqual(
    checkDirectory(world.disk, world.home, { codecs }).filter(({ severity }) => severity === "error"),
    [],
  );
}
