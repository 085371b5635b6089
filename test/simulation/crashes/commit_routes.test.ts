/**
 * Logs append while their syncs end in any order, and the volume changes its kind. After every step the power goes in
 * several ways: all that was acknowledged is there, and a missing block that was never acknowledged is no damage.
 */
import { expect, test } from "bun:test";
import { watchProbes } from "../../../engine/core/base/probes.ts";
import type { Probe } from "../../../engine/core/base/probes.ts";
import { replayJournal } from "../../../engine/storage/journal/journal_replay.ts";
import { formatMetaProperties } from "../../../engine/storage/directory/meta_properties.ts";
import { crashVariants, randomBits } from "../../support/crash_states.ts";
import { DATA, META, openDirectory } from "../../support/directory_harness.ts";
import { EAGER_JOURNAL, appended, makeBatch, microtasks, readValues } from "../../support/log_harness.ts";
import { sampled } from "../../support/runner/form.ts";
import { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { VOLUMES } from "../../support/simulated/volumes.ts";

const TOPICS = ["a", "b", "c"];
const CONFIG = { flushMode: "commit", segmentBytes: 30_000 } as const;
const JOURNAL = { ...EAGER_JOURNAL, fileBytes: 48 * 1024, fileBytesMax: 64 * 1024, roundBytesMin: 0 };
const STEPS = 250;
const SEEDS = sampled(Array.from({ length: 10 }, (_, seed) => seed + 1));

async function run(seed: number, hasThreads: boolean, refusesBlocks: boolean): Promise<void> {
  const random = randomBits(seed);
  const below = (count: number) => random() % count;
  const calls: (() => void)[] = [];
  const later = () => new Promise<void>((resolve) => calls.push(resolve));
  const disk = new SimulatedDisk({ whileSyncing: later });
  disk.install(`${DATA}/meta.properties`, formatMetaProperties(META, 0));
  const volume = { estimate: VOLUMES.distant };
  const { clock, log } = openDirectory({ disk, journal: { ...JOURNAL, volume } });
  if (hasThreads) {
    disk.whileWorking = () => (below(2) === 0 ? later() : null);
    disk.useThreads();
  }
  if (refusesBlocks) {
    disk.plan = ({ kind, path }) => (kind === "write" && /journal\/\d$/.test(path) && below(6) === 0 ? "ENOSPC" : "go");
  }
  const logs = TOPICS.map((topic) => ({ topic, log: log(topic, 0, CONFIG), sent: [] as string[], acknowledged: 0 }));
  const append = () => {
    const one = logs[below(logs.length)]!;
    const count = one.sent.push(`${one.topic}${one.sent.length}`.padEnd(below(20) === 0 ? 2_500 : below(700), "."));
    void appended(one.log, makeBatch([one.sent.at(-1)!])).settled.then(() => (one.acknowledged = count));
  };
  const verify = (step: number) => {
    const variants = crashVariants(seed * STEPS + step, 1);
    for (const { choice, name } of [variants[step % variants.length]!, variants.at(-1)!]) {
      const after = disk.crash(choice);
      expect([step, name, replayJournal(after, DATA)?.damage]).toEqual([step, name, undefined]);
      const again = openDirectory({ disk: after });
      for (const { acknowledged, sent, topic } of logs) {
        const found = readValues(again.log(topic, 0, CONFIG));
        expect(found).toEqual(sent.slice(0, Math.max(acknowledged, found.length)));
      }
    }
  };
  const turn = async () => {
    clock.endTick();
    await microtasks();
  };
  for (let step = 0; step < STEPS; step++) {
    if (below(2) === 0) append();
    if (below(40) === 0) volume.estimate = [VOLUMES.distant, ...Object.values(VOLUMES)][below(5)]!;
    if (below(4) === 0) clock.advance(2);
    for (let ended = below(4); ended > 0; ended--) calls.splice(below(Math.max(1, calls.length)), 1)[0]?.();
    await turn();
    verify(step);
  }
  for (let step = 0; step < STEPS && logs.some(({ acknowledged, sent }) => acknowledged < sent.length); step++) {
    for (const call of calls.splice(0)) call();
    clock.advance(2);
    await turn();
  }
  expect(logs.map(({ acknowledged }) => acknowledged)).toEqual(logs.map(({ sent }) => sent.length));
  verify(STEPS);
}

test.each([
  ["a node", true, false],
  ["a node whose journal refuses blocks", true, true],
  ["a library", false, false],
])(
  "no route and no change of route loses an acknowledged record in %s",
  async (_, hasThreads, refusesBlocks) => {
    const reached = new Set<Probe>();
    using _probes = watchProbes((name) => reached.add(name));
    for (const seed of SEEDS) await run(seed, hasThreads, refusesBlocks);
    const wanted = ["a journal block overtakes another", "a log has several syncs in flight", "logs commit in a round"];
    expect([...reached]).toEqual(
      expect.arrayContaining(hasThreads ? wanted : [...wanted, "a write waits for a round"]),
    );
  },
  120_000,
);
