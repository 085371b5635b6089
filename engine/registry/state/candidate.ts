/** Parses a client's schema, and decides which text would be stored for it. */
import { SchemaError, orError } from "../formats/schema.ts";
import type { Schema } from "../formats/schema.ts";
import type { Reference, SchemaContent } from "./model.ts";
import { missingReference } from "./parsed_schemas.ts";
import type { PlanContext } from "./plan_context.ts";

export interface Submission {
  readonly content: SchemaContent;
  /** Who asks for normalization. */
  readonly normalizedBy: "client" | "config" | null;
  /** Of Confluent's client, if it is known. */
  readonly language: string | null;
}

export interface Candidate extends SchemaContent {
  readonly submission: Submission;
  /** Null if it does not parse. Another registry may have stored the same text all the same. */
  readonly schema: Schema | null;
  /** Why it is not valid as a new schema. */
  readonly violation: SchemaError | null;
  /** How its client counts message indexes: see IndexLayout. */
  readonly shifts: string;
}

/** Throws SchemaError. The reference version -1 stands for the latest. */
export function candidateOf({ schemas, state }: PlanContext, submission: Submission): Candidate {
  const references = submission.content.references.map(({ name, subject, version }) => {
    // If a numbered version is missing, the parse fails below, and a stored schema is still found by its text.
    const found = version === -1 ? state.latest(subject, false) : { version };
    if (found === undefined) throw missingReference(subject, version);
    return { name, subject, version: found.version };
  });
  if (submission.normalizedBy !== null && submission.content.type !== "AVRO") references.sort(bySubject);
  const content = { ...submission.content, references };
  const strict = orError(() => schemas.parse(content, false));
  const violation = strict instanceof SchemaError ? strict : null;
  const schema = violation === null ? strict : orError(() => schemas.parse(content, true));
  if (schema instanceof SchemaError) return { ...content, submission, schema: null, violation, shifts: "" };
  return { ...content, submission, schema, violation, ...storedForm(schema, submission) };
}

/** Returns the schema if it may be stored. A text that the registry already has is not new. Throws SchemaError. */
export function validSchemaOf(
  { state }: PlanContext,
  { schema, text, violation }: Candidate,
  validates: boolean,
): Schema {
  if (schema === null || (violation !== null && validates && !state.contents.hasText(text))) throw violation!;
  return schema;
}

/** The stored text of a Protobuf schema must give each message the index that this client writes for it. */
function storedForm(
  schema: Schema,
  { language, normalizedBy }: Submission,
): Pick<Candidate, "text" | "shifts" | "mapEntries"> {
  const isNormalized = normalizedBy !== null;
  const layout = schema.indexLayout?.();
  if (layout === undefined) return { text: isNormalized ? schema.normalizedText() : schema.text, shifts: "" };
  // JavaScript never counts a map entry, nor does Java when it normalizes. Python, which sends its descriptor, does.
  const countsEntries = language !== "javascript" && (normalizedBy !== "client" || layout.form === "descriptor");
  const shifts = countsEntries ? layout.shifts : "";
  // Go counts them, but its text does not show where they were declared, so its id is at risk.
  const isMarked = (layout.isAmbiguous || layout.shifts !== "") && language !== "go";
  // Some parsers refuse a spelled-out entry, so it stays only if an index depends on it.
  const text = schema.textWith!({ isNormalized, keepsEntries: shifts !== "" });
  return { text, shifts, mapEntries: isMarked ? "last" : undefined };
}

export function bySubject(one: Omit<Reference, "name">, other: Omit<Reference, "name">): number {
  return one.subject === other.subject ? one.version - other.version : one.subject < other.subject ? -1 : 1;
}
