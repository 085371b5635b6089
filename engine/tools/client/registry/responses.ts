/** Validates what a schema registry sends. Every function throws RegistryClientError. */
import { SCHEMA_TYPES } from "../../../registry/formats/schema.ts";
import type { SchemaType } from "../../../registry/formats/schema.ts";
import { RegistryClientError } from "./transport.ts";
import type { RegistryResponse } from "./transport.ts";

export interface Registration {
  readonly subject: string;
  readonly version: number;
}

export interface SchemaReference extends Registration {
  readonly name: string;
}

export interface StoredSchema {
  readonly type: SchemaType;
  readonly text: string;
  readonly references: readonly SchemaReference[];
}

export interface SubjectVersion extends StoredSchema {
  readonly id: number;
  readonly version: number;
}

const QUOTED_LENGTH_MAX = 300;

const LOGIN_ADVICE =
  "set basic.auth.user.info=USER:PASSWORD or basic.auth.credentials.source=SASL_INHERIT in the properties file";

/** `what` names the requested item in messages. */
export function bodyOf({ body, status }: RegistryResponse, what: string): unknown {
  const json = parsedOrUndefined(body);
  if (status === 200) return json;
  const { error_code: code, message } = fieldsOf(json);
  const said = typeof message === "string" ? `: ${message.slice(0, QUOTED_LENGTH_MAX)}` : "";
  if (status === 401)
    throw new RegistryClientError(
      "denied",
      `the schema registry needs a valid user name and password: ${LOGIN_ADVICE}`,
    );
  if (status === 403) throw new RegistryClientError("denied", `the schema registry denies access to ${what}${said}`);
  // A 404 without the registry's own code comes from a wrong URL, and says nothing about the schema.
  if (status === 404 && typeof code === "number" && code >= 40400) {
    throw new RegistryClientError("missing", `the schema registry has no ${what}`);
  }
  if (status === 422) throw new RegistryClientError("invalid", `the schema registry refuses ${what}${said}`);
  const advice = status < 500 ? "; check its URL" : "";
  throw new RegistryClientError(
    "unavailable",
    `the schema registry returned status ${status} for ${what}${said}${advice}`,
  );
}

export function storedSchemaOf(json: unknown): StoredSchema {
  const { references, schema, schemaType } = fieldsOf(json);
  const type = SCHEMA_TYPES.find((each) => each === (schemaType ?? "AVRO"));
  const text = textOf(schema);
  if (type === undefined) throw new RegistryClientError("invalid", "the schema is not Avro, Protobuf or JSON Schema");
  return { type, text, references: listOf(references ?? [], referenceOf) };
}

export function subjectVersionOf(json: unknown): SubjectVersion {
  const { id, version } = fieldsOf(json);
  return { ...storedSchemaOf(json), id: int32Of(id), version: int32Of(version) };
}

export function registrationOf(json: unknown): Registration {
  const { subject, version } = fieldsOf(json);
  return { subject: textOf(subject), version: int32Of(version) };
}

export function compatibilityOf(json: unknown): string {
  const { compatibility, compatibilityLevel } = fieldsOf(json);
  return textOf(compatibilityLevel ?? compatibility);
}

function referenceOf(json: unknown): SchemaReference {
  const { name, subject, version } = fieldsOf(json);
  return { name: textOf(name), subject: textOf(subject), version: int32Of(version) };
}

export function listOf<Item>(json: unknown, itemOf: (item: unknown) => Item): Item[] {
  return Array.isArray(json) ? json.map(itemOf) : malformed();
}

export function textOf(json: unknown): string {
  return typeof json === "string" ? json : malformed();
}

export function int32Of(json: unknown): number {
  return typeof json === "number" && (json | 0) === json ? json : malformed();
}

function malformed(): never {
  throw new RegistryClientError("unavailable", "the response is not that of a schema registry: check its URL");
}

function fieldsOf(json: unknown): Record<string, unknown> {
  return typeof json === "object" && json !== null ? (json as Record<string, unknown>) : {};
}

function parsedOrUndefined(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch {
    return undefined;
  }
}
