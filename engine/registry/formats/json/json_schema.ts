import { JACKSON_STYLE } from "../jackson_style.ts";
import { type Json, type JsonStyle, parseJson, printJson } from "../json_text.ts";
import { Budget, withinTextLimit } from "../limits.ts";
import { DataError, type Policy, type Schema, SchemaError, type SchemaSource } from "../schema.ts";
import { jsonSchemaProblems } from "./compatibility.ts";
import type { Node } from "./node.ts";
import { parseJsonSchema } from "./parser.ts";
import { validateJson } from "./validator.ts";
import { canonicalText } from "./values.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true });
/** Numbers stay as written, because a bound may have more digits than a double. */
const STYLE: JsonStyle = { ...JACKSON_STYLE, number: ({ text }) => text };

export class JsonSchema implements Schema {
  readonly type = "JSON";
  readonly text: string;
  readonly #json: Json;
  readonly #root: Node;
  #normalized: string | undefined;

  constructor(source: SchemaSource) {
    ({ json: this.#json, root: this.#root } = parseJsonSchema(source));
    this.text = withinTextLimit(printJson(this.#json, Budget.forSchema(), STYLE));
  }

  normalizedText(): string {
    return (this.#normalized ??= printJson(this.#json, Budget.forSchema(), { ...STYLE, sortsKeys: true }));
  }

  comparableText(): string {
    return canonicalText(this.#json, Budget.forSchema());
  }

  serializedText(): string {
    return this.text;
  }

  recordNames(): readonly string[] {
    const title = this.#json instanceof Map ? this.#json.get("title") : undefined;
    return typeof title === "string" ? [title] : [];
  }

  problemsReading(writer: Schema, policy: Policy = "STRICT"): readonly string[] {
    if (!(writer instanceof JsonSchema)) throw new SchemaError(`cannot compare JSON with ${writer.type}`);
    return jsonSchemaProblems(this.#root, writer.#root, policy);
  }

  /** Does not validate: serializers need not either, and people must be able to read such a message. */
  decode(payload: Uint8Array): string {
    const budget = Budget.forData();
    return printJson(parseJson(textOf(payload), budget), budget);
  }

  encode(json: string): Uint8Array {
    const budget = Budget.forData();
    const value = parseJson(json, budget);
    validateJson(this.#root, value, budget);
    return new TextEncoder().encode(printJson(value, budget));
  }
}

function textOf(payload: Uint8Array): string {
  try {
    return UTF8.decode(payload);
  } catch {
    throw new DataError("the message is not UTF-8");
  }
}
