/** What the registry and the tools need of a schema, in any of the three formats. */

export const SCHEMA_TYPES = ["AVRO", "JSON", "PROTOBUF"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

/** Where the entry of a Protobuf `map<>` counts among the nested messages: at its field, or after all of them. */
export const MAP_ENTRIES = ["declared", "last"] as const;
export type MapEntries = (typeof MAP_ENTRIES)[number];

/** How the entry messages of maps affect a Protobuf schema's message indexes. */
export interface IndexLayout {
  /** Names each message whose index counts a map entry. Equivalent schemas with equal shifts have equal indexes. */
  readonly shifts: string;
  /** The shifts depend on `MapEntries`. */
  readonly isAmbiguous: boolean;
  /** A "java descriptor" was made from text by Confluent's Java library. */
  readonly form: "text" | "descriptor" | "java descriptor";
}

/** LENIENT lets a JSON Schema add and remove optional properties, whatever its content model. */
export const POLICIES = ["STRICT", "LENIENT"] as const;
export type Policy = (typeof POLICIES)[number];

/** A schema's text with its references resolved. A source that is referenced twice is the same object both times. */
export interface SchemaSource {
  readonly type: SchemaType;
  readonly text: string;
  /** `name` is what the text uses: an Avro full name, a Protobuf import path, or the URL of a `$ref`. */
  readonly references: readonly { readonly name: string; readonly source: SchemaSource }[];
  /** Set for a schema that is already registered. It need not pass the validation of new ones. */
  readonly isStored?: boolean;
  /** Absent: "last", as in Confluent's registry. */
  readonly mapEntries?: MapEntries;
}

/** A parsed schema. It is immutable, and every method throws SchemaError when it exceeds a limit. */
export interface Schema {
  readonly type: SchemaType;
  /** The form that registries store and return. Parsing it gives the same text again. */
  readonly text: string;
  /** The form for `normalize=true`. Schemas that differ only in meaningless order or spelling share it. */
  normalizedText(): string;
  /** Like `normalizedText`, but also the same for what another registry makes of the schema. Only for comparisons. */
  comparableText(): string;
  /** The form for `format=serialized`: a base64 descriptor for Protobuf, otherwise `text`. */
  serializedText(): string;
  /** Avro only: the form for `format=resolved`, which defines the referenced types inline. */
  resolvedText?(): string;
  /** Protobuf only: the `comparableText` of what Confluent's registry stores for it, which loses some details. */
  lossyText?(isNormalized: boolean): string;
  /** Protobuf only. */
  indexLayout?(): IndexLayout;
  /** Protobuf only: a text that keeps the entry messages that were spelled out, or turns them into `map<>`. */
  textWith?(form: { readonly isNormalized: boolean; readonly keepsEntries: boolean }): string;
  /** The names for the record name strategies: an Avro full name, all Protobuf messages, or a JSON Schema title. */
  recordNames(): readonly string[];
  /** Why this schema cannot read all data of `writer`, which has the same type. Empty if it can. */
  problemsReading(writer: Schema, policy?: Policy): readonly string[];
  /**
   * Converts the bytes after the schema id to JSON text, with exact 64-bit integers. `onUnknownField` hears of each
   * Protobuf field that the JSON leaves out, as MESSAGE.NUMBER. Throws DataError.
   */
  decode(payload: Uint8Array, onUnknownField?: (name: string) => void): string;
  /** The inverse of `decode`. `recordName` selects a Protobuf message other than the first. Throws DataError. */
  encode(json: string, recordName?: string): Uint8Array;
}

/** A schema is invalid or exceeds a limit. The message says where and why. */
export class SchemaError extends Error {
  override readonly name = "SchemaError";
}

/** A message does not match its schema. The message names the field. */
export class DataError extends Error {
  override readonly name = "DataError";
}

/** Returns the SchemaError instead of throwing it. */
export function orError<Result>(work: () => Result): Result | SchemaError {
  try {
    return work();
  } catch (error) {
    if (error instanceof SchemaError) return error;
    throw error;
  }
}
