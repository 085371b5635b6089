/** Many ACLs take effect in turns. */
import { expect, test } from "bun:test";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import type { MetadataRecord } from "../../../../engine/cluster/metadata/records.ts";
import { Operation, PatternType, Permission, ResourceType } from "../../../../engine/core/model/acl.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { AclIndex } from "../../../../engine/server/security/acl_index.ts";
import { Authorizer } from "../../../../engine/server/security/authorizer.ts";
import { READ_TOPIC } from "../../../../engine/server/security/needs.ts";
import { BusyClock } from "../../../support/busy_clock.ts";
import { Chance } from "../../../support/chance.ts";
import { numberedId, replayed } from "../../../support/images.ts";
import { randomAcl, randomQuestion } from "../../../support/metadata/random_acls.ts";

const COUNT = 3_000;
const ALICE = { type: "User", name: "alice" };
const SETTINGS = { superUsers: new Set<string>(), isAllowedWithoutAcl: false };

function allowing(id: number): MetadataRecord {
  const resource = { resourceType: ResourceType.TOPIC, resourceName: `t${id}`, patternType: PatternType.LITERAL };
  const rule = { principal: "User:alice", host: "*", operation: Operation.READ, permissionType: Permission.ALLOW };
  return { kind: "accessControlEntry", version: 0, value: { ...resource, ...rule, id: numberedId(id) } };
}

function removing(id: number): MetadataRecord {
  return { kind: "removeAccessControlEntry", version: 0, value: { id: numberedId(id) } };
}

const MANY = Array.from({ length: COUNT }, (_, id) => allowing(id));

test("the first ACLs load in turns, and a decision that cannot wait sees them all", async () => {
  const clock = new BusyClock();
  const image = replayed(EMPTY_IMAGE, MANY);
  const patient = new Authorizer(SETTINGS, () => image, SILENT_LOGGER);
  expect(await clock.turnsOf(async () => patient.catchUp(clock), 1)).toBeGreaterThan(50);
  expect(patient.catchUp(clock)).toBeNull();
  const hurried = new Authorizer(SETTINGS, () => image, SILENT_LOGGER);
  const loaded = hurried.catchUp(clock);
  const permissions = hurried.permissionsOf(ALICE, "10.0.0.1");
  expect(MANY.every((_, id) => permissions.has(READ_TOPIC, `t${id}`))).toBe(true);
  await loaded;
});

test("a deletion behind a large change is in force when its catch-up resolves", async () => {
  const clock = new BusyClock();
  let image: MetadataImage = replayed(EMPTY_IMAGE, [allowing(COUNT)]);
  const authorizer = new Authorizer(SETTINGS, () => image, SILENT_LOGGER);
  const permissions = authorizer.permissionsOf(ALICE, "10.0.0.1");
  expect(authorizer.catchUp(clock)).toBeNull();
  image = replayed(image, MANY);
  expect(authorizer.catchUp(clock)).not.toBeNull();
  expect(permissions.has(READ_TOPIC, `t${COUNT}`)).toBe(true);
  image = replayed(image, [...MANY.keys(), COUNT].slice(1).map(removing));
  await authorizer.catchUp(clock);
  expect([0, 1, COUNT].map((id) => permissions.has(READ_TOPIC, `t${id}`))).toEqual([true, false, false]);
});

test("between two images, every decision is that of one of them", () => {
  const chance = new Chance(3);
  for (let round = 0; round < 40; round++) {
    const acls = Array.from({ length: 30 }, (_, id): MetadataRecord => {
      return { kind: "accessControlEntry", version: 0, value: { ...randomAcl(chance), id: numberedId(id) } };
    });
    // As after a snapshot, the ACLs that both have are other objects.
    const images = [replayed(EMPTY_IMAGE, acls.slice(0, 20)), replayed(EMPTY_IMAGE, acls.slice(10))];
    const [index, before, after] = [0, 0, 1].map((at) => {
      const one = new AclIndex(SETTINGS);
      one.follow(images[at]!);
      return one;
    });
    const questions = Array.from({ length: 20 }, () => randomQuestion(chance));
    const allowed = (one: AclIndex): number[] =>
      questions.map((asked) => one.allowed(asked, asked.resourceType as ResourceType, asked.name));
    const olds = allowed(before!);
    const news = allowed(after!);
    for (const _ of index!.followInSteps(images[1]!)) {
      expect(allowed(index!).filter((now, at) => (now ^ olds[at]!) & (now ^ news[at]!))).toEqual([]);
    }
    expect(allowed(index!)).toEqual(news);
  }
});
