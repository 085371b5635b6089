/** What the registry stores. */
import { isJsonObject } from "../../core/base/json_object.ts";
import { POLICIES } from "../formats/schema.ts";
import type { MapEntries, Policy, SchemaType } from "../formats/schema.ts";
import { contractKeyOf } from "./contracts.ts";
import type { Contract } from "./contracts.ts";

export const LEVELS = [
  "NONE",
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
] as const;
export type Level = (typeof LEVELS)[number];
export const DEFAULT_LEVEL: Level = "BACKWARD";

export const MODES = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"] as const;
export type Mode = (typeof MODES)[number];
export const DEFAULT_MODE: Mode = "READWRITE";

/** Ids and versions are Java ints. */
export const NUMBER_MAX = 2 ** 31 - 1;

export interface Reference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** What an id stands for. */
export interface SchemaContent extends Contract {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly Reference[];
  /** Absent in a stored schema: "declared". */
  readonly mapEntries?: MapEntries | undefined;
  /** Confluent stores the GUID in base64 if it has encrypted a part of the metadata. */
  readonly md5?: string | undefined;
}

export interface SubjectVersion extends SchemaContent {
  readonly subject: string;
  readonly version: number;
  readonly id: number;
  /** Soft-deleted: the id still resolves. */
  readonly deleted: boolean;
}

/** The config settings that the registry applies, with their values. */
export const SETTINGS: Readonly<Record<string, readonly (string | boolean)[]>> = {
  compatibilityLevel: LEVELS,
  compatibilityPolicy: POLICIES,
  normalize: [true, false],
  validateNewSchemas: [true, false],
};

/** Settings from another registry are kept as they are. */
export interface SubjectConfig {
  readonly compatibilityLevel?: Level;
  readonly compatibilityPolicy?: Policy;
  readonly normalize?: boolean;
  readonly validateNewSchemas?: boolean;
  readonly [other: string]: unknown;
}

/** A change of the stored state. A null subject means the whole registry, and a null value removes the setting. */
export type Change =
  | { readonly kind: "version"; readonly value: SubjectVersion }
  | { readonly kind: "removeVersion"; readonly subject: string; readonly version: number }
  /** Soft-deletes the versions up to and including `version`. */
  | { readonly kind: "deleteSubject"; readonly subject: string; readonly version: number }
  | { readonly kind: "config"; readonly subject: string | null; readonly value: SubjectConfig | null }
  | { readonly kind: "mode"; readonly subject: string | null; readonly value: Mode | null };

/** The changes are written in this order, and `result` is returned once they are committed. */
export interface Plan<Result> {
  readonly changes: readonly Change[];
  readonly result: Result;
}

export function hasSameReferences(one: SchemaContent, other: SchemaContent): boolean {
  return referencesKeyOf(one) === referencesKeyOf(other);
}

/** Two contents are the same if they have the same text and the same key. */
export function contentKeyOf(content: SchemaContent): string {
  const { metadata, references, ruleSet, type } = content;
  const isPlain = references.length === 0 && metadata === undefined && ruleSet === undefined;
  return isPlain ? type : `${type} ${referencesKeyOf(content)} ${contractKeyOf(content)}`;
}

function referencesKeyOf({ references }: SchemaContent): string {
  return references
    .map(({ name, subject, version }) => JSON.stringify([name, subject, version]))
    .sort()
    .join();
}

/** Confluent qualifies the subjects of a context as `:.context:subject`, and numbers each context's ids separately. */
export function isInContext(subject: string): boolean {
  return subject.startsWith(":.");
}

export function isPositiveInt(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 1 && (value as number) <= NUMBER_MAX;
}

export function isReference(value: unknown): value is Reference {
  return (
    isJsonObject(value) &&
    typeof value["name"] === "string" &&
    typeof value["subject"] === "string" &&
    Number.isInteger(value["version"])
  );
}
