/** A client names the node that it means to reach in ApiVersions version 5 (KIP-1242). */
import { expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { errorName } from "../../../engine/core/model/error_code.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../engine/core/wire/api/18_api_versions.ts";
import { CLUSTER_ID } from "../cluster.ts";
import { WholeHarness } from "../whole_harness.ts";

const API_VERSIONS = { request: apiVersionsRequest, response: apiVersionsResponse };

test("a broker compares both IDs with its own, and a controller only checks that they come together", () => {
  const harness = new WholeHarness({ brokers: 1, controllers: 1, isApart: true });
  const { cluster, world } = harness;
  harness.until(() => cluster.whatIsMissing() === "");
  const codesOf = (host: string, port: number, nodeId: number): string[] => {
    const client = world.wait(Client.connect({ host, port, clientId: "test", dialer: world.network.host("client") }));
    return [
      {},
      { clusterId: CLUSTER_ID, nodeId },
      { clusterId: CLUSTER_ID },
      { nodeId },
      { clusterId: CLUSTER_ID, nodeId: nodeId + 1 },
      { clusterId: "other", nodeId },
    ].map((ids) => {
      const request = { clientSoftwareName: "test", clientSoftwareVersion: "1", ...ids };
      const { apiKeys, errorCode } = world.wait(client.call(API_VERSIONS, request, 5));
      expect(apiKeys.length > 0).toBe(errorCode === 0);
      return errorName(errorCode);
    });
  };
  const common = ["NONE", "NONE", "INVALID_REQUEST", "INVALID_REQUEST"];
  const broker = cluster.nodes[0]!;
  const controller = cluster.active!;
  expect(codesOf(broker.hosts[0]!, 9092, broker.id)).toEqual([
    ...common,
    "REBOOTSTRAP_REQUIRED",
    "REBOOTSTRAP_REQUIRED",
  ]);
  expect(codesOf(controller.identity.controllerHost!, 9093, controller.id)).toEqual([...common, "NONE", "NONE"]);
});
