/** A broker's connections to the controllers, when one of them, or a controller's machine, goes silent. */
import { expect, test } from "bun:test";
import { ZERO_UUID } from "../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { fetchRequest } from "../../../engine/core/wire/api/01_fetch.ts";
import { deleteTopicsRequest, deleteTopicsResponse } from "../../../engine/core/wire/api/20_delete_topics.ts";
import { brokerHeartbeatRequest } from "../../../engine/core/wire/api/63_broker_heartbeat.ts";
import { WholeHarness } from "../whole_harness.ts";

const DELETE = { request: deleteTopicsRequest, response: deleteTopicsResponse };
const DEFAULT_TIMES = {
  "broker.session.timeout.ms": "9000",
  "broker.heartbeat.interval.ms": "2000",
  "controller.socket.timeout.ms": "30000",
  "controller.quorum.election.timeout.ms": "1000",
  "controller.quorum.fetch.timeout.ms": "2000",
  "controller.quorum.retry.backoff.ms": "20",
};

/** The brokers that are fenced at any time within the next `ms`. */
function fencedWithin({ caller, cluster, world }: WholeHarness, ms: number): number[] {
  const fenced = new Set<number>();
  cluster.onCommit = ({ brokers }) => brokers.forEach((broker) => broker.fenced && fenced.add(broker.id));
  world.wait(caller.pause(ms));
  return [...fenced];
}

test("a DeleteTopics that timed out is not sent when a controller returns", () => {
  const harness = new WholeHarness({ brokers: 1, controllers: 1, isApart: true });
  const { caller, cluster, world } = harness;
  harness.createTopic("t", [1]);
  const controller = cluster.controllers[0]!;
  world.wait(controller.stop());
  world.wait(caller.pause(1_000));
  const request = { topics: [{ name: "t", topicId: ZERO_UUID }], timeoutMs: 1_000 };
  expect(() => world.wait(world.connect("n1").call(DELETE, request))).toThrow("is closed");
  world.wait(controller.start());
  harness.createTopic("later", [1]);
  expect(cluster.image.topic("t")).toBeDefined();
});

test("a topic whose auto-creation timed out is created by the next request", () => {
  const harness = new WholeHarness({ brokers: 1, controllers: 1, isApart: true });
  const { cluster, world } = harness;
  const controller = cluster.controllers[0]!;
  const store = cluster.nodes[0]!.store!;
  world.wait(controller.stop());
  expect(world.wait(store.ensureTopic("t")).errorCode).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  world.wait(controller.start());
  expect(world.wait(store.ensureTopic("t")).errorCode).toBe(ErrorCode.NONE);
});

test("the machine of the active controller goes silent, six times: no broker is fenced", () => {
  const harness = new WholeHarness({ isApart: true, properties: DEFAULT_TIMES });
  const { caller, cluster, world } = harness;
  for (let round = 0; round < 6; round++) {
    const victim = cluster.active!;
    world.network.powerOff(victim.name);
    expect(fencedWithin(harness, 20_000)).toEqual([]);
    expect(cluster.active).not.toBe(victim);
    victim.kill();
    world.network.powerOn(victim.name);
    world.wait(victim.start());
    world.wait(caller.pause(5_000 + 130 * round));
  }
});

test.each([
  ["9000", "2000"],
  ["5000", "2000"],
  ["1500", "400"],
])(
  "a heartbeat connection is silently dropped (session %s, interval %s): the broker is not fenced",
  (session, interval) => {
    const properties = {
      ...DEFAULT_TIMES,
      "broker.session.timeout.ms": session,
      "broker.heartbeat.interval.ms": interval,
    };
    const harness = new WholeHarness({ brokers: 1, controllers: 1, isApart: true, properties });
    const { network } = harness.world;
    network.delayOf = (_, bytes) => {
      if (bytes[5] !== brokerHeartbeatRequest.apiKey) return 0;
      network.delayOf = null;
      return 600_000;
    };
    expect(fencedWithin(harness, 40_000)).toEqual([]);
    expect(network.delayOf).toBeNull();
  },
);

test("heartbeats go on over their open connection while the metadata connection cannot be replaced", () => {
  const harness = new WholeHarness({ brokers: 1, controllers: 1, isApart: true, properties: DEFAULT_TIMES });
  const { network } = harness.world;
  network.refuse(harness.cluster.active!.name, 30_000);
  network.delayOf = (_, bytes) => (bytes[5] === fetchRequest.apiKey ? 600_000 : 0);
  expect(fencedWithin(harness, 30_000)).toEqual([]);
});
