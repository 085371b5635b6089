/** CIDR ranges as the hosts of ACLs (KIP-1276). */
import { expect, test } from "bun:test";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { featureLevelRecord } from "../../../../engine/cluster/metadata/image_records.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../../engine/core/model/acl.ts";
import { CLUSTER_NAME, includesOperation } from "../../../../engine/core/model/acl.ts";
import type { Acl } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { AclIndex } from "../../../../engine/server/security/acl_index.ts";
import { findAcls, planAclCreation } from "../../../../engine/server/security/acls.ts";
import { Authorizer } from "../../../../engine/server/security/authorizer.ts";
import { READ_TOPIC } from "../../../../engine/server/security/needs.ts";
import { managesAcls } from "../../../../engine/tools/ui/acl_rows.ts";
import { Chance } from "../../../support/chance.ts";
import { bootstrapped, numberedId, planContext, replayed } from "../../../support/images.ts";
import {
  decide,
  decideAny,
  randomAclWithRanges,
  randomQuestionForRanges,
} from "../../../support/metadata/random_acls.ts";

const OLD = bootstrapped({ "metadata.version": 31 }).image;
const NEW = bootstrapped({ "metadata.version": 32 }).image;
const RAISE = featureLevelRecord("metadata.version", 32);
const ALICE = { type: "User", name: "alice" };
const SETTINGS = { superUsers: new Set<string>(), isAllowedWithoutAcl: false };

function reading(host: string, permissionType: Permission = Permission.ALLOW): Acl {
  const resource = { resourceType: ResourceType.TOPIC, resourceName: "t", patternType: PatternType.LITERAL };
  return { ...resource, principal: "User:alice", host, operation: Operation.READ, permissionType };
}

function adding(acl: Acl, id: number): MetadataRecord {
  return { kind: "accessControlEntry", version: 0, value: { ...acl, id: numberedId(id) } };
}

function removing(id: number): MetadataRecord {
  return { kind: "removeAccessControlEntry", version: 0, value: { id: numberedId(id) } };
}

function creation(image: MetadataImage, host: string) {
  return planAclCreation(planContext(image), [reading(host)]).results[0]!;
}

test("creating a range needs metadata.version 32", () => {
  expect(creation(OLD, "10.0.0.0/8")).toEqual({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: expect.stringContaining("features upgrade --release-version 4.4"),
  });
  expect(creation(OLD, "any.text").errorCode).toBe(ErrorCode.NONE);
  expect(creation(NEW, "10.0.0.0/8").errorCode).toBe(ErrorCode.NONE);
});

test.each([
  ["", "Host pattern cannot be null or empty"],
  ["10.0.0/8", "Invalid CIDR notation '10.0.0/8': Could not parse [10.0.0/8]"],
  ["10.0.0.256/8", "Value [256] not in range [0,255]"],
  ["10.0.0.0/33", "Value [33] not in range [0,32]"],
  ["::/129", "prefix length must be between 0 and 128"],
  ["::/", "invalid prefix length"],
  ["1::2::3/64", "Could not parse [1::2::3]"],
  ["::ffff:10.0.0.0/104", "not an IPv6 address"],
])("the host '%s' is invalid", (host, text) => {
  expect(creation(NEW, host)).toEqual({
    errorCode: ErrorCode.INVALID_REQUEST,
    errorMessage: expect.stringContaining(text),
  });
});

test("the index decides like a linear scan, also after removals", () => {
  const chance = new Chance(1);
  for (let round = 0; round < 150; round++) {
    const all = Array.from({ length: 60 }, () => randomAclWithRanges(chance));
    const index = new AclIndex(SETTINGS);
    const image = replayed(NEW, all.map(adding));
    index.follow(image);
    index.follow(replayed(image, [...all.keys()].slice(40).map(removing)));
    const acls = all.slice(0, 40);
    for (let count = 0; count < 40; count++) {
      const asked = randomQuestionForRanges(chance);
      const type = asked.resourceType as ResourceType;
      const operation = asked.operation as Operation;
      expect(includesOperation(index.allowed(asked, type, asked.name), operation)).toBe(decide(acls, asked));
      expect(index.isAllowedOnAny(asked, type, operation)).toBe(decideAny(acls, asked));
    }
  }
});

test("addresses match in the forms in which sockets report them", () => {
  const image = replayed(NEW, [reading("10.0.0.0/8"), reading("fe80::/10")].map(adding));
  const authorizer = new Authorizer(SETTINGS, () => image, SILENT_LOGGER);
  const reads = (address: string): boolean => authorizer.permissionsOf(ALICE, address).has(READ_TOPIC, "t");
  expect(["10.1.2.3", "::ffff:10.1.2.3", "fe80::1%eth0"].map(reads)).toEqual([true, true, true]);
  expect(["11.1.2.3", "::a01:203", "fec0::1", ""].map(reads)).toEqual([false, false, false, false]);
});

test("a range that an earlier release stored matches nobody until metadata.version is raised", () => {
  const stored = [reading("10.0.0.0/8"), reading("11.0.0.1"), reading("11.0.0.0/8", Permission.DENY), reading("a/b")];
  let image = replayed(OLD, stored.map(adding));
  const warnings: unknown[] = [];
  const logger = { ...SILENT_LOGGER, warn: (_: string, fields?: unknown) => void warnings.push(fields) };
  const authorizer = new Authorizer(SETTINGS, () => image, logger);
  const clients = ["10.0.0.1", "11.0.0.1"].map((address) => authorizer.permissionsOf(ALICE, address));
  expect(clients.map((permissions) => permissions.has(READ_TOPIC, "t"))).toEqual([false, true]);
  image = replayed(image, [RAISE]);
  expect(clients.map((permissions) => permissions.has(READ_TOPIC, "t"))).toEqual([true, false]);
  expect(warnings).toEqual([{ count: 2 }]);
});

test("a stored range that is removed while metadata.version is raised is never in force", () => {
  const index = new AclIndex(SETTINGS);
  const image = replayed(OLD, [adding(reading("10.0.0.0/8"), 0)]);
  index.follow(image);
  for (const _ of index.followInSteps(replayed(image, [removing(0), adding(reading("12.0.0.1"), 1), RAISE]))) {
    expect(index.allowed({ principal: "User:alice", host: "10.0.0.1" }, ResourceType.TOPIC, "t")).toBe(0);
  }
});

test("a filter compares the text of a range", () => {
  const image = replayed(NEW, [adding(reading("10.0.0.0/8"), 0)]);
  const any = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null };
  const found = (hostFilter: string): number =>
    findAcls(image, { ...any, hostFilter, operation: Operation.ANY, permissionType: Permission.ANY }).length;
  expect(["10.0.0.0/8", "10.0.0.1", "10.0.0.1/8"].map(found)).toEqual([1, 0, 0]);
});

test("the web UI sees that a range locks an administrator out", () => {
  const cluster = { resourceType: ResourceType.CLUSTER, resourceName: CLUSTER_NAME, operation: Operation.ALL };
  const acls = [reading("*"), reading("10.0.0.0/8", Permission.DENY)].map((acl) => ({ ...acl, ...cluster }));
  expect(["10.0.0.1", "11.0.0.1"].map((host) => managesAcls(acls, SETTINGS, "User:alice", host))).toEqual([
    false,
    true,
  ]);
});
