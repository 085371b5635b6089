/** Three nodes whose request memory is far smaller than what their producers send at once. */
import { expect, test } from "bun:test";
import { Client } from "../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { SimulatedClock } from "../support/simulated/time_simulated.ts";
import { NOW, makeBatch } from "../support/log_harness.ts";
import { WholeHarness } from "./whole_harness.ts";
import { PORT } from "./world.ts";

const PRODUCERS = 40;
const BATCHES = 10;

test.each([
  ["commit", "true"],
  ["commit", "false"],
  ["os", "true"],
])(
  "with flush.mode=%s and replica.stream.enable=%s a backlog of many times the allowed lag is acknowledged, and the ISR stays",
  (mode, streams) => {
    const properties = {
      "flush.mode": mode,
      "queued.max.request.bytes": "65536",
      "replica.fetch.max.bytes": "1",
      "replica.fetch.response.max.bytes": "1",
      "replica.stream.enable": streams,
      "replica.lag.time.max.ms": "6000",
    };
    const harness = new WholeHarness({ properties, syncMsMax: 20 });
    const { caller, cluster, world } = harness;
    harness.createTopic("t", [1, 2, 3]);
    world.wait(caller.pause(2_000));
    // Only a request that arrives in pieces has to wait for memory.
    world.network.settings = { ...world.network.settings, latencyMsMin: 20, latencyMsMax: 30, splitOneIn: 1 };
    const leader = cluster.nodes[0]!;
    const offsets = [] as number[];
    const beganMs = world.time.nowMs;
    const topicData = [
      { name: "t", partitionData: [{ index: 0, records: makeBatch([{ value: new Uint8Array(40_000) }]) }] },
    ];
    const produce = async (clientId: string) => {
      const clock = new SimulatedClock(world.time, NOW);
      const client = await Client.connect({
        host: leader.name,
        port: PORT,
        clientId,
        clock,
        dialer: world.network.host(clientId),
      });
      for (let count = 0; count < BATCHES; count++) {
        const request = { acks: -1, timeoutMs: 30_000, topicData };
        const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
        offsets.push(responses[0]!.partitionResponses[0]!.baseOffset);
      }
    };
    const done = Promise.all(Array.from({ length: PRODUCERS }, (_, at) => produce(`producer ${at}`)));
    harness.until(() => leader.broker!.memory.requestMemory.waitingCount > 0);
    world.wait(done);
    expect(world.time.nowMs - beganMs).toBeGreaterThan(18_000);
    expect(new Set(offsets)).toEqual(new Set(Array(PRODUCERS * BATCHES).keys()));
    expect(cluster.image.topic("t")!.partitions[0]).toMatchObject({ isr: [1, 2, 3], partitionEpoch: 0 });
    harness.until(() => !leader.broker!.memory.requestMemory.isPressed);
  },
);
