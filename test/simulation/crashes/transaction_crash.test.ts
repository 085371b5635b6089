/**
 * The broker dies between any two steps of what transactions do to the disk. Afterwards, once timeouts have
 * passed: every transaction is wholly to be seen or not at all, what was acknowledged is so, nothing hangs,
 * and producers that were fenced stay fenced.
 */
import { describe, expect, test } from "bun:test";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { committedValues } from "../../support/committed_view.ts";
import { crashVariants, enumerateCrashes } from "../../support/crash_states.ts";
import type { CrashVariant } from "../../support/crash_states.ts";
import { DATA_DIR, simulatedDisk } from "../../support/log_harness.ts";
import { TestProducer, TOPIC, dataPartition, openWorld, passTimeouts, settle } from "../../support/transaction/harness.ts";
import type { World } from "../../support/transaction/harness.ts";

const { NONE } = ErrorCode;

interface Told {
  /** Where its records went, in the order of the sends. */
  readonly values: readonly (readonly [index: number, value: string])[];
  readonly outcome: "open" | "committing" | "committed" | "aborted";
}

interface Model {
  readonly transactions: Map<string, Told>;
  /** Producers that another of their id has replaced. */
  readonly fenced: { readonly id: string; readonly producerId: number; readonly producerEpoch: number }[];
}

/** Every kind of step, by producers of both kinds: one after the other, or side by side. */
async function work(world: World, model: Model, order: "in turn" | "at once"): Promise<void> {
  const note = (name: string, change: Partial<Told>) => {
    const before = model.transactions.get(name) ?? { values: [], outcome: "open" as const };
    model.transactions.set(name, { ...before, ...change });
  };
  const send = async (producer: TestProducer, name: string, index: number) => {
    const value = `${name} ${index}`;
    const values = model.transactions.get(name)?.values ?? [];
    expect(await producer.send(index, value), value).toBe(NONE);
    note(name, { values: [...values, [index, value]] });
  };
  const commit = async (producer: TestProducer, name: string) => {
    note(name, { outcome: "committing" });
    expect(await producer.end(true)).toBe(NONE);
    note(name, { outcome: "committed" });
  };
  const abort = async (producer: TestProducer, name: string) => {
    note(name, { outcome: "aborted" }); // asked or not, it will never be seen
    expect(await producer.end(false)).toBe(NONE);
  };
  const live = async (version: 0 | 2, name = "producer"): Promise<void> => {
    const id = `${name}-${version}`;
    const producer = new TestProducer(world, id, version);
    expect(await producer.init()).toBe(NONE);
    await send(producer, `${id} first`, 0);
    await send(producer, `${id} first`, 1);
    await commit(producer, `${id} first`);
    await send(producer, `${id} second`, 1);
    await abort(producer, `${id} second`);
    await send(producer, `${id} third`, 1);
    await send(producer, `${id} third`, 0);
    await commit(producer, `${id} third`);
    await send(producer, `${id} fourth`, 0);
    const { producerEpoch, producerId } = producer;
    const successor = new TestProducer(world, id, version);
    note(`${id} fourth`, { outcome: "aborted" });
    expect(await successor.init()).toBe(NONE);
    model.fenced.push({ id, producerId, producerEpoch });
    await send(successor, `${id} fifth`, 0);
  };
  if (order === "at once") await Promise.all([live(2), live(0), live(2, "another")]);
  else for (const version of [2, 0] as const) await live(version);
  await settle();
}

async function verify(world: World, model: Model): Promise<void> {
  await passTimeouts(world);
  const seen = [0, 1].map((index) =>
    world.store.image.topic(TOPIC) === undefined ? [] : committedValues(dataPartition(world, index)));
  for (const [name, { outcome, values }] of model.transactions) {
    const shown = values.filter(([index, value]) => seen[index]!.includes(value)).length;
    if (outcome === "committed") expect(shown, name).toBe(values.length);
    else if (outcome === "committing") expect([0, values.length], name).toContain(shown);
    else expect(shown, name).toBe(0);
  }
  for (const index of [0, 1]) {
    const sent = [...model.transactions.values()].flatMap(({ values }) => values)
      .filter(([at]) => at === index).map(([, value]) => value);
    for (const id of ["producer-0", "producer-2", "another-2"]) {
      const found = seen[index]!.filter((value) => value.startsWith(id));
      const expected = sent.filter((value) => value.startsWith(id) && found.includes(value));
      expect(found, `${id}: in the order of the sends, each once`).toEqual(expected);
    }
    const partition = dataPartition(world, index);
    expect(partition.lastStableOffset).toBe(partition.highWatermark);
  }
  for (const { id, producerEpoch, producerId } of model.fenced) {
    const zombie = Object.assign(new TestProducer(world, id, 0), { producerId, producerEpoch });
    expect(await zombie.send(0, "zombie"), `${id} is fenced`).not.toBe(NONE);
    expect(await zombie.end(true)).not.toBe(NONE);
  }
  const after = new TestProducer(world, "producer-2", 2);
  expect(await after.init()).toBe(NONE);
  expect(await after.send(0, "afterwards")).toBe(NONE);
  expect(await after.end(true)).toBe(NONE);
  await passTimeouts(world);
  expect(committedValues(dataPartition(world, 0)).at(-1)).toBe("afterwards");
}

const plan = (flushMode: "commit" | "os", order: "in turn" | "at once" = "in turn") => ({
  makeDisk: simulatedDisk,
  checkedDir: DATA_DIR,
  makeModel: (): Model => ({ transactions: new Map(), fenced: [] }),
  copyModel: ({ fenced, transactions }: Model): Model => ({
    transactions: new Map(transactions),
    fenced: [...fenced],
  }),
  recover: async (disk: unknown) => {
    const world = await openWorld({ disk: disk as SimulatedDisk, flushMode, firstId: 5000 });
    world.clock.advance(1);
    return world;
  },
  workload: (disk: unknown, model: Model) => withSlowSyncs(disk as SimulatedDisk, async () => {
    const world = await openWorld({ disk: disk as SimulatedDisk, flushMode });
    await work(world, model, order);
    world.coordinator.stop();
    await world.store.close();
  }),
  verify: async (world: World, model: Model) => {
    await verify(world, model);
    world.coordinator.stop();
    await world.store.close();
  },
});

/** Syncs end one at a time, long after what else there was to do: writes overtake them wherever they may. */
async function withSlowSyncs(disk: SimulatedDisk, action: () => Promise<void>): Promise<void> {
  disk.holdSyncs = true;
  let isDone = false;
  const done = action().finally(() => (isDone = true));
  while (!isDone) {
    await settle();
    disk.releaseSyncs(1);
  }
  await done;
}

/** The writes of one topic reached the device, those of the others did not: an order that was not kept shows. */
function onlyOf(topicName: string): CrashVariant {
  const isKept = ({ path }: { readonly path: string }) => path.includes(`/${topicName}-`);
  return { name: `only ${topicName}`, choice: { sector: isKept, size: isKept, name: isKept } };
}

describe("a crash at any point", () => {
  test("power cut, records on the device when acknowledged", async () => {
    const [nothing, everything, names] = crashVariants(23, 0);
    const data = onlyOf(TOPIC);
    const state = onlyOf("__transaction_state");
    const variants = [data, nothing!, state, everything!, names!];
    const report = await enumerateCrashes<Model, World>({
      ...plan("commit"), variants, variantsPerPoint: 1, againEvery: 97,
    });
    expect(report.points).toBeGreaterThan(150);
  }, 300_000);

  test("power cut, with several producers at work", async () => {
    const [nothing, everything] = crashVariants(23, 0);
    const variants = [onlyOf(TOPIC), everything!, onlyOf("__transaction_state"), nothing!, ...crashVariants(29, 1).slice(-1)];
    const report = await enumerateCrashes<Model, World>({ ...plan("commit", "at once"), variants, variantsPerPoint: 1 });
    expect(report.points).toBeGreaterThan(150);
  }, 300_000);

  test("kill -9, records in the page cache when acknowledged", async () => {
    const variants = crashVariants(23, 0).filter((_, index) => index === 1);
    const report = await enumerateCrashes<Model, World>({ ...plan("os"), variants, againEvery: 97 });
    expect(report.points).toBeGreaterThan(100);
  }, 300_000);
});
