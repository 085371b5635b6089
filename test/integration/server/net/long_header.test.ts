import { expect, test } from "bun:test";
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import { Router } from "../../../../engine/server/kafka/router.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

const API_VERSIONS_3 = [0, 18, 0, 3, 0, 0, 0, 7];

test.each([
  ["a client id", "x".repeat(30_000), [0]],
  ["a tagged field", "short", [1, 9, 0x80, 0x20, ...new Uint8Array(4096)]],
])("a request header is read whose first piece ends within %s", async (_, clientId, tags) => {
  const running = await startTestBroker();
  const whole = Buffer.from([
    ...API_VERSIONS_3,
    clientId.length >> 8,
    clientId.length & 0xff,
    ...Buffer.from(clientId),
    ...tags,
    2,
    97,
    2,
    49,
    0,
  ]);
  const frame = {
    bytes: whole.subarray(0, 1024),
    start: 0,
    end: 1024,
    rest: [whole.subarray(1024)],
    length: whole.length,
  };
  const call = new Router(running.broker, SERVED_APIS).dispatch({ answered() {} } as never, frame);
  expect(call?.header).toMatchObject({ clientId, correlationId: 7 });
  await running.stop();
});
