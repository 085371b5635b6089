import { type Schema, SchemaError, type SchemaSource } from "../schema.ts";
import { avroProblems } from "./compatibility.ts";
import { decodeAvro } from "./decoder.ts";
import { encodeAvro } from "./encoder.ts";
import { parseAvro, type ParsedAvro } from "./parser.ts";
import { printAvro } from "./printer.ts";
import { isNamed } from "./types.ts";

export class AvroSchema implements Schema {
  readonly type = "AVRO";
  readonly text: string;
  readonly #parsed: ParsedAvro;
  #normalized: string | undefined;

  constructor(source: SchemaSource) {
    this.#parsed = parseAvro(source);
    this.text = printAvro(this.#parsed, false);
  }

  normalizedText(): string {
    return (this.#normalized ??= printAvro(this.#parsed, true));
  }

  comparableText(): string {
    return this.normalizedText();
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
