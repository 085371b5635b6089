/** Millrace's own tagged fields need a permission on the cluster. The client is User:ANONYMOUS. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { ZERO_UUID } from "../../../../engine/core/base/uuid.ts";
import { Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { SystemRandom } from "../../../../engine/io/random.ts";
import type { Guarded } from "../../../../engine/server/kafka/access/guard.ts";
import { ACCESS } from "../../../../engine/server/kafka/access/table.ts";
import { planAclCreation } from "../../../../engine/server/security/acls.ts";
import type { Need } from "../../../../engine/server/security/authorizer.ts";
import { DESCRIBE_CLUSTER } from "../../../../engine/server/security/needs.ts";
import { startTestBroker } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

let broker: TestBroker;
beforeAll(async () => {
  broker = await startTestBroker({ properties: { authorizer: "acl" } });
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

test("DescribeCluster has its tags only for a user who may describe the cluster", async () => {
  // A single node has no machines to name, so the handler's response is given.
  const whole = {
    brokers: [{ brokerId: 1 }],
    storeId: new SystemRandom().uuid(),
    machines: [{ brokerId: 1, name: "rack-7" }],
    furtherBrokers: [{ brokerId: 2, firstId: 1 }],
  };
  const seenWith = (...granted: Need[]): Promise<unknown> => {
    const guarded = { permissions: { has: (need: Need) => granted.includes(need) }, go: () => Promise.resolve(whole) };
    return ACCESS.DescribeCluster({}, guarded as unknown as Guarded<unknown, unknown>);
  };
  expect(await seenWith()).toEqual({ ...whole, storeId: ZERO_UUID, machines: [], furtherBrokers: [] });
  expect(await seenWith(DESCRIBE_CLUSTER)).toEqual(whole);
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
