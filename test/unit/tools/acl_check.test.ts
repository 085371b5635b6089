/** Which new ACLs the web UI and `millrace acls` refuse, and which they warn of. */
import { expect, test } from "bun:test";
import { Operation, PatternType, Permission, ResourceType } from "../../../engine/core/model/acl.ts";
import type { Acl } from "../../../engine/core/model/acl.ts";
import { aclDoubts, aclRefusal } from "../../../engine/tools/client/acl_check.ts";

const ACL: Acl = {
  resourceType: ResourceType.TOPIC,
  resourceName: "events",
  patternType: PatternType.LITERAL,
  principal: "User:bob",
  host: "*",
  operation: Operation.ALL,
  permissionType: Permission.DENY,
};
const PREFIX = { patternType: PatternType.PREFIXED };

test.each<[Partial<Acl>, string]>([
  [{ principal: "USER :bob " }, "write User:bob"],
  [{ principal: ":bob" }, "write User:bob"],
  [{ principal: "CN=a:b" }, "write User:CN=a:b"],
  [{ principal: "User:" }, "write User:NAME"],
  [{ principal: "User:a, User:b" }, "one ACL for each"],
  [{ host: "" }, "give an IP address"],
  [{ host: "10.0.0.*" }, "give an IP address"],
  [{ host: "010.0.0.1" }, "write 10.0.0.1"],
  [{ host: "::1" }, "write 0:0:0:0:0:0:0:1"],
  [{ host: "::ffff:10.0.0.1" }, "write 10.0.0.1"],
  [{ host: "0.0.0.0" }, "write *"],
  [{ host: "10.0.0.0/33" }, "Invalid CIDR notation"],
  [{ resourceName: "" }, "no name"],
  [{ resourceName: ":subject:" }, "no name"],
  [{ resourceName: "my topic" }, "give a topic's name"],
  [{ resourceName: "*.dlq" }, "only as the whole name"],
  [{ resourceName: "events*", ...PREFIX }, "give events as a prefix"],
  [{ resourceName: "*", ...PREFIX }, "literal"],
  [{ resourceType: ResourceType.CLUSTER }, "kafka-cluster"],
  [{ resourceType: ResourceType.USER, resourceName: "bob" }, "write User:bob"],
  [{ operation: Operation.CLUSTER_ACTION }, "means nothing for a topic"],
])("%j is refused", (change, advice) => {
  expect(aclRefusal({ ...ACL, ...change })).toContain(advice);
});

test.each<[Partial<Acl>, string | null]>([
  [{ principal: "User:*", resourceName: "*" }, null],
  [{ principal: "User:CN=*.example.com,O=Acme\\, Inc.,C=US" }, null],
  [{ principal: "User:arn:aws:iam::1:user:bob" }, null],
  [{ principal: "User:Ada Lovelace" }, null],
  [{ host: "0:0:0:0:0:0:0:1" }, null],
  [{ host: "fe80:0:0:0:0:0:0:1%eth0" }, null],
  [{ host: "::1/128" }, null],
  [{ resourceName: ".", ...PREFIX }, null],
  [{ resourceName: ":subject:", ...PREFIX }, null],
  [{ resourceName: ":subject:shop/money order" }, null],
  [{ resourceType: ResourceType.TRANSACTIONAL_ID, resourceName: "app: 1/ü" }, null],
  [{ resourceType: ResourceType.GROUP, resourceName: "app*" }, "give app as a prefix"],
  [{ resourceName: ":subject:a, b" }, "one ACL for each"],
  [{ principal: "Group:admins" }, "have the type User"],
  [{ principal: "User:CN=a, O=b" }, "write User:CN=a,O=b"],
  [{ principal: "User:a, b" }, "one user"],
  [{ principal: "User:app-*" }, "ordinary character"],
])("%j is accepted, with the warning %p", (change, doubt) => {
  expect(aclRefusal({ ...ACL, ...change })).toBeNull();
  expect(aclDoubts({ ...ACL, ...change })).toEqual(doubt === null ? [] : [expect.stringContaining(doubt)]);
});
