/** Which quota applies to a client, and which clients share it. */
import { expect, test } from "bun:test";
import { planClientQuotas } from "../../../../engine/server/security/client_quotas.ts";
import type { MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import { EMPTY_IMAGE } from "../../../../engine/cluster/metadata/image.ts";
import { QuotaRules } from "../../../../engine/server/security/quota_rules.ts";
import { planContext, replayed } from "../../../support/images.ts";

const KIND = "producer_byte_rate";
const ANY = null;

type Sides = Readonly<Partial<Record<"user" | "client-id" | "ip", string | null>>>;

function altered(image: MetadataImage, entity: Sides, value: number | null, key: string = KIND): MetadataImage {
  const parts = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }));
  const ops = [{ key, value: value ?? 0, remove: value === null }];
  return replayed(image, planClientQuotas(planContext(image), [{ entity: parts, ops }]).records);
}

test("the closest rule holds, and the next one when it goes", () => {
  // The rules that match alice with client id "app", from most to least specific.
  const rules: Sides[] = [
    { user: "alice", "client-id": "app" },
    { user: "alice", "client-id": ANY },
    { user: "alice" },
    { user: ANY, "client-id": "app" },
    { user: ANY, "client-id": ANY },
    { user: ANY },
    { "client-id": "app" },
    { "client-id": ANY },
  ];
  const pair = JSON.stringify(["alice", "app"]);
  const user = JSON.stringify(["alice"]);
  const client = JSON.stringify([null, "app"]);
  const sharedBy = [pair, pair, user, pair, pair, user, client, client];
  const index = new QuotaRules();
  let image = rules.reduce((before, sides, at) => altered(before, sides, at + 1), EMPTY_IMAGE);
  rules.forEach((sides, at) => {
    index.follow(image);
    expect(index.ofClient(KIND, "alice", "app")).toEqual({ limit: at + 1, sharedBy: sharedBy[at]! });
    image = altered(image, sides, null);
  });
  index.follow(image);
  expect(index.ofClient(KIND, "alice", "app")).toBeNull();
  expect(index.has(KIND)).toBe(false);
});

test("a rule is for its kind, its user and its client id alone", () => {
  const index = new QuotaRules();
  index.follow(altered(altered(EMPTY_IMAGE, { user: "alice" }, 5), { ip: "10.0.0.1" }, 7, "connection_creation_rate"));
  expect(index.ofClient(KIND, "bob", "app")).toBeNull();
  expect(index.ofClient("consumer_byte_rate", "alice", "app")).toBeNull();
  expect([["10.0.0.1"], ["10.0.0.2"]].map((forms) => index.ofAddress(forms))).toEqual([7, null]);
});
