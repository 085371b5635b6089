/** Tests how long partitions wait for a node that is dead, frozen, or only appears dead. */
import { expect, test } from "bun:test";
import { IdempotentProducer, TOPIC } from "../actors/actors.ts";
import { History } from "../history.ts";
import { WholeHarness } from "../whole_harness.ts";

const SESSION_MS = 9_000;
const AT_ONCE_MS = 1_000;
const DEFAULT_TIMES = {
  "broker.session.timeout.ms": String(SESSION_MS),
  "broker.heartbeat.interval.ms": "2000",
  "replica.lag.time.max.ms": "30000",
  "controller.quorum.election.timeout.ms": "1000",
  "controller.quorum.fetch.timeout.ms": "2000",
  "controller.quorum.retry.backoff.ms": "20",
  "leader.imbalance.check.interval.seconds": "300",
};

/** The victim holds the only replica of "lone", and one of the three replicas of TOPIC. */
function clusterWith(role: "active" | "standby", part: "leads" | "follows", more = {}) {
  const harness = new WholeHarness({ properties: { ...DEFAULT_TIMES, ...more } });
  const { caller, cluster, world } = harness;
  const victim = cluster.nodes.find((node) => (node === cluster.active) === (role === "active"))!;
  const others = cluster.nodes.filter((node) => node !== victim);
  harness.createTopic("lone", [victim.id]);
  harness.createTopic(
    TOPIC,
    (part === "leads" ? [victim, ...others] : [...others, victim]).map(({ id }) => id),
  );
  const producer = new IdempotentProducer(caller, new History());
  const produce = (value: string) => world.wait(producer.produce(0, value));
  produce("first");
  const stateOf = (topic: string) => cluster.image.topic(topic)!.partitions[0]!;
  return { harness, caller, cluster, world, victim, others, produce, stateOf };
}

test.each([
  ["active", "leads"],
  ["active", "follows"],
  ["standby", "leads"],
  ["standby", "follows"],
] as const)("the %s controller, which %s, dies with a last replica: other partitions go on at once", (role, part) => {
  const { cluster, harness, produce, stateOf, victim, world } = clusterWith(role, part);
  const diedMs = world.time.nowMs;
  victim.kill();
  harness.until(() => !stateOf(TOPIC).isr.includes(victim.id));
  produce("second");
  produce("third");
  expect(world.time.nowMs - diedMs).toBeLessThan(AT_ONCE_MS);
  expect(stateOf("lone").leader).toBe(victim.id);
  harness.until(() => cluster.image.brokers.get(victim.id)!.fenced, SESSION_MS);
  expect(stateOf("lone").leader).toBe(-1);
});

test("a firewall refuses for a node that lives: its last replica leads on, and the others get in sync again", () => {
  const {
    cluster,
    harness,
    produce,
    stateOf,
    victim,
    world: { network },
  } = clusterWith("standby", "leads");
  const before = stateOf("lone");
  network.refuse(victim.name, AT_ONCE_MS);
  network.resetConnections(victim.name, cluster.active!.identity.controllerHost!);
  harness.until(() => stateOf(TOPIC).leader !== victim.id);
  harness.until(() => stateOf(TOPIC).isr.includes(victim.id));
  produce("second");
  expect(stateOf("lone")).toEqual(before);
});

test("the active controller is frozen while nobody writes: what it led has another leader in two seconds", () => {
  const { harness, stateOf, victim, world } = clusterWith("active", "leads");
  world.time.advance(1_000);
  victim.freeze(60_000);
  harness.until(() => stateOf(TOPIC).leader !== victim.id, 2_000);
  expect(stateOf("lone").leader).toBe(victim.id);
});

test("by heartbeats alone, that takes less than a session, the election included", () => {
  const {
    harness,
    stateOf,
    victim,
    world: { time },
  } = clusterWith("active", "leads", { "sick.broker.avoidance.enable": "false" });
  const frozenMs = time.nowMs;
  victim.freeze(60_000);
  harness.until(() => stateOf(TOPIC).leader !== victim.id);
  expect(time.nowMs - frozenMs).toBeWithin(SESSION_MS - 2_000, SESSION_MS - 900);
});

test("nobody was active for longer than a session: the broker beside the last controller has time to be heard", () => {
  const { caller, cluster, harness, others, stateOf, victim, world } = clusterWith("active", "leads");
  const before = stateOf("lone");
  const hosts = [victim, ...others].map(({ identity }) => identity.controllerHost!);
  for (const from of hosts) for (const to of hosts) if (from !== to) world.network.cut(from, to);
  world.wait(caller.pause(2 * SESSION_MS));
  world.network.mend(hosts[1]!, hosts[2]!);
  world.network.mend(hosts[2]!, hosts[1]!);
  harness.until(() => others.includes(cluster.active!));
  world.wait(caller.pause(2_000));
  world.network.mendAll();
  world.wait(caller.pause(SESSION_MS));
  expect(stateOf("lone")).toEqual(before);
});
