/** A broker rejects invalid changes to its own configs without forwarding them to the controllers. */
import { expect, test } from "bun:test";
import { configRequest } from "../../../../engine/server/kafka/broker_configs.ts";
import type { Call } from "../../../../engine/server/kafka/call.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { ConfigResourceType } from "../../../../engine/cluster/metadata/image.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { findApi } from "../../../../engine/core/wire/apis.ts";
import { alterConfigsRequest } from "../../../../engine/core/wire/api/33_alter_configs.ts";
import { incrementalAlterConfigsRequest } from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { decode, encode } from "../../../../engine/core/wire/codec.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";

const { BROKER, BROKER_LOGGER, TOPIC } = ConfigResourceType;
const HEADER = new Uint8Array([1, 2, 3]);

test.each([
  ["one by one", incrementalAlterConfigsRequest, 1],
  ["all of a resource", alterConfigsRequest, 2],
] as const)("%s", async (_, message, version) => {
  const running = await startTestBroker();
  const services = { access: null, store: running.store, random: new SystemRandom() };
  const ask = (...resources: [type: number, name: string, config: string, value: string][]) => {
    const asked = resources.map(([resourceType, resourceName, name, value]) => ({
      resourceType,
      resourceName,
      configs: [{ name, value, configOperation: 0 }],
    }));
    const bytes = Buffer.concat([
      HEADER,
      encode(message as never, version, { resources: asked, validateOnly: false } as never),
    ]);
    const frame = { bytes, start: 0, end: bytes.length, length: bytes.length, rest: [], own: [] };
    const request = configRequest(
      { api: findApi(message.apiKey), version, services } as never as Call,
      frame as never,
      HEADER.length,
    )!;
    const rest =
      request.rest === null
        ? null
        : (decode(message as never, version, request.rest, HEADER.length, request.rest.length) as {
            resources: { resourceName: string }[];
          });
    return {
      isForThisBroker: request.isForThisBroker,
      refused: request.refused.map(({ errorCode, resourceName }) => [resourceName, errorCode]),
      rest: rest?.resources.map(({ resourceName }) => resourceName) ?? null,
    };
  };
  const own = String(running.store.nodeId);
  expect(ask([BROKER, own, "node.id", "77"])).toEqual({
    isForThisBroker: false,
    refused: [[own, ErrorCode.INVALID_REQUEST]],
    rest: null,
  });
  expect(
    ask([TOPIC, "t", "retention.ms", "1"], [BROKER, own, "node.id", "77"], [BROKER, "99", "node.id", "77"]),
  ).toEqual({ isForThisBroker: false, refused: [[own, ErrorCode.INVALID_REQUEST]], rest: ["t", "99"] }); // another broker judges its own
  expect(ask([BROKER_LOGGER, own, "root", "WARN"]).isForThisBroker).toBe(true);
  await running.stop();
});
