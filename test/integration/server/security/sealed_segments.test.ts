import { expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import {
  sealedSegmentsRequest,
  sealedSegmentsResponse,
} from "../../../../engine/core/wire/api/1003_sealed_segments.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

const SEALED_SEGMENTS = { request: sealedSegmentsRequest, response: sealedSegmentsResponse };

test.each([
  ["User:ANONYMOUS", ErrorCode.NOT_LEADER_OR_FOLLOWER],
  ["User:admin", ErrorCode.CLUSTER_AUTHORIZATION_FAILED],
])("with the super user %s, a request for an unknown partition gets %d", async (user, errorCode) => {
  const running = await startTestBroker({ properties: { authorizer: "acl", "super.users": user } });
  try {
    const client = await running.connect();
    const response = await client.call(SEALED_SEGMENTS, { topicId: ZERO_UUID, partition: 0, leaderEpoch: 0 }, 0);
    expect(response).toMatchObject({ errorCode, segments: [] });
    client.close();
  } finally {
    await running.stop();
  }
});
