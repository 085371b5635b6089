/** Avro's binary encoding to JSON. */
import { toBase64 } from "../base64.ts";
import { type Json, JsonNumber, type JsonObject, printJson } from "../json_text.ts";
import { Budget, DIGITS_MAX, excerpt } from "../limits.ts";
import { DataError } from "../schema.ts";
import { bytesFormOf, timeFormOf } from "./logical_types.ts";
import { type AvroType, fitsInteger, type RecordType, typeName, type UnionType } from "./types.ts";
import { plainBranches, wrappedBranch } from "./unions.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** What converting a date, a decimal or a float to text costs. */
export const CONVERSION_STEPS = 12;

export function decodeAvro(type: AvroType, payload: Uint8Array): string {
  const budget = Budget.forData();
  return printJson(new AvroDecoder(payload, budget).message(type), budget);
}

class AvroDecoder {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  readonly #budget: Budget;
  readonly #path: string[] = [];
  #at = 0;

  constructor(bytes: Uint8Array, budget: Budget) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#budget = budget;
  }

  message(type: AvroType): Json {
    // Confluent's serializers write a top-level `bytes` value without its length.
    if (type.kind === "bytes") return this.#binary(type, this.#bytes.length);
    const value = this.#value(type, 0);
    if (this.#at < this.#bytes.length) this.#fail(`${this.#bytes.length - this.#at} bytes follow the value`);
    return value;
  }

  #value(type: AvroType, depth: number): Json {
    this.#budget.spend(1.5, depth++);
    switch (type.kind) {
      case "null":
        return null;
      case "boolean": {
        const byte = this.#bytes[this.#advance(1)]!;
        return byte > 1 ? this.#fail(`${byte} is not a boolean`) : byte === 1;
      }
      case "int":
      case "long":
        return this.#integer(type, type.kind);
      case "float":
        this.#budget.spend(CONVERSION_STEPS);
        return floatingJson(shortestFloat(this.#view.getFloat32(this.#advance(4), true)));
      case "double":
        this.#budget.spend(2);
        return floatingJson(this.#view.getFloat64(this.#advance(8), true));
      case "string":
        return this.#string();
      case "bytes":
        return this.#binary(type, Number(this.#long()));
      case "fixed":
        return this.#binary(type, type.size);
      case "enum":
        return type.symbols[this.#index(type.symbols.length, "enum")]!;
      case "union":
        return this.#union(type, depth);
      case "record":
        return this.#record(type, depth);
      case "array": {
        const items: Json[] = [];
        this.#blocks(() => items.push(this.#value(type.element, depth)));
        return items;
      }
      case "map": {
        const entries: JsonObject = new Map();
        this.#blocks(() => entries.set(this.#string(), this.#value(type.element, depth)));
        return entries;
      }
    }
  }

  #record(type: RecordType, depth: number): Json {
    this.#budget.spend(1 + type.fields.size);
    const record: JsonObject = new Map();
    for (const field of type.fields.values()) {
      this.#path.push(field.name);
      record.set(field.name, this.#value(field.type, depth));
      this.#path.pop();
    }
    return record;
  }

  #union(type: UnionType, depth: number): Json {
    const index = this.#index(type.branches.length, "union");
    const branch = type.branches[index]!;
    const value = this.#value(branch, depth);
    const candidates = plainBranches(type, value);
    if (candidates.length === 1 && candidates[0] === index && wrappedBranch(type, value) === undefined) return value;
    this.#budget.spend(2);
    return new Map([[typeName(branch), value]]);
  }

  #blocks(readItem: () => void): void {
    for (let count = Number(this.#long()); count !== 0; count = Number(this.#long())) {
      // A negative count is followed by the size of the block.
      if (count < 0) this.#long();
      for (let left = Math.abs(count); left > 0; left--) readItem();
    }
  }

  #integer(type: AvroType, kind: "int" | "long"): Json {
    const value = this.#long();
    if (kind === "int" && value !== (Number(value) | 0) && !fitsInteger(kind, BigInt(value))) {
      this.#fail(`${value} is too large for an int`);
    }
    const form = timeFormOf(type);
    if (form !== undefined) this.#budget.spend(CONVERSION_STEPS);
    return form?.print(BigInt(value)) ?? new JsonNumber(String(value));
  }

  #binary(type: AvroType, length: number): string {
    const bytes = this.#take(length);
    const form = bytesFormOf(type);
    if (form === undefined) return toBase64(bytes);
    this.#budget.spend(CONVERSION_STEPS + length);
    return form.print(bytes) ?? this.#fail(`the decimal exceeds the limit of ${DIGITS_MAX} digits`);
  }

  #string(): string {
    const bytes = this.#take(Number(this.#long()));
    try {
      return UTF8.decode(bytes);
    } catch {
      return this.#fail("the string is not UTF-8");
    }
  }

  #index(count: number, kind: string): number {
    const index = Number(this.#long());
    return index >= 0 && index < count ? index : this.#fail(`the ${kind} has no entry with index ${index}`);
  }

  /** Values of up to 28 bits, which are most, avoid the cost of a bigint. */
  #long(): number | bigint {
    let low = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#bytes[this.#advance(1)]!;
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) return (low >>> 1) ^ -(low & 1);
    }
    let zigzag = BigInt(low);
    for (let shift = 28n; shift < 70n; shift += 7n) {
      this.#budget.spend(1);
      const byte = this.#bytes[this.#advance(1)]!;
      zigzag |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80 && zigzag >> 64n === 0n) return (zigzag >> 1n) ^ -(zigzag & 1n);
    }
    return this.#fail("an integer has more than 64 bits");
  }

  #take(length: number): Uint8Array {
    const bytes = this.#bytes.subarray(this.#advance(length), this.#at);
    this.#budget.spend(2);
    this.#budget.spendOnText(length / 4);
    return bytes;
  }

  /** Returns the position before the move. */
  #advance(length: number): number {
    if (length < 0) this.#fail(`the length ${length} is negative`);
    if (length > this.#bytes.length - this.#at) this.#fail("the message ends too early");
    return (this.#at += length) - length;
  }

  #fail(reason: string): never {
    throw new DataError(this.#path.length === 0 ? reason : `${this.#path.map(excerpt).join(".")}: ${reason}`);
  }
}

/** The double with the fewest digits that rounds to this float: 0.1 instead of 0.10000000149011612. */
function shortestFloat(value: number): number {
  for (let digits = 6; digits <= 9 && value !== 0; digits++) {
    const rounded = Number(value.toPrecision(digits));
    if (Math.fround(rounded) === value) return rounded;
  }
  return value;
}

function floatingJson(value: number): Json {
  if (!Number.isFinite(value)) return String(value);
  return new JsonNumber(Object.is(value, -0) ? "-0.0" : String(value));
}
