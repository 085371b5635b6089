/** The test kit takes ACLs with CIDR ranges without an upgrade, and the schema registry obeys them. */
import { expect, test } from "bun:test";
import {
  Operation,
  PatternType,
  Permission,
  ResourceType,
  SUBJECT_ACL_PREFIX,
} from "../../../engine/core/model/acl.ts";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import { Rest } from "../../support/registry/rest.ts";
import { connected, kafkaAt } from "../../support/testing/clients.ts";

test("a subject is open to the range that its ACL names", async () => {
  const properties = { authorizer: "acl", "allow.everyone.if.no.acl.found": true };
  await using broker = await testBroker({ registry: true, properties });
  await using admin = await connected(kafkaAt(broker.brokers).admin());
  const acl = Object.entries({ near: "127.0.0.0/8", far: "10.0.0.0/8" }).map(([subject, host]) => ({
    resourceType: ResourceType.TOPIC,
    resourceName: SUBJECT_ACL_PREFIX + subject,
    resourcePatternType: PatternType.LITERAL,
    principal: "User:*",
    host,
    operation: Operation.ALL,
    permissionType: Permission.ALLOW,
  }));
  await admin.createAcls({ acl });
  const rest = new Rest(broker.registryUrls[0]!);
  const register = async (subject: string): Promise<number> =>
    (await rest.call("POST", `/subjects/${subject}/versions`, { schema: '"int"' })).status;
  expect([await register("near"), await register("far")]).toEqual([200, 403]);
}, 120_000);
