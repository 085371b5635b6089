/** Compares thousands of random authorization decisions with Apache Kafka's authorizer. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { AclIndex } from "../../../../engine/server/security/acl_index.ts";
import { planAclCreation } from "../../../../engine/server/security/acls.ts";
import type { Operation, ResourceType } from "../../../../engine/core/model/acl.ts";
import { includesOperation } from "../../../../engine/core/model/acl.ts";
import { randomAclWithRanges, randomQuestionForRanges } from "../../../support/metadata/random_acls.ts";
import { Chance } from "../../../support/chance.ts";
import { bootstrapped, planContext, replayed } from "../../../support/images.ts";
import { seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

/** The number of ACL sets. */
const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 1_500);
/** The maximum per JVM run. */
const ROUNDS_AT_ONCE = 50_000;
/** Decisions per ACL set. A long run spends its time on more sets instead. */
const QUESTIONS = ROUNDS > ROUNDS_AT_ONCE ? 3 : 20;
const TIMEOUT_MS = 600_000;
const IMAGE = bootstrapped({ "metadata.version": 32 }).image;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: decisions of the authorizer beside Kafka: ${WHY_NOT}`);

/** Skips the name "*a": Kafka applies no "*" ACL to it, while in Millrace "*" allows or denies every name. */
test.skipIf(WHY_NOT !== null)(
  "every decision is that of Kafka's authorizer",
  async () => {
    const seed = seedFromEnvironment();
    const chance = new Chance(seed);
    for (let sets = 0, decisions = 0; sets < ROUNDS;) {
      const rounds = Math.min(ROUNDS - sets, ROUNDS_AT_ONCE);
      decisions += await compare(chance, rounds);
      sets += rounds;
      console.error(`seed ${seed}: ${decisions} decisions about ${sets} sets of ACLs are Kafka's`);
    }
  },
  TIMEOUT_MS * Math.ceil(ROUNDS / ROUNDS_AT_ONCE),
);

// Java would look up an address that is not numeric, so each of these starts with a digit, a colon or a bracket.
const ADDRESSES = `10.0.0.0 010.00.0.1 0.0.0.0 255.255.255.255 256.0.0.300 10.0.0 10.0.0.0.0 1000.0.0.0 10..0.0
  :: ::1 1:: 2001:DB8::7 [2001:db8::] [::1 1:2:3:4:5:6:7:8 1:2:3:4:5:6:7 1:2:3:4:5:6:7:: ::2:3:4:5:6:7:8 1:2:3:4::5:6:7:8
  1:2:3:4:5:6:7:8:9 1::2::3 ::: :1 1: :1:: ::1: 00001:: 10000:: 1::g fe80::1%1 fe80::1% ::ffff:10.0.0.0 ::ffff:a00:0
  ::10.0.0.0 1:2:3:4:5:6:10.0.0.0 ::10.0.0 ::10.0.0.256 10.0.0.0::`.split(/\s+/);
const LENGTHS = [
  "",
  "0",
  "8",
  "08",
  "008",
  "+8",
  "-0",
  "-1",
  "32",
  "33",
  "128",
  "129",
  "99999999999",
  "x",
  " 8",
  "8/8",
  "8:",
];

test.skipIf(WHY_NOT !== null)(
  "a CIDR range is valid if Kafka takes it, and is otherwise refused in Kafka's words",
  async () => {
    const hosts = ADDRESSES.flatMap((address) => LENGTHS.map((length) => `${address}/${length}`));
    const acl = {
      resourceType: 2,
      resourceName: "t",
      patternType: 3,
      principal: "User:a",
      operation: 3,
      permissionType: 3,
    };
    const { results } = planAclCreation(
      planContext(IMAGE),
      hosts.map((host) => ({ ...acl, host })),
    );
    const input = hosts.map((host) => `host|${host}\n`).join("");
    const { stdout } = await kafkaTool(join(import.meta.dir, "Decisions.java"), [], { input, timeoutMs: TIMEOUT_MS });
    const labelled = (text: string, at: number): string => `${hosts[at]}: ${text}`;
    const ours = results.map(({ errorMessage }) => errorMessage ?? "valid");
    expect(ours.map(labelled)).toEqual(stdout.trimEnd().split("\n").map(labelled));
  },
  TIMEOUT_MS,
);

/** Returns how many decisions were compared. */
async function compare(chance: Chance, rounds: number): Promise<number> {
  const lines: string[] = [];
  const ours: { readonly about: string; readonly response: string }[] = [];
  for (let round = 0; round < rounds; round++) {
    const isOpen = chance.is(0.3);
    const acls = Array.from({ length: chance.below(12) }, () => randomAclWithRanges(chance));
    // Invalid ACLs never reach the metadata, so Kafka does not get them either.
    const { records, results } = planAclCreation(planContext(IMAGE), acls);
    const stored = [
      ...new Set(
        acls
          .filter((_, at) => results[at]!.errorCode === 0)
          .map((acl) =>
            [
              "acl",
              acl.resourceType,
              acl.resourceName,
              acl.patternType,
              acl.principal,
              acl.host,
              acl.operation,
              acl.permissionType,
            ].join("|"),
          ),
      ),
    ];
    lines.push(...stored, `load|${isOpen}`);
    const index = new AclIndex({ isAllowedWithoutAcl: isOpen });
    index.follow(replayed(IMAGE, records));
    for (let question = 0; question < QUESTIONS; question++) {
      const { host, name, operation, principal, resourceType } = randomQuestionForRanges(chance);
      if (name === "*a") continue;
      const isAny = chance.is(0.3);
      const asked = [isAny ? "any" : "one", resourceType, name, principal, host, operation].join("|");
      const type = resourceType as ResourceType;
      const action = operation as Operation;
      const isAllowed = isAny
        ? index.isAllowedOnAny({ principal, host }, type, action)
        : includesOperation(index.allowed({ principal, host }, type, name), action);
      lines.push(asked);
      ours.push({ about: [...stored, `open: ${isOpen}`, asked].join("\n"), response: isAllowed ? "yes" : "no" });
    }
  }
  const input = `${lines.join("\n")}\n`;
  const { stdout } = await kafkaTool(join(import.meta.dir, "Decisions.java"), [], { input, timeoutMs: TIMEOUT_MS });
  const theirs = stdout.trimEnd().split("\n");
  expect(theirs.length).toBe(ours.length);
  const different = ours.filter(({ response }, at) => response !== theirs[at]);
  expect(different.slice(0, 3)).toEqual([]);
  expect(different.length).toBe(0);
  return ours.length;
}
