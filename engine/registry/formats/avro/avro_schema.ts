import { JACKSON_STYLE } from "../jackson_style.ts";
import type { JsonStyle } from "../json_text.ts";
import { type Schema, SchemaError, type SchemaSource } from "../schema.ts";
import { avroProblems } from "./compatibility.ts";
import { decodeAvro } from "./decoder.ts";
import { encodeAvro } from "./encoder.ts";
import { parseAvro, type ParsedAvro } from "./parser.ts";
import { printAvro } from "./printer.ts";
import { isNamed } from "./types.ts";

const NORMALIZED: JsonStyle = { ...JACKSON_STYLE, sortsKeys: true };
/** Confluent's normalization turns the default 1 of a double into 1.0. */
const COMPARABLE: JsonStyle = {
  ...NORMALIZED,
  number: ({ isIntegerLiteral, text, value }) => (isIntegerLiteral ? text : String(value)),
};

export class AvroSchema implements Schema {
  readonly type = "AVRO";
  readonly text: string;
  readonly #parsed: ParsedAvro;
  #normalized: string | undefined;

  constructor(source: SchemaSource) {
    this.#parsed = parseAvro(source);
    this.text = printAvro(this.#parsed, JACKSON_STYLE);
  }

  normalizedText(): string {
    return (this.#normalized ??= printAvro(this.#parsed, NORMALIZED));
  }

  /** Java's generated classes have the referenced types inline. */
  comparableText(): string {
    return printAvro({ root: this.#parsed.root, referenced: new Map() }, COMPARABLE);
  }

  resolvedText(): string {
    return printAvro({ root: this.#parsed.root, referenced: new Map() }, JACKSON_STYLE);
  }

  serializedText(): string {
    return this.text;
  }

  recordNames(): readonly string[] {
    const { root } = this.#parsed;
    return isNamed(root) ? [root.name.full] : [];
  }

  problemsReading(writer: Schema): readonly string[] {
    if (!(writer instanceof AvroSchema)) throw new SchemaError(`cannot compare AVRO with ${writer.type}`);
    return avroProblems(this.#parsed.root, writer.#parsed.root);
  }

  decode(payload: Uint8Array): string {
    return decodeAvro(this.#parsed.root, payload);
  }

  encode(json: string): Uint8Array {
    return encodeAvro(this.#parsed.root, json);
  }
}
