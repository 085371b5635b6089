/** Millrace's own tagged fields need a right on the cluster. The client is User:ANONYMOUS. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import {
  describeClusterRequest,
  describeClusterResponse,
} from "../../../../engine/core/wire/api/60_describe_cluster.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import { planAclCreation } from "../../../../engine/server/security/acls.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker({ properties: { authorizer: "acl", "machine.name": "rack-7" } });
});
afterAll(() => broker.stop());

async function allowOnCluster(operation: Operation): Promise<void> {
  const acl: Acl = {
    resourceType: ResourceType.CLUSTER,
    resourceName: "kafka-cluster",
    patternType: 3,
    principal: "User:ANONYMOUS",
    host: "127.0.0.1",
    operation,
    permissionType: 3,
  };
  await broker.store.change((context) => planAclCreation(context, [acl]));
}

test("DescribeCluster names the machines only to a user who may describe the cluster", async () => {
  const client = await broker.connect();
  const call = { request: describeClusterRequest, response: describeClusterResponse };
  const request = { includeClusterAuthorizedOperations: false };
  expect(await client.call(call, request)).toMatchObject({ brokers: [{ brokerId: 1 }], machines: [] });
  await allowOnCluster(Operation.DESCRIBE);
  expect((await client.call(call, request)).machines).toEqual([{ brokerId: 1, name: "rack-7" }]);
});

test("a user who may create topics needs ClusterAction to recover one", async () => {
  const client = await broker.connect();
  const call = { request: createTopicsRequest, response: createTopicsResponse };
  const topic = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };
  const recovered = { ...topic, name: "recovered", recoveredId: new SystemRandom().uuid(), recoveries: 1 };
  await allowOnCluster(Operation.CREATE);
  const { topics } = await client.call(call, { topics: [{ ...topic, name: "new" }, recovered], timeoutMs: 30_000 });
  expect(topics).toMatchObject([
    { name: "new", errorCode: ErrorCode.NONE },
    { name: "recovered", errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED },
  ]);
  await allowOnCluster(Operation.CLUSTER_ACTION);
  const allowed = await client.call(call, { topics: [recovered], timeoutMs: 30_000 });
  expect(allowed.topics[0]!.errorMessage).toBe("Only a tiered topic can be recovered.");
});
