/** The registry serves committed schemas while its leader cannot. Broker 1 leads, and broker 4 has no replica. */
import { expect, test } from "bun:test";
import { SCHEMAS_TOPIC } from "../../engine/core/model/topic_name.ts";
import { createAclsRequest, createAclsResponse } from "../../engine/core/wire/api/30_create_acls.ts";
import { avroRecord } from "../support/registry/rest.ts";
import type { ClusterHarness } from "./cluster_harness.ts";
import { register, registryHarness, send } from "./sequences/registry_sequences.ts";

const FIRST = { schema: avroRecord("first") };
const SECOND = { schema: avroRecord("first", "more") };
const WITH_OWNER = { ...FIRST, metadata: { properties: { owner: "sales" } } };
const READS = [
  ["GET", "/schemas/ids/1"],
  ["GET", "/subjects/first/versions/1"],
  ["GET", "/subjects/first/versions/latest"],
  ["POST", "/subjects/first"],
  ["POST", "/subjects/first/versions"],
] as const;

function prepared(): ClusterHarness {
  const harness = registryHarness(4);
  register(harness, 1, "first");
  harness.until(() => [2, 3].every((id) => replicaAt(harness, id).highWatermark === 1));
  return harness;
}

const replicaAt = (harness: ClusterHarness, id: number) => harness.node(id).store!.partitions.find(SCHEMAS_TOPIC, 0)!;

/** The version in each response that has come after `ms` of simulated time. */
function versionsAfter(
  harness: ClusterHarness,
  ms: number,
  id: number,
  reads: readonly (readonly [string, string])[] = READS,
) {
  const versions: unknown[] = reads.map(() => "waits");
  for (const [at, [method, path]] of reads.entries()) {
    void send(harness, id, method, path, FIRST).then(
      ({ body, status }) => (versions[at] = JSON.parse(body).version ?? status),
    );
  }
  const untilMs = harness.world.time.nowMs + ms;
  harness.until(() => !versions.includes("waits") || harness.world.time.nowMs > untilMs);
  return versions;
}

test.each([2, 4])("broker %d serves reads while the leader is frozen, but denies no id", (id) => {
  const harness = prepared();
  harness.node(1).freeze(20_000);
  expect(versionsAfter(harness, 500, id)).toEqual([1, 1, 1, 1, 1]);
  expect(versionsAfter(harness, 200, id)).toEqual([1, 1, 1, 1, 1]);
  expect(
    versionsAfter(harness, 100, id, [
      ["GET", "/schemas/ids/2"],
      ["GET", "/associations/x"],
    ]),
  ).toEqual(["waits", 404]);
  expect(harness.partition(SCHEMAS_TOPIC).leader).toBe(1);
});

test("a write that cannot commit blocks no read, and is not shown", () => {
  const harness = prepared();
  for (const id of [2, 3]) harness.node(id).freeze(20_000);
  void send(harness, 1, "POST", "/subjects/first/versions", SECOND);
  harness.until(() => replicaAt(harness, 1).log.logEndOffset === 2);
  expect(versionsAfter(harness, 500, 1, [...READS, ["GET", "/schemas/ids/2"]])).toEqual([1, 1, 1, 1, 1, "waits"]);
});

test.each([
  ["registration", "POST", "/subjects/first/versions", SECOND, [1, 1, "waits", 1, 1]],
  ["change of metadata", "POST", "/subjects/first/versions", WITH_OWNER, [1, 1, "waits", "waits", "waits"]],
  ["delete", "DELETE", "/subjects/first", SECOND, READS.map(() => "waits")],
])("a follower serves nothing that an acknowledged %s has outdated", (_, method, path, body, expected) => {
  const harness = prepared();
  harness.node(3).freeze(200);
  const written = send(harness, 1, method, path, body);
  const untilMs = harness.world.time.nowMs + 100;
  harness.until(() => harness.world.time.nowMs > untilMs);
  harness.world.network.cut("n1", "n2");
  expect(harness.world.wait(written).status).toBe(200);
  expect(replicaAt(harness, 2).highWatermark).toBe<number>(1);
  expect(versionsAfter(harness, 500, 2)).toEqual(expected);
});

const MUTABLE = [
  ["GET", "/subjects/first/versions/latest"],
  ["GET", "/subjects"],
  ["GET", "/config"],
] as const;

/** Broker 1 still reaches the other brokers, and does not hear that broker 2 leads. */
function replaceLeader(harness: ClusterHarness): void {
  harness.world.network.cut("controller", "n1");
  harness.reassign(SCHEMAS_TOPIC, [2, 3]);
  harness.until(() => harness.node(2).store!.image.topic(SCHEMAS_TOPIC)!.partitions[0]!.leader === 2);
}

function expectNothingOutdated(harness: ClusterHarness, cutOff: number): void {
  expect(harness.world.wait(send(harness, 2, "POST", "/subjects/first/versions", SECOND)).status).toBe(200);
  expect(versionsAfter(harness, 600, cutOff, [READS[0], ...MUTABLE])).toEqual([1, "waits", "waits", "waits"]);
  harness.world.network.mendAll();
  expect(versionsAfter(harness, 15_000, cutOff, [MUTABLE[0]])).toEqual([2]);
}

test("a leader that has not heard of its successor serves only fixed versions", () => {
  const harness = prepared();
  replaceLeader(harness);
  expectNothingOutdated(harness, 1);
});

test("a follower that has not heard that it left the ISR serves only fixed versions", () => {
  const harness = prepared();
  for (const host of ["controller", "n1", "n2", "n4"]) harness.world.network.cut(host, "n3");
  harness.untilIsr(SCHEMAS_TOPIC, [1, 2]);
  expectNothingOutdated(harness, 3);
});

test("a replaced leader denies no id if the brokers' principal lacks Describe on the topic", () => {
  const harness = registryHarness(3, {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
  });
  register(harness, 1, "first");
  // The first ACL of a topic shuts out everybody else: here Allow (3) Describe (8) on a topic (2).
  const acl = { resourceType: 2, resourceName: SCHEMAS_TOPIC, operation: 8, permissionType: 3 };
  const creations = [{ ...acl, principal: "User:alice", host: "*" }];
  const { results } = harness.call(1, { request: createAclsRequest, response: createAclsResponse }, { creations });
  expect(results[0]!.errorCode).toBe(0);
  const { offset } = harness.cluster.image.position;
  harness.until(() => [1, 2, 3].every((id) => harness.node(id).store!.image.position.offset >= offset));
  const unknown = [["GET", "/schemas/ids/2"]] as const;
  expect(versionsAfter(harness, 1_000, 1, unknown)).toEqual([404]);
  replaceLeader(harness);
  expect(register(harness, 2, "second")).toBe(2);
  expect(versionsAfter(harness, 600, 1, unknown)).toEqual(["waits"]);
});
