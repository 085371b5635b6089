import { ErrorCode } from "../../core/model/error_code.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { Outcome, Plan, PlanContext } from "../../cluster/metadata/plans/plan.ts";
import { DONE, refused } from "../../cluster/metadata/plans/plan.ts";
import { preservedRecords, storedQuotaRecord } from "../../cluster/metadata/preserved.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import { SettingsBudget } from "../../cluster/metadata/plans/settings_budget.ts";
import type { SettingRecord } from "../../cluster/metadata/plans/settings_budget.ts";

/** One side of who a quota is about: all of a type by default when the name is null (KIP-546). */
export interface QuotaEntityPart {
  readonly entityType: string;
  readonly entityName: string | null;
}

export interface QuotaAlteration {
  readonly entity: readonly QuotaEntityPart[];
  readonly ops: readonly { readonly key: string; readonly value: number; readonly remove: boolean }[];
}

export interface AlteredQuota extends Outcome {
  readonly entity: readonly QuotaEntityPart[];
}

export interface QuotaFilter {
  readonly components: readonly {
    readonly entityType: string;
    readonly matchType: number;
    readonly match: string | null;
  }[];
  /** Only entities that have no other types than those named. */
  readonly strict: boolean;
}

export interface DescribedQuota {
  readonly entity: readonly QuotaEntityPart[];
  readonly values: readonly { readonly key: string; readonly value: number }[];
}

const MatchType = { EXACT: 0, DEFAULT: 1, SPECIFIED: 2 } as const;

/** Highest value and whether it is whole. The largest double at or below Long.MAX_VALUE is 2^63. */
interface QuotaKey {
  readonly most: number;
  readonly isWhole: boolean;
}

const LONG: QuotaKey = { most: 2 ** 63, isWhole: true };
const INT: QuotaKey = { most: 2 ** 31 - 1, isWhole: true };
const DOUBLE: QuotaKey = { most: Infinity, isWhole: false };

const CLIENT_KEYS: ReadonlyMap<string, QuotaKey> = new Map([
  ["producer_byte_rate", LONG],
  ["consumer_byte_rate", LONG],
  ["request_percentage", DOUBLE],
  ["controller_mutation_rate", DOUBLE],
]);
const IP_KEYS: ReadonlyMap<string, QuotaKey> = new Map([["connection_creation_rate", INT]]);

/** What an entity is, in any order of its parts. */
type Entity = ReadonlyMap<string, string | null>;

/** AlterClientQuotas (49). Which of them holds for whom is in quota_rules.ts. */
export function planClientQuotas(
  context: PlanContext,
  alterations: readonly QuotaAlteration[],
): Plan<AlteredQuota> {
  const [{ image }, budget] = [context, new SettingsBudget(context)];
  const records: MetadataRecord[] = [];
  const results = new Map<string, AlteredQuota>();
  for (const { entity: parts, ops } of alterations) {
    const entity = entityOf(parts);
    const key = entityKey(entity);
    const answer = (outcome: Outcome) => void results.set(key, { entity: partsOf(entity), ...outcome });
    const isRepeated = results.has(key) || new Set(ops.map((op) => op.key)).size !== ops.length;
    if (isRepeated) {
      answer(invalid("An entity, or a quota of it, that is named twice is not altered."));
      continue;
    }
    const reason = entityRefusal(entity) ?? opsRefusal(entity, ops);
    if (reason !== null) {
      answer(invalid(reason));
      continue;
    }
    const changes: SettingRecord[] = [];
    for (const op of ops) {
      const before = storedQuotaRecord(image, { entity: partsOf(entity), key: op.key })?.value ?? null;
      const isChange = op.remove ? before !== null : before !== op.value;
      if (!isChange) continue;
      const { remove } = op;
      const value = { entity: partsOf(entity), key: op.key, value: remove ? 0 : op.value, remove };
      changes.push({ kind: "clientQuota", version: 0, value });
    }
    const full = budget.addRecords(changes);
    if (full === null) records.push(...changes);
    answer(full ?? DONE);
  }
  return { records, results: [...results.values()] };
}

/** DescribeClientQuotas (48). It pauses after each quota that it looks at. */
export function* describeClientQuotas(
  image: MetadataImage,
  filter: QuotaFilter,
): Generator<void, Outcome & { readonly entries: readonly DescribedQuota[] | null }, undefined> {
  const refusal = filterRefusal(filter);
  if (refusal !== null) return { ...refusal, entries: null };
  const entries = new Map<string, { entity: QuotaEntityPart[]; values: { key: string; value: number }[] }>();
  for (const { entity: parts, key, value } of candidatesOf(image, filter)) {
    yield;
    const entity = entityOf(parts);
    if (!matches(entity, filter)) continue;
    const entry = entries.get(entityKey(entity)) ?? { entity: partsOf(entity), values: [] };
    entry.values.push({ key, value });
    entries.set(entityKey(entity), entry);
  }
  // Kafka says "" where the others say null.
  return { ...DONE, errorMessage: "", entries: [...entries.values()] };
}

/** A filter that names one entity needs no look at the others. */
function candidatesOf(
  image: MetadataImage,
  { components, strict }: QuotaFilter,
): Iterable<{ readonly entity: readonly QuotaEntityPart[]; readonly key: string; readonly value: number }> {
  const isOne = strict && components.every(({ matchType }) => matchType !== MatchType.SPECIFIED);
  if (!isOne) return preservedRecords(image, "clientQuota");
  const entity = components.map(({ entityType, match }) => ({ entityType, entityName: match }));
  return [...CLIENT_KEYS.keys(), ...IP_KEYS.keys()].flatMap((key) => storedQuotaRecord(image, { entity, key }) ?? []);
}

function filterRefusal({ components }: QuotaFilter): Outcome | null {
  const types = new Set<string>();
  for (const { entityType, matchType, match } of components) {
    if (entityType === "") return invalid("Invalid empty entity type.");
    if (types.has(entityType)) return invalid(`Entity type ${entityType} occurs twice in the filter.`);
    types.add(entityType);
    if (!isEntityType(entityType)) {
      return refused(ErrorCode.UNSUPPORTED_VERSION, `Unsupported entity type ${entityType}`);
    }
    if (matchType < MatchType.EXACT || matchType > MatchType.SPECIFIED) {
      return invalid(`Unknown match type ${matchType}`);
    }
    if ((matchType === MatchType.EXACT) !== (match !== null)) {
      return invalid("A name to match is given for an exact match, and for nothing else.");
    }
  }
  if (types.has("ip") && types.size > 1) {
    return invalid("A filter by ip cannot be combined with one by user or client-id.");
  }
  return null;
}

function matches(entity: Entity, { components, strict }: QuotaFilter): boolean {
  if (strict && entity.size !== components.length) return false;
  return components.every(({ entityType, matchType, match }) => {
    if (!entity.has(entityType)) return false;
    return matchType === MatchType.SPECIFIED || entity.get(entityType) === match;
  });
}

function entityRefusal(entity: Entity): string | null {
  if (entity.size === 0) return "Invalid empty client quota entity";
  for (const [type, name] of entity) {
    if (!isEntityType(type)) return `Unhandled client quota entity type: ${type}`;
    if (name === "") return `Empty ${type} not supported`;
  }
  if (!entity.has("ip")) return null;
  if (entity.size > 1) return "An ip cannot be combined with a user or client-id.";
  const ip = entity.get("ip")!;
  return ip === null || isAddress(ip) ? null : `${ip} is not a valid IP`;
}

function opsRefusal(entity: Entity, ops: QuotaAlteration["ops"]): string | null {
  const keys = entity.has("ip") ? IP_KEYS : CLIENT_KEYS;
  for (const { key, value, remove } of ops) {
    if (remove) continue;
    const known = keys.get(key);
    if (known === undefined) return `Invalid configuration key ${key}`;
    if (!Number.isFinite(value)) return `Quota ${key} must be a finite number`;
    if (!(value > 0)) return `Quota ${key} must be greater than 0`;
    if (value > known.most) return `Proposed value for ${key} is too large.`;
    if (known.isWhole && value % 1 > WHOLE_WITHIN) return `${key} cannot be a fractional value.`;
  }
  return null;
}

/** What a double may be off and still count as whole. */
const WHOLE_WITHIN = 1e-6;

function isEntityType(type: string): boolean {
  return type === "user" || type === "client-id" || type === "ip";
}

/** Host names are not looked up. */
function isAddress(text: string): boolean {
  const isV4 = /^(\d{1,3})(\.\d{1,3}){3}$/.test(text) && text.split(".").every((part) => Number(part) <= 255);
  return isV4 || text === "localhost" || (text.includes(":") && /^[0-9a-fA-F:.]+$/.test(text));
}

/** Of a type that occurs twice, the last counts. */
function entityOf(parts: readonly QuotaEntityPart[]): Entity {
  return new Map(parts.map(({ entityType, entityName }) => [entityType, entityName]));
}

function partsOf(entity: Entity): QuotaEntityPart[] {
  return [...entity].map(([entityType, entityName]) => ({ entityType, entityName }));
}

function entityKey(entity: Entity): string {
  return JSON.stringify([...entity].sort(([one], [other]) => (one < other ? -1 : 1)));
}

function invalid(text: string): Outcome {
  return refused(ErrorCode.INVALID_REQUEST, text);
}
