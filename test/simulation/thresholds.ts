/** Draws the thresholds that switch between code paths, so that a light load takes the paths of a heavy one. */
import type { Tuning } from "../../engine/cluster/store/tuning.ts";
import type { JournalSettings } from "../../engine/storage/journal/journal.ts";
import { VOLUMES } from "../support/simulated/volumes.ts";
import type { World } from "./world.ts";

const KIB = 1024;
/** Keeps the production value. */
const DEFAULT = undefined;

export function drawTuning(world: World): Tuning {
  // These values depend on each other: an entry must fit in a file, and this load needs both minimums lowered.
  const { sizes, start } = draw(world, {
    start: [
      DEFAULT,
      { sharingLogsMin: 2, sharedSyncsMin: 2 },
      { sharingLogsMin: 1, sharedSyncsMin: 8 },
      { sharingLogsMin: 1, sharedSyncsMin: 0 },
    ],
    sizes: [
      DEFAULT,
      DEFAULT,
      { entryBytesMax: 200, fileBytes: 512 * KIB, fileBytesMax: 512 * KIB },
      { entryBytesMax: 2 * KIB, fileBytes: 16 * KIB, fileBytesMax: 32 * KIB },
    ],
  });
  const journal = draw(world, {
    idleMs: [DEFAULT, 300, 10_000, 10_000],
    lullMsMax: [DEFAULT, 0, 5_000],
    heldFromBytes: [DEFAULT, 0, 0, 500],
    heldBytesMax: [DEFAULT, DEFAULT, 160 * KIB],
    pinnedFromBytes: [DEFAULT, 1, 1, 100],
    pinnedBytesMax: [DEFAULT, DEFAULT, 2 * KIB],
    pieceBytes: [DEFAULT, DEFAULT, 200],
    sweepMs: [DEFAULT, 20, 2_000],
    prefillBytesMax: [0, 512 * KIB],
    roundBytesMin: [0, 0, 100],
    volume: [DEFAULT, changingVolume(world, 20), changingVolume(world, 2_000), changingVolume(world, 20_000)],
  });
  const thresholds = draw(world, {
    stagedBatchBytesMax: [DEFAULT, 0, 90],
    shortLogBytesMax: [DEFAULT, 0, 500],
    patchBytesMax: [DEFAULT, DEFAULT, 0],
    indexMapsMax: [DEFAULT, 2],
    sharedSyncMin: [DEFAULT, DEFAULT, 4],
    producersPerSlice: [DEFAULT, 1],
    manySegments: [DEFAULT, 2],
    idleAfterMs: [DEFAULT, 30, 200],
  });
  return {
    journal: { ...start, ...sizes, ...journal },
    logs: { thresholds, ...draw(world, { unrememberedBytesMax: [DEFAULT, DEFAULT, 16 * KIB] }) },
    fetcher: draw(world, { syncWaitMsMax: [DEFAULT, 1] }),
  };
}

/** Becomes another kind of volume at random times, at most `stayMsMax` apart, so that the commits change their route. */
function changingVolume(world: World, stayMsMax: number): NonNullable<JournalSettings["volume"]> {
  const random = world.random("kind of volume");
  const kinds = Object.values(VOLUMES);
  let estimate = VOLUMES.near;
  let untilMs = 0;
  return {
    get estimate() {
      if (world.time.nowMs < untilMs) return estimate;
      untilMs = world.time.nowMs + random.below(stayMsMax);
      return (estimate = kinds[random.below(kinds.length)]!);
    },
  };
}

export function drawProperties(world: World): Record<string, string> {
  return draw(world, {
    // The default depends on the machine that runs the simulation.
    "memory.budget.bytes": [String(16 * KIB * KIB), String(KIB * KIB * KIB)],
    // One batch fills a write queue, and connections are metered all the time.
    "queued.max.request.bytes": [DEFAULT, DEFAULT, "400"],
    // A few batches fill a response, or a stream's window.
    "replica.fetch.max.bytes": [DEFAULT, DEFAULT, "400"],
    "replica.fetch.response.max.bytes": [DEFAULT, DEFAULT, DEFAULT, "1000"],
    "max.incremental.fetch.session.cache.slots": [DEFAULT, DEFAULT, DEFAULT, "1"],
    // Recovery then begins in the middle of logs.
    "log.flush.offset.checkpoint.interval.ms": [DEFAULT, DEFAULT, "2000"],
    "log.flush.start.offset.checkpoint.interval.ms": [DEFAULT, DEFAULT, "2000"],
    "replica.high.watermark.checkpoint.interval.ms": [DEFAULT, "1000", "60000"],
    "log.index.interval.bytes": [DEFAULT, "100"],
    "log.segment.delete.delay.ms": [DEFAULT, "500"],
  });
}

/** Half of the runs mix streams with brokers that only fetch. */
export function drawFetchingBrokers(world: World): readonly number[] {
  return draw(world, { fetchingBrokers: [[], [], [], [1], [2], [2, 3]] }).fetchingBrokers!;
}

/** In half of the runs, nodes work as with spare cores: threads verify batches, and sockets reuse their buffers. */
export function drawSpareCores(world: World): boolean {
  return draw(world, { hasSpareCores: [false, true] }).hasSpareCores!;
}

type Drawn<Choices extends Record<string, readonly unknown[]>> = {
  [Name in keyof Choices]?: NonNullable<Choices[Name][number]>;
};

function draw<Choices extends Record<string, readonly unknown[]>>(world: World, choices: Choices): Drawn<Choices> {
  const drawn = Object.entries(choices).map(([name, all]) => [name, all[world.random(name).below(all.length)]]);
  return Object.fromEntries(drawn.filter(([, value]) => value !== DEFAULT)) as Drawn<Choices>;
}
