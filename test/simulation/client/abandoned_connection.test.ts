/** A request whose caller saw it fail does not reach the broker when the network heals. */
import { expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { SimulatedClock } from "../../support/simulated/time_simulated.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { PORT, World } from "../world.ts";
import { NOW } from "../../support/log_harness.ts";

const CREATE = { request: createTopicsRequest, response: createTopicsResponse };
const TOPIC = { name: "late", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
const REQUEST = { topics: [TOPIC], timeoutMs: 1_000 };

/** Returns whether the topic exists after `act` ran during a one-way network partition that then healed. */
function isCreatedAfter(act: (client: Client, world: World) => void): boolean {
  const world = new World(1);
  const node = world.node("broker");
  node.start();
  const clock = new SimulatedClock(world.time, NOW);
  const dialer = world.network.host("client");
  const client = world.wait(
    Client.connect({ host: "broker", port: PORT, clientId: "c", clock, dialer, answerMsMax: 500 }),
  );
  world.network.cut("client", "broker");
  act(client, world);
  world.network.mendAll();
  world.wait(new Promise<void>((resolve) => clock.after(5_000, resolve)));
  return node.store!.image.topic(TOPIC.name) !== undefined;
}

test("a request that timed out is not delivered", () => {
  expect(
    isCreatedAfter((client, world) => {
      expect(() => world.wait(client.call(CREATE, REQUEST))).toThrow("is closed");
    }),
  ).toBe(false);
});

test("a request in flight when its connection is closed is not delivered", () => {
  expect(
    isCreatedAfter((client, world) => {
      const response = client.call(CREATE, REQUEST);
      client.close();
      expect(() => world.wait(response)).toThrow("is closed");
    }),
  ).toBe(false);
});

test("a request that expects no response is still delivered after the close", () => {
  expect(
    isCreatedAfter((client) => {
      client.tell(createTopicsRequest, REQUEST);
      client.close();
    }),
  ).toBe(true);
});
