/** JSON to Avro's binary encoding. */
import { didYouMean } from "../../../core/base/spelling.ts";
import { fromBase64 } from "../base64.ts";
import { parseDecimal, rescale } from "../decimal.ts";
import { describe, type Json, JsonNumber, type JsonObject, parseJson } from "../json_text.ts";
import { Budget, excerpt } from "../limits.ts";
import { DataError } from "../schema.ts";
import { CONVERSION_STEPS } from "./decoder.ts";
import { NON_FINITE } from "./defaults.ts";
import { bytesFormOf, timeFormOf } from "./logical_types.ts";
import { type AvroType, fitsInteger, type RecordType, typeName, type UnionType } from "./types.ts";
import { plainBranches, wrappedBranch } from "./unions.ts";
import { UUID_TEXT } from "../text_forms.ts";

/** A mismatch is returned instead of thrown, and explained only on demand, because unions try several branches. */
interface Mismatch {
  /** Innermost first. */
  readonly path: string[];
  readonly explain: () => string;
}

const SUGGESTIONS_MAX = 200;

export function encodeAvro(type: AvroType, json: string): Uint8Array {
  const budget = Budget.forData();
  const encoder = new AvroEncoder(budget);
  const mismatch = encoder.write(type, parseJson(json, budget), false, 0);
  if (mismatch === null) return encoder.written();
  const path = mismatch.path.reverse().map(excerpt).join(".");
  throw new DataError(path === "" ? mismatch.explain() : `${path}: ${mismatch.explain()}`);
}

class AvroEncoder {
  readonly #budget: Budget;
  #bytes = Buffer.alloc(256);
  #at = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  written(): Uint8Array {
    return new Uint8Array(this.#bytes.subarray(0, this.#at));
  }

  /** A default has Avro's own JSON form: unions are not wrapped, and bytes are Latin-1 strings. */
  write(type: AvroType, value: Json, isDefault: boolean, depth: number): Mismatch | null {
    this.#budget.spend(1, depth);
    switch (type.kind) {
      case "null":
        return value === null ? null : expected("null", value);
      case "boolean":
        return typeof value === "boolean" ? this.#byte(Number(value)) : expected("a boolean", value);
      case "int":
      case "long":
        return this.#integer(type, type.kind, value);
      case "float":
      case "double":
        return this.#floating(type.kind, value);
      case "string":
        if (typeof value !== "string") return expected("a string", value);
        if (!isDefault && type.attributes.get("logicalType") === "uuid" && !UUID_TEXT.test(value))
          return expected("a UUID", value);
        return this.#string(value);
      case "bytes":
      case "fixed":
        return this.#binary(type, value, isDefault, depth === 0);
      case "enum": {
        const index = typeof value === "string" ? type.indexOf.get(value) : undefined;
        return index === undefined ? expected(`a symbol of ${type.name.full}`, value) : this.#count(index);
      }
      case "union":
        return this.#union(type, value, isDefault, depth + 1);
      case "record":
        if (!(value instanceof Map)) return expected(`an object for ${type.name.full}`, value);
        return this.#record(type, value, isDefault, depth + 1);
      case "array":
        if (!Array.isArray(value)) return expected("an array", value);
        return this.#block(type.element, value.length, value.entries(), isDefault, depth + 1);
      case "map":
        if (!(value instanceof Map)) return expected("an object", value);
        return this.#block(type.element, value.size, value.entries(), isDefault, depth + 1);
    }
  }

  #block(
    element: AvroType,
    count: number,
    entries: Iterable<[string | number, Json]>,
    isDefault: boolean,
    depth: number,
  ): Mismatch | null {
    if (count > 0) this.#count(count);
    for (const [key, item] of entries) {
      const mismatch =
        (typeof key === "string" ? this.#string(key) : null) ?? this.write(element, item, isDefault, depth);
      if (mismatch !== null) return inside(String(key), mismatch);
    }
    return this.#count(0);
  }

  #record(type: RecordType, value: JsonObject, isDefault: boolean, depth: number): Mismatch | null {
    for (const key of isDefault ? [] : value.keys()) {
      this.#budget.spend(0.5);
      if (type.fields.has(key)) continue;
      const suggestion = (): string => didYouMean(key, [...type.fields.keys()].slice(0, SUGGESTIONS_MAX));
      return { path: [key], explain: () => `${type.name.full} has no such field${suggestion()}` };
    }
    for (const field of type.fields.values()) {
      const given = value.get(field.name);
      const item = given === undefined ? field.default : given;
      if (item === undefined) return { path: [field.name], explain: () => "the field is missing, and has no default" };
      const mismatch = this.write(field.type, item, isDefault || given === undefined, depth);
      if (mismatch !== null) return inside(field.name, mismatch);
    }
    return null;
  }

  #union(type: UnionType, value: Json, isDefault: boolean, depth: number): Mismatch | null {
    const start = this.#at;
    let deepest: Mismatch | undefined;
    const fits = (index: number, item: Json): boolean => {
      this.#budget.spend(1);
      this.#at = start;
      this.#count(index);
      const mismatch = this.write(type.branches[index]!, item, isDefault, depth);
      if (mismatch !== null && mismatch.path.length > (deepest?.path.length ?? -1)) deepest = mismatch;
      return mismatch === null;
    };
    const named = isDefault ? undefined : wrappedBranch(type, value);
    if (named !== undefined && fits(named, [...(value as JsonObject).values()][0]!)) return null;
    const explicit = deepest;
    for (const index of isDefault ? type.branches.keys() : plainBranches(type, value)) {
      if (fits(index, value)) return null;
    }
    const explain = (): string =>
      `expected ${excerpt(type.branches.map(typeName).join(" or "))}, found ${describe(value)}`;
    return explicit ?? deepest ?? { path: [], explain };
  }

  #integer(type: AvroType, kind: "int" | "long", value: Json): Mismatch | null {
    const form = timeFormOf(type);
    let integer: bigint | null = null;
    if (value instanceof JsonNumber) {
      if (form?.allows === undefined && value.text.length < 9 && value.isIntegerLiteral)
        return this.#count(value.value);
      const decimal = parseDecimal(value.text);
      this.#budget.spend(value.text.length + Math.abs(decimal?.scale ?? 0) / 8);
      integer = decimal === null ? null : rescale(decimal, 0);
    } else if (typeof value === "string" && form !== undefined) {
      this.#budget.spend(2 * CONVERSION_STEPS);
      integer = form.parse(value);
    }
    if (integer === null || !fitsInteger(kind, integer) || form?.allows?.(integer) === false) {
      return expected(form?.expected ?? (kind === "int" ? "an int" : "a long"), value);
    }
    let zigzag = (integer << 1n) ^ (integer >> 63n);
    for (; zigzag > 0x7fn; zigzag >>= 7n) this.#byte(Number(zigzag & 0x7fn) | 0x80);
    return this.#byte(Number(zigzag));
  }

  #floating(kind: "float" | "double", value: Json): Mismatch | null {
    const isNamed = typeof value === "string" && NON_FINITE.has(value);
    if (!isNamed && !(value instanceof JsonNumber)) return expected(`a ${kind}`, value);
    const number = Number(value instanceof JsonNumber ? value.text : value);
    if (!isNamed && !Number.isFinite(kind === "float" ? Math.fround(number) : number)) {
      return expected(`a number in the range of a ${kind}`, value);
    }
    this.#reserve(8);
    this.#at =
      kind === "float" ? this.#bytes.writeFloatLE(number, this.#at) : this.#bytes.writeDoubleLE(number, this.#at);
    return null;
  }

  #binary(type: AvroType, value: Json, isDefault: boolean, isTopLevel: boolean): Mismatch | null {
    const form = isDefault ? undefined : bytesFormOf(type);
    const text = value instanceof JsonNumber && form !== undefined ? value.text : value;
    const wanted = form?.expected ?? (type.kind === "fixed" ? `${type.size} bytes in base64` : "bytes in base64");
    if (typeof text !== "string") return expected(wanted, value);
    this.#budget.spend(CONVERSION_STEPS);
    this.#budget.spendOnText(text.length / 4);
    const bytes = isDefault ? Buffer.from(text, "latin1") : form === undefined ? fromBase64(text) : form.parse(text);
    if (form !== undefined) this.#budget.spend(bytes?.length ?? 200);
    if (bytes === null || (type.kind === "fixed" && bytes.length !== type.size)) return expected(wanted, value);
    // Confluent's serializers write a top-level `bytes` value without its length.
    if (type.kind === "bytes" && !isTopLevel) this.#count(bytes.length);
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
    return null;
  }

  #string(text: string): Mismatch | null {
    if (!text.isWellFormed()) return expected("a string without lone surrogates", text);
    const length = Buffer.byteLength(text);
    this.#budget.spend(1);
    this.#budget.spendOnText(length / 4);
    this.#count(length);
    this.#reserve(length);
    this.#at += this.#bytes.write(text, this.#at);
    return null;
  }

  /** Writes an integer of at most 32 bits. */
  #count(value: number): null {
    let zigzag = ((value << 1) ^ (value >> 31)) >>> 0;
    for (; zigzag > 0x7f; zigzag >>>= 7) this.#byte((zigzag & 0x7f) | 0x80);
    return this.#byte(zigzag);
  }

  #byte(value: number): null {
    this.#reserve(1);
    this.#bytes[this.#at++] = value;
    return null;
  }

  #reserve(length: number): void {
    if (this.#at + length <= this.#bytes.length) return;
    const larger = Buffer.alloc(Math.max(this.#at + length, 2 * this.#bytes.length));
    larger.set(this.#bytes);
    this.#bytes = larger;
  }
}

function expected(what: string, value: Json): Mismatch {
  return { path: [], explain: () => `expected ${what}, found ${describe(value)}` };
}

function inside(key: string, mismatch: Mismatch): Mismatch {
  mismatch.path.push(key);
  return mismatch;
}
