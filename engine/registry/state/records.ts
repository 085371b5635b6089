/** The records of `_schemas`, in Confluent's format. Compaction compares keys as bytes, so field order matters. */
import { isJsonObject } from "../../core/base/json_object.ts";
import { MAP_ENTRIES, SCHEMA_TYPES } from "../formats/schema.ts";
import { LEVELS, MODES, isPositiveInt, isReference } from "./model.ts";
import type { Change, SubjectConfig, SubjectVersion } from "./model.ts";

type Fields = Readonly<Record<string, unknown>>;

/** "ignored": a record that changes nothing here, such as NOOP. An unreadable one may still show a used id. */
export type ReadRecord =
  | Change
  | { readonly kind: "ignored"; readonly unknownType?: string }
  | { readonly kind: "unreadable"; readonly id: number };

const IGNORED = { kind: "ignored" } as const;
const HARMLESS_TYPES: readonly unknown[] = ["NOOP", "CLEAR_SUBJECT", "CONTEXT"];
const UNREADABLE = { kind: "unreadable", id: 0 } as const;
const NO_REFERENCES: SubjectVersion["references"] = [];

export function keyOf(change: Change): string {
  switch (change.kind) {
    case "version":
      return schemaKey(change.value.subject, change.value.version);
    case "removeVersion":
      return schemaKey(change.subject, change.version);
    case "deleteSubject":
      return JSON.stringify({ keytype: "DELETE_SUBJECT", subject: change.subject, magic: 0 });
    case "config":
      return JSON.stringify({ keytype: "CONFIG", subject: change.subject, magic: 0 });
    case "mode":
      return JSON.stringify({ keytype: "MODE", subject: change.subject, magic: 0 });
  }
}

function schemaKey(subject: string, version: number): string {
  return `{"keytype":"SCHEMA","subject":${JSON.stringify(subject)},"version":${version},"magic":1}`;
}

export function isTombstone(change: Change): boolean {
  return change.kind === "removeVersion" || ("value" in change && change.value === null);
}

/** Returns null for a tombstone. */
export function valueOf(change: Change): string | null {
  switch (change.kind) {
    case "version": {
      const { deleted, id, mapEntries, md5, subject, text, version } = change.value;
      return JSON.stringify({
        subject,
        version,
        id,
        ...describedFields(change.value),
        schema: text,
        deleted,
        md5,
        mapEntries,
      });
    }
    case "removeVersion":
      return null;
    case "deleteSubject":
      return JSON.stringify({ subject: change.subject, version: change.version });
    case "config":
      return change.value && JSON.stringify(change.value);
    case "mode":
      return change.value && JSON.stringify({ mode: change.value });
  }
}

/** Records and responses both omit the type of Avro and an empty list of references. */
export function describedFields({ metadata, references, ruleSet, type }: SubjectVersion): Fields {
  return {
    schemaType: type === "AVRO" ? undefined : type,
    references: references.length === 0 ? undefined : references,
    metadata,
    ruleSet,
  };
}

export function readRecord(keyText: string, valueText: string | null): ReadRecord {
  const key = parsedObject(keyText);
  if (key === null) return UNREADABLE;
  const { keytype, subject = null, version } = key;
  if (keytype !== "SCHEMA" && keytype !== "DELETE_SUBJECT" && keytype !== "CONFIG" && keytype !== "MODE") {
    const isHarmless = valueText === null || HARMLESS_TYPES.includes(keytype);
    return isHarmless ? IGNORED : { kind: "ignored", unknownType: JSON.stringify(keytype ?? null).slice(0, 100) };
  }
  // Karapace has written its tombstones as empty values.
  const isRemoval = valueText === null || valueText === "" || valueText === "null";
  const value = isRemoval ? null : parsedObject(valueText);
  if ((value === null && !isRemoval) || (subject !== null && typeof subject !== "string")) return UNREADABLE;
  if (keytype === "CONFIG") return { kind: "config", subject, value: value && readConfig(value) };
  if (keytype === "MODE") return readMode(subject, value);
  if (subject === null) return UNREADABLE;
  if (keytype === "DELETE_SUBJECT") {
    if (value === null) return IGNORED;
    const last = value["version"];
    return Number.isInteger(last) ? { kind: "deleteSubject", subject, version: last as number } : UNREADABLE;
  }
  if (!isPositiveInt(version)) return UNREADABLE;
  return value === null ? { kind: "removeVersion", subject, version } : readVersion(subject, version, value);
}

function readVersion(subject: string, version: number, value: Fields): ReadRecord {
  const { deleted, id, mapEntries, md5, metadata, ruleSet, schema: text } = value;
  if (id !== 0 && !isPositiveInt(id)) return UNREADABLE;
  const type = SCHEMA_TYPES.find((each) => each === (value["schemaType"] ?? "AVRO"));
  const references: unknown = value["references"] ?? NO_REFERENCES;
  if (type === undefined || typeof text !== "string" || !Array.isArray(references) || !references.every(isReference)) {
    return { kind: "unreadable", id };
  }
  return {
    kind: "version",
    value: {
      subject,
      version,
      id,
      type,
      text,
      references,
      metadata: isJsonObject(metadata) ? metadata : undefined,
      ruleSet: isJsonObject(ruleSet) ? ruleSet : undefined,
      mapEntries: MAP_ENTRIES.find((each) => each === mapEntries),
      md5: typeof md5 === "string" ? md5 : undefined,
      deleted: deleted === true,
    },
  };
}

function readConfig(value: Fields): SubjectConfig {
  const isKept = ([name, setting]: [string, unknown]): boolean =>
    name === "compatibilityLevel"
      ? LEVELS.some((level) => level === setting)
      : setting !== null && !["subject", "offset", "ts"].includes(name);
  return Object.fromEntries(Object.entries(value).filter(isKept));
}

function readMode(subject: string | null, value: Fields | null): ReadRecord {
  const mode = value && MODES.find((each) => each === value["mode"]);
  return mode === undefined ? UNREADABLE : { kind: "mode", subject, value: mode };
}

function parsedObject(text: string): Fields | null {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : null;
  } catch {
    return null;
  }
}
