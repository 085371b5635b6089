/** state.memory.bytes: each kind of state is refused at its limit, and what is stored beyond one is still served. */
import { expect, test } from "bun:test";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { STATE_KINDS } from "../../../engine/io/state_memory.ts";
import type { StateKind } from "../../../engine/io/state_memory.ts";
import { Coordinators } from "../../../engine/server/kafka/coordinators.ts";
import { NOW, codecs, simulatedDisk } from "../../support/log_harness.ts";
import type { SimulatedDisk } from "../../support/simulated/disk_simulated.ts";
import { STATE_PROPERTIES, StateMakers } from "../../support/state_makers.ts";
import { CountingRandom, RecordingLogger, TickingClock, afterKill, openStore } from "../../support/store_harness.ts";

const { POLICY_VIOLATION } = ErrorCode;
const MIB = 1 << 20;
const DAY_MS = 86_400_000;

async function open(bytes = MIB, disk: SimulatedDisk = simulatedDisk(), more: Record<string, string> = {}) {
  const clock = new TickingClock(NOW);
  const logger = new RecordingLogger();
  const properties = { ...STATE_PROPERTIES, "flush.mode": "os", "state.memory.bytes": String(bytes), ...more };
  const store = await openStore({ disk, clock, logger, properties });
  const coordinators = Coordinators.of({ store, clock, logger, codecs, random: new CountingRandom(1000) });
  coordinators.start();
  const make = new StateMakers(store, coordinators);
  const memory = store.environment.stateMemory;
  /** Some work waits for a timer of 0 ms. */
  const done = async <Result>(work: Promise<Result>): Promise<Result> => {
    let isDone = false;
    for (void work.finally(() => (isDone = true)); !isDone; clock.advance(0)) await new Promise(setImmediate);
    return work;
  };
  await done(make.prepare());
  return { disk, clock, logger, store, coordinators, make, memory, done };
}

type Node = Awaited<ReturnType<typeof open>>;
type Create = (make: StateMakers, at: number) => Promise<number>;

/** Resolves to how many were accepted. */
async function fill({ done, make }: Node, create: Create): Promise<number> {
  for (let at = 0; at < 2_000; at++) {
    const code = await done(create(make, at));
    if (code === 0) continue;
    expect(code).toBe(POLICY_VIOLATION);
    return at;
  }
  throw new Error("nothing was refused");
}

test.each<[string, StateKind, Create]>([
  ["groups", "groups", (make, at) => make.offsets(`g${at}`)],
  ["groups with long ids", "groups", (make, at) => make.offsets(`${at}`.padEnd(9_000))],
  ["offsets with metadata", "groups", (make, at) => make.offsets(`g${at}`, 4, "m".repeat(4_000))],
  ["classic groups that were left", "groups", (make, at) => make.classicMember(`${at}`.padEnd(3_000), true)],
  ["consumer groups that were left", "groups", (make, at) => make.consumerMember(`${at}`.padEnd(3_000), true)],
  ["classic members", "members", (make, at) => make.classicMember(`g${at}`)],
  ["consumer members", "members", (make, at) => make.consumerMember(`g${at}`)],
  ["share members", "members", (make, at) => make.shareMember(`g${at}`)],
  ["streams members", "members", (make, at) => make.streamsMember(`g${at}`)],
  ["share partitions", "share_partitions", (make, at) => make.sharePartition(`g${at}`)],
  ["transactional ids", "transactions", (make, at) => make.transactionalId(`x${at}`)],
  ["producers", "producers", (make, at) => make.producer(at)],
  ["ACLs", "settings", (make, at) => make.acl(`a${at}`)],
  ["quotas", "settings", (make, at) => make.quota(`q${at}`)],
  ["SCRAM users", "settings", (make, at) => make.user(`u${at}`)],
  ["group configs", "settings", (make, at) => make.groupConfig(`g${at}`)],
])("%s are refused at the limit of %s", async (_, kind, create) => {
  const node = await open();
  await fill(node, create);
  const { limitBytes, usedBytes } = node.memory.figuresOf(kind);
  expect(usedBytes / limitBytes).toBeWithin(0.75, 1.01);
});

test("a refusal is counted, logged once and reported, blocks no other kind, and ends with a deletion", async () => {
  const node = await open();
  const { clock, coordinators, done, logger, make, memory, store } = node;
  await fill(node, (_, at) => make.offsets(`g${at}`));
  expect(await done(make.consumerMember("new".padEnd(1_000)))).toBe(POLICY_VIOLATION);
  expect(memory.figuresOf("groups").refusals).toBe(2);
  expect(logger.lines.filter((line) => line.includes("raise state.memory.bytes"))).toHaveLength(1);
  expect(store.problems.list(9).problems).toMatchObject([{ kind: "state_memory_full", level: "warn" }]);
  const others = [make.offsets("g0", 16), make.consumerMember("g1"), make.producer(1), make.transactionalId("x")];
  expect(await done(Promise.all(others))).toEqual([0, 0, 0, 0]);
  for (let at = 2; at < 12; at++) await done(coordinators.groups.deleteGroup(`g${at}`));
  clock.advance(60_000);
  expect([await done(make.offsets("new")), store.problems.list(9).count]).toEqual([0, 0]);
});

test("state that is stored beyond its limits loads whole, and its clients go on", async () => {
  const count = 400;
  const createAll = ({ done, make }: Node, at: number, round: number): Promise<number[]> =>
    done(
      Promise.all([
        make.offsets(`g${at}`),
        make.transactionalId(`x${at}`),
        make.producer(at, round),
        make.sharePartition(`s${at}`),
        make.quota(`q${at % 100}`, 1000 + round),
      ]),
    );
  const large = await open(64 * MIB);
  for (let at = 0; at < count; at++) await createAll(large, at, 0);
  const small = await open(MIB, afterKill(large.disk));
  // A producer that was forgotten would be accepted with any sequence.
  expect(await small.done(small.make.producer(7, 5))).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
  const codes = new Set<number>();
  for (let at = 0; at < count; at++) for (const code of await createAll(small, at, 1)) codes.add(code);
  expect([...codes, await small.done(small.make.classicMember("g0"))]).toEqual([0, 0]);
  expect((await createAll(small, count, 0)).slice(0, 4)).toEqual(Array<number>(4).fill(POLICY_VIOLATION));
  for (const kind of ["groups", "transactions", "producers", "share_partitions", "settings"] as const) {
    const { limitBytes, usedBytes } = small.memory.figuresOf(kind);
    expect(usedBytes, kind).toBeGreaterThan(limitBytes);
    expect(usedBytes, kind).toBeGreaterThanOrEqual(large.memory.figuresOf(kind).usedBytes);
  }
});

test("what expires is counted, and its memory is free again", async () => {
  const minute = { "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "60000" };
  const expiries = { "transactional.id.expiration.ms": "60000", "producer.id.expiration.ms": "60000", ...minute };
  const { clock, done, make, memory } = await open(MIB, simulatedDisk(), expiries);
  await done(Promise.all([make.offsets("g", 12), make.transactionalId("x"), make.producer(1)]));
  for (const join of ["classicMember", "consumerMember", "streamsMember"] as const) await done(make[join](join, true));
  const usedBytes = (): number => STATE_KINDS.reduce((sum, kind) => sum + memory.figuresOf(kind).usedBytes, 0);
  for (let ms = 0; usedBytes() > 0 && ms < DAY_MS; ms += 60_000) await done(Promise.resolve(clock.advance(60_000)));
  expect(memory.dropped).toMatchObject({ offsets: 12, groups: 4, transactions: 1, producers: 1 });
  expect(usedBytes()).toBe(0);
});
