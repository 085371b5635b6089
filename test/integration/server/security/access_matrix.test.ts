/**
 * Tests every version of every API with an authorizer. With exactly the required permissions, a client gets the same
 * response as an unrestricted one. If one of them is missing, the request is denied and changes nothing.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { planAclCreation, planAclDeletion } from "../../../../engine/server/security/acls.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { NEEDS, allBut, codesIn, justEnough, needsOf } from "../../../support/broker/access_needs.ts";
import { ask, servedVersions, startVersionWorld } from "../../../support/broker/version_cases.ts";
import type { Value, VersionWorld } from "../../../support/broker/version_cases.ts";

const EVERY_ACL = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

/** These APIs respond differently on a broker without an authorizer, so they have their own checks. */
const WITH_AUTHORIZER: Record<string, (response: Value) => void> = {
  DescribeAcls: (response) => expect(response["errorCode"]).toBe(ErrorCode.NONE),
  CreateAcls: (response) => expect(response["results"]).toMatchObject([{ errorCode: ErrorCode.NONE }]),
  DeleteAcls: (response) => expect((response["filterResults"] as Value[])[0]!["matchingAcls"]).not.toEqual([]),
};

/** These APIs omit unauthorized entries. Each function returns the list that must then be empty. */
const HIDDEN: Record<string, (response: Value) => unknown> = {
  ListGroups: ({ groups }) => groups,
  DescribeLogDirs: ({ results }) => results,
};

let world: VersionWorld;
let client: Client;

beforeAll(async () => {
  world = await startVersionWorld({
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  });
  client = await world.running.connect();
});

afterAll(async () => {
  client.close();
  await world.running.stop();
});

async function setAcls(acls: readonly Acl[]): Promise<void> {
  const { store } = world.running;
  await store.change((context) => planAclDeletion(context, [EVERY_ACL]));
  await store.change((context) => planAclCreation(context, acls));
}

test("the needs of every API are known", () => {
  expect(Object.keys(NEEDS).sort()).toEqual([...new Set(servedVersions().map(([name]) => name))].sort());
});

describe("permissions for", () => {
  for (const [name, version, api] of servedVersions()) {
    test(`${name} ${version}`, async () => {
      if (client.isLost) client = await world.running.connect();
      const one = world.cases[name]!;
      const needs = needsOf(name, version);
      for (const need of needs) {
        if (need.code === undefined) continue;
        await setAcls(allBut(need));
        const response = await ask(client, api, version, one.request(version));
        if (need.code === null) expect(HIDDEN[name]!(response)).toEqual([]);
        else if (!codesIn(response).has(need.code)) expect({ need, response }).toBeNull();
      }
      await setAcls(justEnough(needs, version));
      const response = await ask(client, api, version, one.request(version));
      const check = WITH_AUTHORIZER[name];
      if (check === undefined) one.check(response, version);
      else check(response);
    });
  }
});
