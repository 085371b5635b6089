import { expect, test } from "bun:test";
import { type Client, ConnectionLost } from "../../../../engine/cluster/client/client.ts";
import { ControllerChannel } from "../../../../engine/cluster/quorum/controller_channel.ts";
import { QuorumLeader } from "../../../../engine/cluster/quorum/quorum_leader.ts";
import {
  allocateProducerIdsRequest,
  allocateProducerIdsResponse,
} from "../../../../engine/core/wire/api/67_allocate_producer_ids.ts";
import { NOW, outcomeOf } from "../../../support/log_harness.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const CALL = { request: allocateProducerIdsRequest, response: allocateProducerIdsResponse };
const FROZEN = { host: "frozen", port: 1 };
const NEXT = { host: "next", port: 1 };

function connection(responses: boolean): Promise<Client> {
  const response = Promise.withResolvers<object>();
  if (responses) response.resolve({ errorCode: 0 });
  const client = {
    isLost: false,
    call: () => response.promise,
    close: () => response.reject(new ConnectionLost("closed")),
  };
  return Promise.resolve(client as unknown as Client);
}

test.each([
  ["answer", () => connection(false)],
  ["connection", () => new Promise<Client>(() => {})],
])("a question that waits for a frozen controller's %s goes to the next one", async (_, frozen) => {
  const clock = new ManualClock(NOW);
  const leader = new QuorumLeader();
  const channel = new ControllerChannel({
    clock,
    leader,
    responseMsMax: 30_000,
    connect: (address) => (address === NEXT ? connection(true) : frozen()),
  });
  leader.confirm(FROZEN);
  const asked = channel.call(CALL, { brokerId: 1, brokerEpoch: 1 });
  expect(await outcomeOf(asked)).toBe("pending");
  leader.confirm(NEXT);
  await outcomeOf(asked);
  clock.advance(100);
  expect(await outcomeOf(asked)).toBe("done");
});
