/**
 * @bufbuild/protobuf cannot be interrupted, and it visits every declared field of every message that it converts. These
 * walks charge that work to the budget before the library starts.
 */
import { type DescField, type DescMessage, type JsonValue, type Registry, ScalarType } from "@bufbuild/protobuf";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import { type Json, JsonNumber } from "../json_text.ts";
import type { Budget } from "../limits.ts";
import { wireTypeOf } from "./options.ts";

export const ANY = "google.protobuf.Any";
const VALUE_STEPS = 4;
const MESSAGE_STEPS = 20;

const fieldIndexes = new WeakMap<DescMessage, Map<string | number, DescField>>();

function fieldOf(message: DescMessage, key: string | number, registry: Registry | undefined): DescField | undefined {
  let index = fieldIndexes.get(message);
  if (index === undefined) {
    const keys = message.fields.flatMap((field) =>
      [field.number, field.name, field.jsonName].map((each) => [each, field] as const),
    );
    fieldIndexes.set(message, (index = new Map(keys)));
  }
  const extension = (): unknown =>
    typeof key === "number" ? registry?.getExtensionFor(message, key) : registry?.getExtension(key.slice(1, -1));
  return index.get(key) ?? (extension() as DescField | undefined);
}

function spendOnMessage(budget: Budget, message: DescMessage, depth: number): void {
  budget.spend(MESSAGE_STEPS + message.fields.length * 2, depth);
}

function packedType(url: string, registry: Registry | undefined): DescMessage | undefined {
  return registry?.getMessage(url.slice(url.lastIndexOf("/") + 1));
}

export class WireMeter {
  /** Whether an `Any` may hold a type that the schema does not define. */
  needsOpaqueAny = false;
  readonly #budget: Budget;
  readonly #registry: Registry | undefined;
  readonly #onUnknownField: ((name: string) => void) | undefined;

  constructor(budget: Budget, registry?: Registry, onUnknownField?: (name: string) => void) {
    this.#onUnknownField = onUnknownField;
    this.#budget = budget;
    this.#registry = registry;
  }

  measure(message: DescMessage, bytes: Uint8Array, depth = 0): void {
    if (message.typeName === ANY) this.#any(bytes, depth);
    else this.#fields(message, new BinaryReader(bytes), depth);
  }

  #fields(message: DescMessage, reader: BinaryReader, depth: number, groupNumber?: number): void {
    spendOnMessage(this.#budget, message, depth);
    const seen = new Set<number>();
    while (reader.pos < reader.len) {
      this.#budget.spend(VALUE_STEPS);
      const [number, wireType] = reader.tag();
      if (wireType === WireType.EndGroup) {
        if (number === groupNumber) return;
        this.#budget.fail(`${message.typeName}: the data ends the group ${number}, which is not open`);
      }
      const field = fieldOf(message, number, this.#registry);
      if (field?.fieldKind === "message") this.#noteMerge(seen, number);
      if (field === undefined) {
        this.#onUnknownField?.(`${message.typeName}.${number}`);
        this.#budget.spend(MESSAGE_STEPS);
        this.#budget.spendOnText(reader.skip(wireType, number).length);
      } else {
        this.#field(field, wireType, reader, depth + 1);
      }
    }
  }

  /** Repeats of a message field are merged, which can give the bytes of one `Any` the type of another. */
  #noteMerge(seen: Set<number>, number: number): void {
    if (seen.has(number)) this.needsOpaqueAny = true;
    seen.add(number);
  }

  #field(field: DescField, wireType: WireType, reader: BinaryReader, depth: number): void {
    const kind =
      field.fieldKind === "map" || field.message ? "message" : field.enum ? "enum" : ScalarType[field.scalar!]!;
    const isGroup = "delimitedEncoding" in field && field.delimitedEncoding === true;
    const expected = isGroup ? WireType.StartGroup : wireTypeOf(kind.toLowerCase());
    if (wireType === WireType.LengthDelimited && wireType !== expected && field.fieldKind === "list" && !isGroup) {
      const { length } = reader.bytes();
      this.#budget.spend(expected === WireType.Varint ? length * 2 : length / 2);
    } else if (wireType !== expected) {
      // The library would read on as if the type matched, and do work that this walk has not seen.
      this.#budget.fail(`${field.name}: the data has wire type ${wireType}, but the field needs ${expected}`);
    } else if (field.fieldKind === "map") {
      this.#mapEntry(field, new BinaryReader(reader.bytes()), depth);
    } else if (field.fieldKind === "enum" && !field.enum.open) {
      // A value that a closed enum lacks counts as an unknown field.
      const isKnown = field.enum.value[reader.int32()] !== undefined;
      if (!isKnown) this.#onUnknownField?.(`${field.parent?.typeName}.${field.number}`);
    } else if (field.message === undefined) {
      this.#budget.spendOnText(reader.skip(wireType).length);
    } else if (isGroup) {
      this.#fields(field.message, reader, depth, field.number);
    } else {
      this.measure(field.message, reader.bytes(), depth);
    }
  }

  #mapEntry(field: DescField & { fieldKind: "map" }, reader: BinaryReader, depth: number): void {
    this.#budget.spend(MESSAGE_STEPS);
    if (field.message !== undefined) spendOnMessage(this.#budget, field.message, depth);
    const seen = new Set<number>();
    const kinds = [
      ScalarType[field.mapKey]!,
      field.message ? "message" : field.enum ? "enum" : ScalarType[field.scalar!]!,
    ];
    while (reader.pos < reader.len) {
      this.#budget.spend(VALUE_STEPS);
      const [number, wireType] = reader.tag();
      const kind = kinds[number - 1]?.toLowerCase();
      if (kind === undefined || wireType !== wireTypeOf(kind))
        this.#budget.fail(`${field.name}: a map entry is malformed`);
      this.#noteMerge(seen, number);
      if (kind === "message") this.measure(field.message!, reader.bytes(), depth);
      else this.#budget.spendOnText(reader.skip(wireType).length);
    }
  }

  #any(bytes: Uint8Array, depth: number): void {
    const reader = new BinaryReader(bytes);
    let url = "";
    let value: Uint8Array = new Uint8Array();
    while (reader.pos < reader.len) {
      this.#budget.spend(MESSAGE_STEPS, depth);
      const [number, wireType] = reader.tag();
      if (number > 2 || wireType !== WireType.LengthDelimited) this.#budget.fail(`a ${ANY} is malformed`);
      if (number === 1) url = reader.string();
      else value = reader.bytes();
    }
    this.#budget.spend(MESSAGE_STEPS, depth);
    this.#budget.spendOnText(bytes.length);
    const type = packedType(url, this.#registry);
    // The library's JSON form would lose a URL with any other host.
    if (type !== undefined && url === `type.googleapis.com/${type.typeName}`) this.measure(type, value, depth + 1);
    else if (bytes.length > 0) this.needsOpaqueAny = true;
  }
}

/** Also converts to the library's JSON values. */
export class JsonMeter {
  /** Whether an `Any` is given as `type_url` and `value`. */
  needsOpaqueAny = false;
  readonly #budget: Budget;
  readonly #registry: Registry;

  constructor(budget: Budget, registry: Registry) {
    this.#budget = budget;
    this.#registry = registry;
  }

  /** `message` is the type of the value or of its elements, if that is a message. */
  convert(json: Json, message: DescMessage | undefined, depth = 0, isMap = false): JsonValue {
    const isFreeForm = /^google\.protobuf\.(Struct|Value|ListValue)$/.test(message?.typeName ?? "");
    this.#budget.spend(VALUE_STEPS, depth);
    if (message !== undefined) spendOnMessage(this.#budget, message, depth);
    if (json instanceof JsonNumber) {
      // The library reads 64-bit integers exactly only from strings.
      return json.isIntegerLiteral && !Number.isSafeInteger(json.value) && !isFreeForm ? json.text : json.value;
    }
    if (Array.isArray(json)) return json.map((item) => this.convert(item, message, depth + 1));
    if (!(json instanceof Map)) return json;
    const object = Object.create(null) as Record<string, JsonValue>;
    const url = json.get("@type");
    const isAny = message?.typeName === ANY && !isMap;
    if (isAny && url === undefined && json.size > 0) this.needsOpaqueAny = true;
    const owner = isAny && typeof url === "string" ? packedType(url, this.#registry) : message;
    if (isAny && owner !== undefined) spendOnMessage(this.#budget, owner, depth);
    for (const [key, value] of json) {
      const field = owner && fieldOf(owner, key, this.#registry);
      const isWrapped = isAny && key === "value" && owner?.typeName.startsWith("google.protobuf.") === true;
      object[key] =
        isMap || isFreeForm || isWrapped
          ? this.convert(value, owner, depth + 1)
          : this.convert(value, field?.message, depth + 1, field?.fieldKind === "map");
    }
    return object;
  }
}
