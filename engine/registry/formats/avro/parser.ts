/** Parses what Apache Avro 1.12 accepts. */
import { describe, type Json, JsonNumber, type JsonObject, parseJson } from "../json_text.ts";
import { parseDecimal } from "../decimal.ts";
import { Budget, excerpt, NAME_MAX } from "../limits.ts";
import { inReference, referencesInOrder } from "../references.ts";
import { SchemaError, type SchemaSource } from "../schema.ts";
import { isValidDefault } from "./defaults.ts";
import { isNamed, PRIMITIVES, typeName } from "./types.ts";
import type {
  AvroType,
  EnumType,
  Field,
  FixedType,
  Name,
  NamedType,
  PrimitiveType,
  RecordType,
  UnionType,
} from "./types.ts";

export interface ParsedAvro {
  readonly root: AvroType;
  /** The types that references define, by full name. */
  readonly referenced: ReadonlyMap<string, NamedType>;
}

const NO_ATTRIBUTES: JsonObject = new Map();
const NO_ALIASES: ReadonlyMap<string, Name> = new Map();
const PLAIN = new Map<string, PrimitiveType>(PRIMITIVES.map((kind) => [kind, { kind, attributes: NO_ATTRIBUTES }]));
const TYPE_KEYS = new Set("doc fields items name namespace size symbols values type aliases".split(" "));
const ENUM_KEYS = new Set([...TYPE_KEYS, "default"]);
const FIELD_KEYS = new Set(["default", "doc", "name", "order", "type", "aliases"]);
const ORDERS = ["ascending", "descending", "ignore"];
const IDENTIFIER = /^[\p{L}_][\p{L}\p{Nd}_]*$/u;

export function parseAvro(source: SchemaSource): ParsedAvro {
  const budget = Budget.forSchema();
  const referenced = new Map<string, NamedType>();
  for (const { name, source: each } of referencesInOrder(source)) {
    const parser = new AvroParser(referenced, budget, false);
    inReference(name, () => parser.parse(each.text));
    for (const [full, type] of parser.defined) referenced.set(full, type);
  }
  return { root: new AvroParser(referenced, budget, source.isStored !== true).parse(source.text), referenced };
}

class AvroParser {
  readonly defined = new Map<string, NamedType>();
  readonly #referenced: ReadonlyMap<string, NamedType>;
  readonly #budget: Budget;
  readonly #isStrict: boolean;
  /** Names that are used before their definition, which then fills in the empty object. */
  readonly #pending = new Map<string, NamedType>();
  readonly #unions: UnionType[] = [];

  constructor(referenced: ReadonlyMap<string, NamedType>, budget: Budget, isStrict: boolean) {
    this.#referenced = referenced;
    this.#budget = budget;
    this.#isStrict = isStrict;
  }

  parse(text: string): AvroType {
    const root = this.#type(parseJson(text, this.#budget, { allowsComments: true }), "", "the schema");
    for (const name of this.#pending.keys()) fail(`the type ${name} is not defined; define it or add a reference`);
    for (const union of this.#unions) checkUnion(union);
    if (this.#isStrict) for (const type of this.defined.values()) if (type.kind === "record") this.#checkDefaults(type);
    return root;
  }

  #checkDefaults(record: RecordType): void {
    for (const field of record.fields.values()) {
      if (field.default === undefined || isValidDefault(field.type, field.default, this.#budget)) continue;
      const where = `field ${record.name.full}.${excerpt(field.name)}`;
      fail(`invalid default for ${where}: ${describe(field.default)} is not of its type, ${typeName(field.type)}`);
    }
  }

  #type(json: Json | undefined, namespace: string, where: string): AvroType {
    this.#budget.spend(1);
    if (typeof json === "string") return this.#lookUp(json, namespace);
    if (Array.isArray(json)) {
      const union: UnionType = { kind: "union", branches: json.map((branch) => this.#type(branch, namespace, where)) };
      this.#unions.push(union);
      return union;
    }
    if (!(json instanceof Map)) fail(`${where} needs a type name, an object or a union, but has ${describe(json)}`);
    const kind = requiredText(json, "type", where);
    switch (kind) {
      case "record":
      case "error":
        return this.#record(json, namespace, kind === "error");
      case "enum":
        return this.#enum(json, namespace);
      case "fixed":
        return this.#fixed(json, namespace);
      case "array":
      case "map": {
        const key = kind === "array" ? "items" : "values";
        if (!json.has(key)) fail(`the ${kind} in ${where} has no "${key}"`);
        return {
          kind,
          element: this.#type(json.get(key), namespace, where),
          attributes: attributesOf(json, TYPE_KEYS),
        };
      }
    }
    const primitive = PLAIN.get(kind);
    if (primitive === undefined) return this.#lookUp(kind, namespace);
    return { kind: primitive.kind, attributes: attributesOf(json, TYPE_KEYS) };
  }

  #lookUp(text: string, namespace: string): AvroType {
    const primitive = PLAIN.get(text);
    if (primitive !== undefined) return primitive;
    const { full } = this.#name(text, namespace);
    const known = this.#known(full) ?? this.#known(text) ?? this.#pending.get(full);
    if (known !== undefined) return known;
    const placeholder = {} as NamedType;
    this.#pending.set(full, placeholder);
    return placeholder;
  }

  #known(full: string): NamedType | undefined {
    return this.defined.get(full) ?? this.#referenced.get(full);
  }

  #define<Type extends NamedType>(type: Type): Type {
    const { full } = type.name;
    const earlier = this.#isStrict ? this.#known(full) : this.defined.get(full);
    if (earlier !== undefined) {
      if (!isRepetition(earlier, type)) fail(`the type ${full} is defined twice; use its name the second time`);
      return earlier as Type;
    }
    const placeholder = this.#pending.get(full);
    const defined = placeholder === undefined ? type : Object.assign(placeholder, type);
    this.#pending.delete(full);
    this.defined.set(full, defined);
    return defined;
  }

  #name(text: string, enclosing: string): Name {
    const dot = text.lastIndexOf(".");
    const namespace = dot < 0 ? enclosing : text.slice(0, dot);
    const simple = text.slice(dot + 1);
    const full = namespace === "" ? simple : `${namespace}.${simple}`;
    if (full.length > NAME_MAX) fail(`the name ${excerpt(full)} exceeds the limit of ${NAME_MAX} characters`);
    this.#budget.spendOnText(full.length);
    return { simple, namespace, full };
  }

  #named(json: JsonObject, enclosing: string, keys: ReadonlySet<string>): Omit<FixedType, "kind" | "size"> {
    const text = requiredText(json, "name", `a type of kind ${describe(json.get("type"))}`);
    const name = this.#name(text, optionalText(json, "namespace") ?? enclosing);
    if (PLAIN.has(name.full)) fail(`a type cannot have the name of the primitive type ${name.full}`);
    const names = aliasesOf(json, name.full).map((alias) => this.#name(alias, name.namespace));
    for (const { full } of [name, ...names]) {
      for (const part of full.split(".")) this.#checkIdentifier(part, `the name ${full}`);
    }
    const aliases = names.length === 0 ? NO_ALIASES : new Map(names.map((alias) => [alias.full, alias]));
    return { name, aliases, doc: optionalText(json, "doc"), attributes: attributesOf(json, keys) };
  }

  #checkIdentifier(text: string, where: string): void {
    if (!this.#isStrict || IDENTIFIER.test(text)) return;
    fail(`${describe(text)} in ${where} must start with a letter or _, and contain only letters, digits and _`);
  }

  #record(json: JsonObject, namespace: string, isError: boolean): RecordType {
    const named = this.#named(json, namespace, TYPE_KEYS);
    const record = this.#define<RecordType>({ kind: "record", isError, fields: new Map(), ...named });
    const fields = json.get("fields");
    if (!Array.isArray(fields)) fail(`the record ${record.name.full} needs an array "fields"`);
    for (const each of fields) {
      const field = this.#field(each, record.name);
      if (record.fields.has(field.name)) fail(`the record ${record.name.full} has two fields ${describe(field.name)}`);
      record.fields.set(field.name, field);
    }
    return record;
  }

  #field(json: Json, record: Name): Field {
    if (!(json instanceof Map)) fail(`a field of ${record.full} must be an object, but is ${describe(json)}`);
    const name = requiredText(json, "name", `a field of ${record.full}`);
    const where = `field ${record.full}.${excerpt(name)}`;
    this.#checkIdentifier(name, where);
    const type = this.#type(json.get("type"), record.namespace, where);
    const order = json.has("order") ? requiredText(json, "order", where).toLowerCase() : "ascending";
    if (!ORDERS.includes(order)) fail(`the order of ${where} must be one of ${ORDERS.join(", ")}`);
    return {
      name,
      type,
      order,
      doc: optionalText(json, "doc"),
      default: defaultOf(json, type),
      aliases: aliasesOf(json, where),
      attributes: attributesOf(json, FIELD_KEYS),
    };
  }

  #enum(json: JsonObject, namespace: string): EnumType {
    const named = this.#named(json, namespace, ENUM_KEYS);
    const where = `the enum ${named.name.full}`;
    const symbols = json.get("symbols");
    if (!isTextArray(symbols)) fail(`${where} needs an array of strings "symbols"`);
    const indexOf = new Map<string, number>();
    for (const symbol of symbols) {
      this.#checkIdentifier(symbol, where);
      if (indexOf.has(symbol)) fail(`${where} has the symbol ${describe(symbol)} twice`);
      indexOf.set(symbol, indexOf.size);
    }
    const fallback = optionalText(json, "default");
    if (fallback !== undefined && !indexOf.has(fallback)) fail(`the default of ${where} is not one of its symbols`);
    return this.#define<EnumType>({ kind: "enum", symbols, indexOf, default: fallback, ...named });
  }

  #fixed(json: JsonObject, namespace: string): FixedType {
    const named = this.#named(json, namespace, TYPE_KEYS);
    const size = json.get("size");
    if (!(size instanceof JsonNumber) || !size.isIntegerLiteral || size.value < 0 || size.value >= 2 ** 31 - 8) {
      fail(`the fixed ${named.name.full} needs a "size" in bytes, but has ${describe(size)}`);
    }
    return this.#define<FixedType>({ kind: "fixed", size: size.value, ...named });
  }
}

function fail(message: string): never {
  throw new SchemaError(message);
}

/** Avro lets an enum or a fixed be defined again in the same way. */
function isRepetition(first: NamedType, second: NamedType): boolean {
  if (first.kind === "fixed" && second.kind === "fixed") return first.size === second.size;
  if (first.kind !== "enum" || second.kind !== "enum" || first.symbols.length !== second.symbols.length) return false;
  return first.symbols.every((symbol, index) => symbol === second.symbols[index]);
}

function checkUnion({ branches }: UnionType): void {
  const seen = new Set<string>();
  for (const branch of branches) {
    if (branch.kind === "union") fail("a union cannot directly contain another union");
    const name = typeName(branch);
    if (seen.has(name)) fail(`a union contains ${isNamed(branch) ? name : `the type ${name}`} twice`);
    seen.add(name);
  }
}

/** Avro converts a quoted default of a floating-point field to a number. */
function defaultOf(field: JsonObject, type: AvroType): Json | undefined {
  const value = field.get("default");
  const isQuoted = typeof value === "string" && (type.kind === "float" || type.kind === "double");
  if (!isQuoted || parseDecimal(value) === null || !Number.isFinite(Number(value))) return value;
  return new JsonNumber(Number(value).toExponential());
}

function requiredText(json: JsonObject, key: string, where: string): string {
  return optionalText(json, key) ?? fail(`${where} needs a string "${key}", but has ${describe(json.get(key))}`);
}

function optionalText(json: JsonObject, key: string): string | undefined {
  const value = json.get(key);
  return typeof value === "string" ? value : undefined;
}

function isTextArray(json: Json | undefined): json is string[] {
  return Array.isArray(json) && json.every((item) => typeof item === "string");
}

function aliasesOf(json: JsonObject, where: string): string[] {
  const aliases = json.get("aliases");
  if (aliases === undefined) return [];
  return isTextArray(aliases) ? [...new Set(aliases)] : fail(`the aliases of ${where} must be an array of strings`);
}

function attributesOf(json: JsonObject, reserved: ReadonlySet<string>): JsonObject {
  let attributes: JsonObject | undefined;
  for (const key of json.keys()) if (!reserved.has(key)) (attributes ??= new Map()).set(key, json.get(key)!);
  return attributes ?? NO_ATTRIBUTES;
}
