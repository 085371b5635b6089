/** Simulates a topic with unclean elections, and checks that only those elections lose records. */
import { expect, test } from "bun:test";
import { Chance } from "../support/chance.ts";
import { Caller } from "./actors/caller.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { LooseTopic } from "./loose_topic.ts";

const IDS = [1, 2, 3];
const ROUNDS = 3;
const PAUSE_MS = 200;

/** In each round one broker misses records and then becomes the only live replica. */
function scenario(seed: number): LooseTopic {
  const harness = new ClusterHarness(seed, IDS.length);
  const { cluster, world } = harness;
  const chance = new Chance(seed);
  const caller = new Caller(
    world,
    "loose",
    cluster.nodes.map(({ name }) => name),
  );
  const topic = new LooseTopic(caller, cluster);
  let isDone = false;
  const producing = (async () => {
    for (; !isDone; await caller.pause(PAUSE_MS)) await topic.produce();
  })();
  const later = () => world.time.advance(chance.below(4_000));
  later();
  for (let round = 0; round < ROUNDS; round++) {
    const behind = chance.one(IDS);
    const others = IDS.filter((id) => id !== behind);
    harness.node(behind).kill();
    later();
    for (const id of others) harness.node(id).kill();
    if (chance.is(0.8)) harness.until(() => IDS.every((id) => cluster.image.brokers.get(id)!.fenced));
    world.wait(harness.node(behind).start());
    later();
    if (chance.is(0.7)) harness.until(() => harness.partition("loose").leader === behind);
    later();
    world.wait(Promise.all(others.map((id) => harness.node(id).start())));
    harness.until(() => harness.partition("loose").isr.length === IDS.length);
  }
  isDone = true;
  world.wait(producing);
  harness.until(() => harness.partition("loose").isr.length === IDS.length && harness.isLed("loose"));
  world.time.advance(1_000);
  topic.check();
  return topic;
}

test("only what was acknowledged before an election that loses records may be gone", () => {
  const topics = Array.from({ length: 4 }, (_, index) => scenario(700 + index));
  const sum = (of: (topic: LooseTopic) => number) => topics.reduce((total, topic) => total + of(topic), 0);
  expect(sum(({ kept }) => kept)).toBeGreaterThan(0);
  expect(sum(({ lost }) => lost)).toBeGreaterThan(0); // else nothing was tried
}, 120_000);
