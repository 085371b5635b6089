import { assert } from "../../core/base/assert.ts";
import type { MetadataImage } from "./image.ts";
import type { MetadataRecord, RecordOf, ValueOfRecord } from "./records.ts";
import { decodeMetadataRecord, encodeMetadataRecord } from "./records.ts";

/** Records that this broker keeps for Kafka, and those that take them back. */
type PreservedRecord = RecordOf<
  | "delegationToken"
  | "removeDelegationToken"
  | "userScramCredential"
  | "removeUserScramCredential"
  | "clientQuota"
  | "accessControlEntry"
  | "removeAccessControlEntry"
  | "zkMigrationState"
>;

interface PreservedChange {
  /** What the record is about; a later record with the same key replaces it. */
  readonly key: string;
  /** Null: it is gone. */
  readonly frame: Uint8Array | null;
}

/**
 * ACLs, SCRAM credentials, quotas and delegation tokens are kept as they came, and go into every snapshot so:
 * a Kafka that opens the directory later must find them all. Whoever acts on them decodes them when asked.
 *
 * Keys begin with a digit that gives Kafka's order within a snapshot.
 */
export function preservedChange(record: PreservedRecord): PreservedChange {
  const frame = () => encodeMetadataRecord(record as MetadataRecord);
  switch (record.kind) {
    case "clientQuota":
      return { key: quotaKey(record.value), frame: record.value.remove ? null : frame() };
    case "zkMigrationState":
      return { key: MIGRATION_KEY, frame: frame() };
    case "accessControlEntry":
      return { key: `3 acl ${record.value.id}`, frame: frame() };
    case "removeAccessControlEntry":
      return { key: `3 acl ${record.value.id}`, frame: null };
    case "userScramCredential":
      return { key: scramKey(record.value), frame: frame() };
    case "removeUserScramCredential":
      return { key: scramKey(record.value), frame: null };
    case "delegationToken":
      return { key: TOKEN_KEY_START + record.value.tokenId, frame: frame() };
    case "removeDelegationToken":
      return { key: TOKEN_KEY_START + record.value.tokenId, frame: null };
  }
}

/** The records of one kind that are kept, in no particular order. */
export function* preservedRecords<Kind extends keyof typeof KEY_STARTS>(
  image: MetadataImage,
  kind: Kind,
): Generator<ValueOfRecord<Kind>, void, undefined> {
  for (const [key, frame] of image.parts.preserved.entries()) {
    if (key.startsWith(KEY_STARTS[kind])) yield decoded(frame, kind);
  }
}

const KEY_STARTS = {
  clientQuota: "1 quota ",
  userScramCredential: "4 scram ",
  delegationToken: "5 token ",
} as const;

const MIGRATION_KEY = "2 migration";
/** Kafka's MIGRATION and PRE_MIGRATION. */
const MIGRATING_STATES: readonly number[] = [1, 2];

/** Whether ZooKeeper still has to get every change of the metadata (KIP-866). */
export function isMigratingFromZooKeeper(image: MetadataImage): boolean {
  const frame = image.parts.preserved.get(MIGRATION_KEY);
  if (frame === undefined) return false;
  return MIGRATING_STATES.includes(decoded(frame, "zkMigrationState").zkMigrationState);
}

type QuotaName = Pick<ValueOfRecord<"clientQuota">, "entity" | "key">;

function quotaKey({ entity, key }: QuotaName): string {
  const parts = entity.map((part) => [part.entityType, part.entityName]);
  return KEY_STARTS.clientQuota + JSON.stringify([parts.sort(), key]);
}

export function storedQuotaRecord(image: MetadataImage, name: QuotaName): ValueOfRecord<"clientQuota"> | null {
  const frame = image.parts.preserved.get(quotaKey(name));
  return frame === undefined ? null : quotaOfFrame(frame);
}

export function isQuotaKey(key: string): boolean {
  return key.startsWith(KEY_STARTS.clientQuota);
}

export function quotaOfFrame(frame: Uint8Array): ValueOfRecord<"clientQuota"> {
  const record = decodeMetadataRecord(frame);
  assert(record.kind === "clientQuota", "a quota's key over another record", record.kind);
  return record.value;
}

export type StoredAcl = ValueOfRecord<"accessControlEntry">;

const ACL_KEY_START = "3 acl ";
/** There may be ten thousand, asked for again and again. */
const DECODED = new WeakMap<Uint8Array, MetadataRecord>();

/** The same object for the same frame. */
function decoded<Kind extends PreservedRecord["kind"]>(frame: Uint8Array, kind: Kind): ValueOfRecord<Kind> {
  let record = DECODED.get(frame);
  if (record === undefined) DECODED.set(frame, (record = decodeMetadataRecord(frame)));
  assert(record.kind === kind, "a record kept under another kind's key", record.kind);
  return record.value as ValueOfRecord<Kind>;
}

export function isAclKey(key: string): boolean {
  return key.startsWith(ACL_KEY_START);
}

export function aclOfFrame(frame: Uint8Array): StoredAcl {
  return decoded(frame, "accessControlEntry");
}

/** In no particular order. */
export function* storedAcls(image: MetadataImage): Generator<StoredAcl, void, undefined> {
  for (const [key, frame] of image.parts.preserved.entries()) if (isAclKey(key)) yield aclOfFrame(frame);
}

/** One user's credential for the mechanism of this number, or null. */
export function preservedScramCredential(
  image: MetadataImage,
  mechanism: number,
  name: string,
): ValueOfRecord<"userScramCredential"> | null {
  const frame = image.parts.preserved.get(scramKey({ name, mechanism }));
  return frame === undefined ? null : decoded(frame, "userScramCredential");
}

export type StoredToken = ValueOfRecord<"delegationToken">;

const TOKEN_KEY_START = KEY_STARTS.delegationToken;

export function storedToken(image: MetadataImage, tokenId: string): StoredToken | null {
  const frame = image.parts.preserved.get(TOKEN_KEY_START + tokenId);
  return frame === undefined ? null : decoded(frame, "delegationToken");
}

/** In no particular order. */
export function storedTokens(image: MetadataImage): StoredToken[] {
  return [...preservedRecords(image, "delegationToken")];
}

function scramKey({ name, mechanism }: { name: string; mechanism: number }): string {
  return `4 scram ${mechanism} ${name}`;
}
