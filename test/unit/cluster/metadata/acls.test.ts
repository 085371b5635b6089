/** ACLs of the metadata: what they allow, and how they are created, found and deleted. */
import { describe, expect, test } from "bun:test";
import { AclIndex } from "../../../../engine/server/security/acl_index.ts";
import { findAcls, planAclCreation, planAclDeletion } from "../../../../engine/server/security/acls.ts";
import type { AclFilter } from "../../../../engine/server/security/acls.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import type { Acl, Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import { includesOperation } from "../../../../engine/core/model/acl.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { Chance } from "../../../support/chance.ts";
import { planContext, replayed } from "../../../support/images.ts";
import type { Question } from "../../../support/metadata/random_acls.ts";
import { decide, decideAny, randomAcl, randomQuestion } from "../../../support/metadata/random_acls.ts";

const ANYTHING: AclFilter = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

const READ_ORDERS: Acl = {
  resourceType: 2,
  resourceName: "orders",
  patternType: 3,
  principal: "User:alice",
  host: "*",
  operation: 3,
  permissionType: 3,
};

const filterOf = (acl: Acl): AclFilter => ({
  resourceTypeFilter: acl.resourceType,
  resourceNameFilter: acl.resourceName,
  patternTypeFilter: acl.patternType,
  principalFilter: acl.principal,
  hostFilter: acl.host,
  operation: acl.operation,
  permissionType: acl.permissionType,
});

const created = (image: MetadataImage, ...acls: Acl[]): MetadataImage =>
  replayed(image, planAclCreation(planContext(image), acls).records);

const deleted = (image: MetadataImage, ...filters: AclFilter[]): MetadataImage =>
  replayed(image, planAclDeletion(planContext(image), filters).records);

const isAllowed = (index: AclIndex, { name, operation, resourceType, ...asker }: Question): boolean =>
  includesOperation(index.allowed(asker, resourceType as ResourceType, name), operation as Operation);

describe("decisions", () => {
  test.each([false, true])("are those of a plain judge while ACLs come and go (open without ACL: %p)", (isOpen) => {
    const chance = new Chance(isOpen ? 11 : 12);
    for (let round = 0; round < 60; round++) {
      const index = new AclIndex({ isAllowedWithoutAcl: isOpen });
      let image = EMPTY_IMAGE;
      for (let step = 0; step < 12; step++) {
        const stored = findAcls(image, ANYTHING);
        image =
          stored.length > 0 && chance.is(0.35)
            ? deleted(image, filterOf(chance.one(stored)))
            : created(image, ...Array.from({ length: 1 + chance.below(5) }, () => randomAcl(chance)));
        index.follow(image);
        const acls = findAcls(image, ANYTHING);
        for (let question = 0; question < 60; question++) {
          const asked = randomQuestion(chance);
          const expected = decide(acls, asked, isOpen);
          if (isAllowed(index, asked) !== expected) expect({ acls, asked, allowed: !expected }).toBeNull();
        }
      }
    }
  });

  test("on any resource are those of a plain judge", () => {
    const chance = new Chance(13);
    let yes = 0;
    let no = 0;
    for (let round = 0; round < 3000; round++) {
      const image = created(EMPTY_IMAGE, ...Array.from({ length: 1 + chance.below(8) }, () => randomAcl(chance)));
      const index = new AclIndex({ isAllowedWithoutAcl: false });
      index.follow(image);
      const asked = { ...randomQuestion(chance), resourceType: 2, operation: 4 };
      const expected = decideAny(findAcls(image, ANYTHING), asked);
      if (expected) yes++;
      else no++;
      if (index.isAllowedOnAny(asked, 2, 4) !== expected) expect({ acls: findAcls(image, ANYTHING), asked }).toBeNull();
    }
    expect(Math.min(yes, no)).toBeGreaterThan(100);
  });

  test("of an index that follows are those of one that begins with the last image", () => {
    const chance = new Chance(14);
    const following = new AclIndex({ isAllowedWithoutAcl: false });
    let image = EMPTY_IMAGE;
    for (let step = 0; step < 200; step++) {
      image = created(image, randomAcl(chance));
      if (chance.is(0.6)) image = deleted(image, { ...ANYTHING, resourceNameFilter: randomAcl(chance).resourceName });
      following.follow(image);
    }
    const fresh = new AclIndex({ isAllowedWithoutAcl: false });
    fresh.follow(image);
    for (let question = 0; question < 2000; question++) {
      const asked = randomQuestion(chance);
      expect(isAllowed(following, asked)).toBe(isAllowed(fresh, asked));
    }
  });

  test("leave the other ACLs of a resource in force when one goes", () => {
    const others = [
      { ...READ_ORDERS, principal: "User:bob" },
      { ...READ_ORDERS, operation: 4 },
    ];
    const image = deleted(created(EMPTY_IMAGE, READ_ORDERS, ...others), filterOf(READ_ORDERS));
    const index = new AclIndex({ isAllowedWithoutAcl: false });
    index.follow(image);
    const asked = { resourceType: 2, name: "orders", host: "10.0.0.1" };
    expect(isAllowed(index, { ...asked, principal: "User:alice", operation: 3 })).toBe(false);
    expect(isAllowed(index, { ...asked, principal: "User:alice", operation: 4 })).toBe(true);
    expect(isAllowed(index, { ...asked, principal: "User:bob", operation: 3 })).toBe(true);
  });
});

describe("CreateAcls", () => {
  const refusals: [string, Partial<Acl>, RegExp][] = [
    ["a cluster of another name", { resourceType: 4 }, /kafka-cluster/],
    ["an empty name", { resourceName: "" }, /empty/],
    ["any type", { resourceType: 1 }, /resourceType/],
    ["any pattern", { patternType: 1 }, /patternType/],
    ["a matching pattern", { patternType: 2 }, /patternType/],
    ["any operation", { operation: 1 }, /operation/],
    ["any permission", { permissionType: 1 }, /permissionType/],
    ["a principal without a type", { principal: "alice" }, /User:alice/],
  ];
  test.each(refusals)("refuses %s, and grants what else is asked", (_, fields, reason) => {
    const plan = planAclCreation(planContext(EMPTY_IMAGE), [{ ...READ_ORDERS, ...fields }, READ_ORDERS]);
    expect(plan.records.length).toBe(1);
    expect(plan.results.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.INVALID_REQUEST, ErrorCode.NONE]);
    expect(plan.results[0]!.errorMessage).toMatch(reason);
  });

  test("writes an ACL once", () => {
    const image = created(EMPTY_IMAGE, READ_ORDERS);
    const plan = planAclCreation(planContext(image), [
      READ_ORDERS,
      { ...READ_ORDERS, host: "h" },
      { ...READ_ORDERS, host: "h" },
    ]);
    expect(plan.results.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
    expect(plan.records.length).toBe(1);
  });

  test("refuses all of more than ten thousand new ones", () => {
    const acls = Array.from({ length: 10_001 }, (_, at) => ({ ...READ_ORDERS, resourceName: `t${at}` }));
    const plan = planAclCreation(planContext(EMPTY_IMAGE), acls);
    expect(plan.records).toEqual([]);
    expect(new Set(plan.results.map(({ errorCode }) => errorCode))).toEqual(new Set([ErrorCode.POLICY_VIOLATION]));
    expect(planAclCreation(planContext(EMPTY_IMAGE), acls.slice(1)).records.length).toBe(10_000);
  });
});

describe("filters", () => {
  const acls: Acl[] = [
    READ_ORDERS,
    { ...READ_ORDERS, resourceName: "*" },
    { ...READ_ORDERS, resourceName: "ord", patternType: 4 },
    { ...READ_ORDERS, resourceName: "orders", patternType: 4, principal: "User:*" },
    { ...READ_ORDERS, resourceName: "payments" },
  ];
  const image = created(EMPTY_IMAGE, ...acls);
  const cases: [string, Partial<AclFilter>, number[]][] = [
    ["nothing", {}, [0, 1, 2, 3, 4]],
    ["a name", { resourceNameFilter: "orders" }, [0, 3]],
    ["a literal name", { resourceNameFilter: "orders", patternTypeFilter: 3 }, [0]],
    ["a prefix", { patternTypeFilter: 4 }, [2, 3]],
    ["what affects a name", { resourceNameFilter: "orders", patternTypeFilter: 2 }, [0, 1, 2, 3]],
    ["a principal as it is written", { principalFilter: "User:*" }, [3]],
    ["another type", { resourceTypeFilter: 3 }, []],
    ["another operation", { operation: 4 }, []],
    ["another permission", { permissionType: 2 }, []],
    ["another host", { hostFilter: "10.0.0.1" }, []],
  ];
  test.each(cases)("by %s", (_, fields, expected) => {
    const found = findAcls(image, { ...ANYTHING, ...fields });
    expect(
      acls.flatMap((acl, at) =>
        found.some((one) => Bun.deepEquals({ ...acl, id: "" }, { ...one, id: "" })) ? [at] : [],
      ),
    ).toEqual(expected);
    expect(found.length).toBe(expected.length);
  });

  test("of one deletion that meet the same ACL delete it once, and each tells it", () => {
    const { records, results } = planAclDeletion(planContext(image), [filterOf(READ_ORDERS), ANYTHING]);
    expect(records.length).toBe(5);
    expect(results.map((result) => result.deleted.length)).toEqual([1, 5]);
  });
});
