/**
 * Compares authorization failures with Apache Kafka. Every API is called in its first and last version with all
 * permissions but one, and both brokers must return the same error codes.
 *
 * No client authenticates. Kafka and the ACL admin connect from ::1, and the denied client from 127.0.0.1.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { planAclCreation, planAclDeletion } from "../../../../engine/server/security/acls.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import {
  findCoordinatorRequest,
  findCoordinatorResponse,
} from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { describeGroupsRequest, describeGroupsResponse } from "../../../../engine/core/wire/api/15_describe_groups.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { describeAclsRequest, describeAclsResponse } from "../../../../engine/core/wire/api/29_describe_acls.ts";
import { createAclsRequest, createAclsResponse } from "../../../../engine/core/wire/api/30_create_acls.ts";
import { deleteAclsRequest, deleteAclsResponse } from "../../../../engine/core/wire/api/31_delete_acls.ts";
import { allBut, needsOf } from "../../../support/broker/access_needs.ts";
import { TOPIC, ask, servedVersions, startVersionWorld, versionCases } from "../../../support/broker/version_cases.ts";
import type { VersionWorld } from "../../../support/broker/version_cases.ts";
import { Program, freePorts } from "../../../support/programs/process.ts";
import { Kafka, formatKafka, serverProperties, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 600_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: refusals beside Kafka: ${WHY_NOT}`);

const root = mkdtempSync(join(tmpdir(), "millrace-access-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const HOST = "127.0.0.1";
const ADMIN_HOST = "0:0:0:0:0:0:0:1";
const OF_CLIENT = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: HOST,
  operation: 1,
  permissionType: 1,
};

interface Side {
  readonly client: Client;
  readonly cases: VersionWorld["cases"];
  setAcls(acls: readonly Acl[]): Promise<void>;
  reconnect(): Promise<void>;
}

async function kafkaSide(): Promise<Side> {
  const dataDir = join(root, "kafka");
  const [admin] = freePorts(1);
  const properties = {
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,ADMIN:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "inter.broker.listener.name": "ADMIN",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    // This applies only until the wildcard ACLs below exist.
    "allow.everyone.if.no.acl.found": "true",
  };
  const propertiesText = (ports: { readonly client: number; readonly controller: number }) =>
    serverProperties(dataDir, ports, {
      ...properties,
      "controller.quorum.voters": `1@[::1]:${ports.controller}`,
      listeners: `PLAINTEXT://${HOST}:${ports.client},ADMIN://[::1]:${admin},CONTROLLER://[::1]:${ports.controller}`,
      "advertised.listeners": `PLAINTEXT://${HOST}:${ports.client},ADMIN://[::1]:${admin}`,
    });
  await formatKafka({ dataDir });
  const kafka = await Kafka.start({ dataDir, propertiesText });
  const master = await Client.connect({ host: "::1", port: admin!, clientId: "admin" });
  const connect = () => Client.connect({ host: HOST, port: kafka.port, clientId: "refused" });
  const topic = { name: TOPIC, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] };
  const grown = { ...topic, name: "grown", numPartitions: 1 };
  const call = { request: createTopicsRequest, response: createTopicsResponse };
  const { topics } = await master.call(call, { topics: [topic, grown] });
  const topicId = topics.find(({ name }) => name === TOPIC)!.topicId as Uuid;
  // FindCoordinator creates the coordinators' internal topics.
  const find = { request: findCoordinatorRequest, response: findCoordinatorResponse };
  for (const [keyType, key] of [
    [0, "every"],
    [1, "nobody"],
    [2, `every:${topicId}:0`],
  ] as const) {
    const isFound = async () =>
      (await master.call(find, { keyType, coordinatorKeys: [key] })).coordinators[0]!.errorCode === 0;
    while (!(await isFound())) await Bun.sleep(20);
  }
  const groups = ["every", "every-stream", "every-share", "every-altered", "nowhere"];
  const describe = { request: describeGroupsRequest, response: describeGroupsResponse };
  const isLoading = async () =>
    (await master.call(describe, { groups })).groups.some(({ errorCode }) => [14, 15, 16].includes(errorCode));
  while (await isLoading()) await Bun.sleep(20);
  const create = async (acls: readonly Acl[]) => {
    const creations = acls.map(({ patternType: resourcePatternType, ...acl }) => ({ ...acl, resourcePatternType }));
    await master.call({ request: createAclsRequest, response: createAclsResponse }, { creations });
  };
  await create(
    [2, 3, 4, 5].map((resourceType) => ({
      resourceType,
      resourceName: resourceType === 4 ? "kafka-cluster" : "*",
      patternType: 3,
      principal: "User:ANONYMOUS",
      host: ADMIN_HOST,
      operation: 2,
      permissionType: 3,
    })),
  );
  const count = async () => {
    const found = await master.call({ request: describeAclsRequest, response: describeAclsResponse }, OF_CLIENT);
    return found.resources.reduce((sum, { acls }) => sum + acls.length, 0);
  };
  /** The broker applies a change slightly later than its controller. */
  const settled = async (expected: number) => {
    while ((await count()) !== expected) await Bun.sleep(1);
  };
  const side = {
    client: await connect(),
    // Denied requests need no other fields of the broker.
    cases: versionCases({ port: kafka.port, store: { dir: dataDir, clusterId: "" } } as never, topicId),
    async setAcls(acls: readonly Acl[]) {
      await master.call({ request: deleteAclsRequest, response: deleteAclsResponse }, { filters: [OF_CLIENT] });
      await settled(0);
      await create(acls);
      await settled(acls.length);
    },
    async reconnect() {
      side.client = await connect();
    },
  };
  return side;
}

async function ownSide(): Promise<Side & { stop(): Promise<void> }> {
  const { cases, running } = await startVersionWorld({ authorizer: "acl" });
  const side = {
    client: await running.connect(),
    cases,
    async setAcls(acls: readonly Acl[]) {
      await running.store.change((context) => planAclDeletion(context, [OF_CLIENT]));
      await running.store.change((context) => planAclCreation(context, acls));
    },
    async reconnect() {
      side.client = await running.connect();
    },
    stop: () => running.stop(),
  };
  return side;
}

/** Returns all error codes in the response, sorted and including duplicates. */
function codesOf(response: unknown): number[] {
  const codes: number[] = [];
  const look = (value: unknown): void => {
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return;
    for (const [name, inner] of Object.entries(value)) {
      if (/errorCode$/i.test(name) && typeof inner === "number") codes.push(inner);
      else look(inner);
    }
  };
  look(response);
  return codes.sort((one, other) => one - other);
}

async function refusal(
  side: Side,
  ...[name, version, api]: ReturnType<typeof servedVersions>[number]
): Promise<string> {
  if (side.client.isLost) await side.reconnect();
  try {
    return codesOf(await ask(side.client, api, version, side.cases[name]!.request(version))).join(" ");
  } catch (error) {
    return (error as Error).message.replace(/\S+:\d+/, "");
  }
}

test.skipIf(WHY_NOT !== null)(
  "every refusal has the codes of Kafka's",
  async () => {
    const ours = await ownSide();
    const theirs = await kafkaSide();
    try {
      const versions = servedVersions().filter(
        ([name, version, api]) =>
          name !== "PushTelemetry" &&
          name !== "GetTelemetrySubscriptions" &&
          (version === api.versions.first || version === api.advertisedVersions.last),
      );
      const different: object[] = [];
      let compared = 0;
      for (const served of versions) {
        const [name, version] = served;
        for (const need of needsOf(name, version)) {
          if (need.code === undefined) continue;
          const acls = allBut(need).map((acl) => ({ ...acl, host: HOST }));
          await Promise.all([ours.setAcls(acls), theirs.setAcls(acls)]);
          const our = await refusal(ours, ...served);
          const their = await refusal(theirs, ...served);
          compared++;
          if (our !== their) different.push({ name, version, without: need.any.join(" or "), our, their });
        }
      }
      console.log(`${compared} refusals compared`);
      expect(different).toEqual([]);
    } finally {
      await ours.stop();
    }
  },
  TIMEOUT_MS,
);
