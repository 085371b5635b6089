import type { HashName } from "../../io/crypto/hmac.ts";
import { keptKeysOf } from "../../io/crypto/scram_keys.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Outcome, Plan, PlanContext } from "../../cluster/metadata/plans/plan.ts";
import { DONE, refused, separateDuplicates } from "../../cluster/metadata/plans/plan.ts";
import { preservedRecords, preservedScramCredential } from "../../cluster/metadata/preserved.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import { SettingsBudget } from "../../cluster/metadata/plans/settings_budget.ts";
import type { SettingRecord } from "../../cluster/metadata/plans/settings_budget.ts";

export interface ScramDeletion {
  readonly name: string;
  readonly mechanism: number;
}

export interface ScramUpsertion extends ScramDeletion {
  readonly iterations: number;
  readonly salt: Uint8Array;
  readonly saltedPassword: Uint8Array;
}

export interface ScramResult extends Outcome {
  readonly user: string;
}

export interface DescribedScramUser extends ScramResult {
  readonly credentialInfos: readonly { readonly mechanism: number; readonly iterations: number }[];
}

/** SCRAM-SHA-256 and SCRAM-SHA-512 by their numbers (KIP-554). */
const MECHANISMS: ReadonlyMap<number, HashName> = new Map([[1, "sha256"], [2, "sha512"]]);
const ITERATIONS_MIN = 4096;
const ITERATIONS_MAX = 16_384;

/** AlterUserScramCredentials (51): a user is altered once in a request, or not at all. */
export function planScramCredentials(
  context: PlanContext,
  deletions: readonly ScramDeletion[],
  upsertions: readonly ScramUpsertion[],
): Plan<ScramResult> {
  const [{ image }, budget] = [context, new SettingsBudget(context)];
  const results = new Map<string, Outcome>();
  const planned = new Map<string, MetadataRecord>();
  const take = (name: string, refusal: Outcome | null, record: () => MetadataRecord) => {
    if (results.get(name) !== undefined && !planned.has(name)) return;
    if (planned.delete(name)) {
      results.set(name, refused(ErrorCode.DUPLICATE_RESOURCE, "A user is altered once in a request."));
      return;
    }
    results.set(name, refusal ?? DONE);
    if (refusal === null) planned.set(name, record());
  };
  for (const { name, mechanism } of deletions) {
    take(name, deletionRefusal(image, name, mechanism), () =>
      ({ kind: "removeUserScramCredential", version: 0, value: { name, mechanism } }));
  }
  for (const upsertion of upsertions) {
    take(upsertion.name, upsertionRefusal(upsertion) ?? budget.addRecords([scramRecord(upsertion)]), () =>
      scramRecord(upsertion));
  }
  return {
    records: [...planned.values()],
    results: [...results].map(([user, outcome]) => ({ user, ...outcome })),
  };
}

/** DescribeUserScramCredentials (50); no users means all. Keys are told to nobody. It pauses after each user. */
export function* describeScramUsers(
  image: MetadataImage,
  users: readonly { readonly name: string }[] | null,
): Generator<void, DescribedScramUser[], undefined> {
  const asked = users?.map(({ name }) => name) ?? [];
  const { repeated } = separateDuplicates(asked);
  const names = new Set(asked);
  for (const { name } of asked.length === 0 ? preservedRecords(image, "userScramCredential") : []) {
    names.add(name);
    yield;
  }
  const describe = (user: string): DescribedScramUser => {
    const credentialInfos = [...MECHANISMS.keys()]
      .flatMap((mechanism) => preservedScramCredential(image, mechanism, user) ?? [])
      .map(({ iterations, mechanism }) => ({ mechanism, iterations }));
    if (repeated.has(user)) {
      const text = `A user is described once in a request: ${user}`;
      return { user, ...refused(ErrorCode.DUPLICATE_RESOURCE, text), credentialInfos: [] };
    }
    if (credentialInfos.length === 0) {
      return { user, ...refused(ErrorCode.RESOURCE_NOT_FOUND, `No such user: ${user}`), credentialInfos };
    }
    // Kafka says "" where the others say null.
    return { user, ...DONE, errorMessage: "", credentialInfos };
  };
  const described: DescribedScramUser[] = [];
  for (const user of names) {
    described.push(describe(user));
    yield;
  }
  return described;
}

function deletionRefusal(image: MetadataImage, name: string, mechanism: number): Outcome | null {
  const wrong = userRefusal(name, mechanism);
  if (wrong !== null) return wrong;
  const isThere = preservedScramCredential(image, mechanism, name) !== null;
  return isThere ? null : refused(ErrorCode.RESOURCE_NOT_FOUND, "There is no such credential to delete.");
}

function upsertionRefusal({ name, mechanism, iterations }: ScramUpsertion): Outcome | null {
  const wrong = userRefusal(name, mechanism);
  if (wrong !== null) return wrong;
  if (iterations < ITERATIONS_MIN) return refused(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too few iterations");
  if (iterations > ITERATIONS_MAX) return refused(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Too many iterations");
  return null;
}

function userRefusal(name: string, mechanism: number): Outcome | null {
  if (name === "") return refused(ErrorCode.UNACCEPTABLE_CREDENTIAL, "Username must not be empty");
  if (MECHANISMS.has(mechanism)) return null;
  return refused(ErrorCode.UNSUPPORTED_SASL_MECHANISM, "Unknown SCRAM mechanism");
}

export function scramRecord(upsertion: ScramUpsertion): SettingRecord {
  return { kind: "userScramCredential", version: 0, value: credentialOf(upsertion) };
}

/** RFC 5802: the server keeps keys from which the password cannot be had. */
function credentialOf({ name, mechanism, iterations, salt, saltedPassword }: ScramUpsertion) {
  const algorithm = MECHANISMS.get(mechanism)!;
  return {
    name,
    mechanism,
    salt: salt.slice(),
    ...keptKeysOf(algorithm, saltedPassword),
    iterations,
  };
}
