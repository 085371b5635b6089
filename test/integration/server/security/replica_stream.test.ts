import { expect, test } from "bun:test";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { replicaStreamRequest, replicaStreamResponse } from "../../../../engine/core/wire/api/1002_replica_stream.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

const STREAM = { request: replicaStreamRequest, response: replicaStreamResponse };
const FOLLOWER = { replicaId: 2, replicaEpoch: 1, windowBytes: 1, partitionMaxBytes: 1 };
const HEARTBEAT = { ...FOLLOWER, isHeartbeat: true, receipts: 0, attached: [], acks: [], detached: [] };

test.each([
  ["User:ANONYMOUS", ErrorCode.NONE, "open"],
  ["User:admin", ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "closed"],
])("with the super user %s, a heartbeat gets %d and an ack leaves the connection %s", async (user, code, state) => {
  const running = await startTestBroker({ properties: { authorizer: "acl", "super.users": user } });
  try {
    const client = await running.connect();
    expect((await client.call(STREAM, HEARTBEAT, 0)).errorCode).toBe(code);
    client.tell(replicaStreamRequest, { ...HEARTBEAT, isHeartbeat: false }, 0);
    await Promise.allSettled([client.call(STREAM, HEARTBEAT, 0)]);
    expect<string>(client.isLost ? "closed" : "open").toBe(state);
    client.close();
  } finally {
    await running.stop();
  }
});
