/** Converts options between their text and the bytes of a descriptor's options message, custom options included. */
import { BinaryReader, BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import type { Budget } from "../limits.ts";
import { floatOf, floatWord, integerOfType } from "./literals.ts";
import type { MessageSymbol, Symbols } from "./symbols.ts";
import { type Constant, type Entry, type Field, type Option, word } from "./syntax_tree.ts";

/** The owner of options, as in `google.protobuf.FieldOptions`. */
export type OptionsKind = "File" | "Message" | "Field" | "Oneof" | "Enum" | "EnumValue" | "Service" | "Method";
type IntegerType = `${"int" | "uint" | "sint" | "fixed" | "sfixed"}${32 | 64}`;

export class OptionCodec {
  readonly #symbols: Symbols;
  /** Holds `descriptor.proto`, which a file need not import to use the built-in options. */
  readonly #builtIn: () => Symbols;
  readonly #budget: Budget;

  constructor(symbols: Symbols, builtIn: () => Symbols, budget: Budget) {
    this.#symbols = symbols;
    this.#builtIn = builtIn;
    this.#budget = budget;
  }

  /** Confluent's registry accepts options that nothing defines, so these are returned instead of refused. */
  encode(kind: OptionsKind, options: readonly Option[], scope: string): { bytes: Uint8Array; unknown: Option[] } {
    const writer = new BinaryWriter();
    const unknown: Option[] = [];
    for (const option of options) {
      const [name, ...inner] = option.path.map((part) => part.replace("(", "[").replace(")", "]"));
      const value = inner.reduceRight<Constant>(
        (item, key) => ({ kind: "message", entries: [[key, item]] }),
        option.value,
      );
      const bytes = this.#encodeEntries(this.#optionsMessage(kind), [[name!, value]], scope);
      if (bytes === null) unknown.push(option);
      else writer.raw(bytes);
    }
    return { bytes: writer.finish(), unknown };
  }

  /** Drops the options that nothing defines. Throws a plain Error for malformed bytes. */
  decode(kind: OptionsKind, bytes: Uint8Array): Option[] {
    return this.#decodeEntries(this.#optionsMessage(kind), bytes, 0).map(([name, value]) => ({
      path: [name.replace("[", "(").replace("]", ")")],
      value,
    }));
  }

  #optionsMessage(kind: OptionsKind): MessageSymbol {
    return this.#builtIn().message(`google.protobuf.${kind}Options`, "", this.#budget);
  }

  #typeOf(field: Field): ReturnType<Symbols["typeOf"]> {
    const type = this.#symbols.typeOf(field) ?? this.#builtIn().typeOf(field);
    if (type?.kind === "enum") this.#budget.spend(type.enum.values.length / 8);
    return type;
  }

  #encodeEntries(owner: MessageSymbol, entries: readonly Entry[], scope: string): Uint8Array | null {
    const writer = new BinaryWriter();
    for (const [name, value] of entries) {
      this.#budget.spend(10 + owner.message.fields.length / 8);
      let field = owner.message.fields.find((each) => each.name === name);
      if (name.startsWith("[")) {
        const symbol = this.#symbols.find(name.slice(1, -1), scope, "extension", this.#budget);
        const extension = symbol?.kind === "extension" ? symbol.field : undefined;
        if (extension && this.#symbols.extendeeOf(extension)?.fullName === owner.fullName) field = extension;
      }
      if (field === undefined || field.isGroup || field.name === "uninterpreted_option") return null;
      for (const item of value.kind === "list" ? value.items : [value]) {
        if (!this.#write(writer, field, item, scope)) return null;
      }
    }
    const bytes = writer.finish();
    this.#budget.spendOnText(bytes.length / 8);
    return bytes;
  }

  #write(writer: BinaryWriter, field: Field, value: Constant, scope: string): boolean {
    const type = this.#typeOf(field);
    writer.tag(field.number, wireTypeOf(type?.kind ?? field.type));
    if (type?.kind === "message") {
      const bytes = value.kind === "message" ? this.#encodeEntries(type, value.entries, scope) : null;
      if (bytes !== null) writer.bytes(bytes);
      return bytes !== null;
    }
    if (field.type === "string" || field.type === "bytes") {
      if (value.kind === "string") writer.bytes(Buffer.from(value.bytes, "latin1"));
      return value.kind === "string";
    }
    if (value.kind !== "word") return false;
    if (field.type === "bool") {
      writer.bool(value.text === "true");
      return value.text === "true" || value.text === "false";
    }
    if (field.type === "float" || field.type === "double") {
      const number = floatOf(value.text);
      if (number !== null) writer[field.type](field.type === "float" ? Math.fround(number) : number);
      return number !== null;
    }
    const integerType = type === undefined ? (field.type as IntegerType) : "int32";
    const named = type?.enum.values.find(({ name }) => name === value.text);
    const integer = named?.number ?? integerOfType(value.text, integerType);
    if (integer !== null) writer[integerType]((integerType.endsWith("64") ? integer : Number(integer)) as number);
    return integer !== null;
  }

  /** Sorted by name. The parts of a singular message are merged, as Protobuf specifies. */
  #decodeEntries(owner: MessageSymbol, bytes: Uint8Array, depth: number): Entry[] {
    const found = new Map<string, { field: Field; values: (Constant | Uint8Array)[] }>();
    const reader = new BinaryReader(bytes);
    while (reader.pos < reader.len) {
      this.#budget.spend(10 + owner.message.fields.length / 8, depth);
      const [number, wireType] = reader.tag();
      const extension = this.#symbols.extension(owner.fullName, number);
      const field = extension?.field ?? owner.message.fields.find((each) => each.number === number);
      if (field === undefined || field.isGroup) {
        reader.skip(wireType, number);
        continue;
      }
      const name = extension === undefined ? field.name : `[${extension.fullName}]`;
      if (!found.has(name)) found.set(name, { field, values: [] });
      const { values } = found.get(name)!;
      if (wireType === wireTypeOf(this.#typeOf(field)?.kind ?? field.type)) {
        values.push(this.#read(reader, field));
      } else {
        const packed = new BinaryReader(reader.bytes());
        while (packed.pos < packed.len) values.push(this.#read(packed, field));
      }
    }
    return [...found.keys()].sort().flatMap((name) => {
      const { field, values } = found.get(name)!;
      const type = this.#typeOf(field);
      if (field.label !== "repeated") {
        const last = type?.kind === "message" ? [Buffer.concat(values as Uint8Array[])] : values.slice(-1);
        values.splice(0, values.length, ...last);
      }
      return values.map((value): Entry => {
        if ("kind" in value) return [name, value];
        this.#budget.spendOnText(value.length / 8);
        return [name, { kind: "message", entries: this.#decodeEntries(type as MessageSymbol, value, depth + 1) }];
      });
    });
  }

  /** A message stays bytes. */
  #read(reader: BinaryReader, field: Field): Constant | Uint8Array {
    this.#budget.spend(4);
    const type = this.#typeOf(field);
    if (type?.kind === "message") return reader.bytes();
    if (type !== undefined) {
      const number = reader.int32();
      return word(type.enum.values.find((value) => value.number === number)?.name ?? String(number));
    }
    if (field.type === "string" || field.type === "bytes") {
      return { kind: "string", bytes: Buffer.from(reader.bytes()).toString("latin1") };
    }
    if (field.type === "float" || field.type === "double") return word(floatWord(reader[field.type]()));
    return word(String(reader[field.type as IntegerType | "bool"]()));
  }
}

/** Takes a scalar's name, "enum" or "message". */
export function wireTypeOf(type: string): WireType {
  if (type === "string" || type === "bytes" || type === "message") return WireType.LengthDelimited;
  if (type === "double" || type.endsWith("fixed64")) return WireType.Bit64;
  return type === "float" || type.endsWith("fixed32") ? WireType.Bit32 : WireType.Varint;
}
