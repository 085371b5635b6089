/** Prints a schema as Java's `Schema.toString` does, with referenced types left as names. */
import { type Json, type JsonObject, type JsonStyle, printJson } from "../json_text.ts";
import { Budget, withinTextLimit } from "../limits.ts";
import type { ParsedAvro } from "./parser.ts";
import { type AvroType, type Field, isNamed, type Name, type NamedType, PRIMITIVES } from "./types.ts";

const KEYWORDS = new Set<string>([...PRIMITIVES, "record", "enum", "array", "map", "union", "fixed"]);

/** A style that sorts keys also sorts aliases. */
export function printAvro({ root, referenced }: ParsedAvro, style: JsonStyle): string {
  return withinTextLimit(new AvroPrinter(referenced, style).type(root, "", 0));
}

/** `depth` counts the enclosing JSON objects and arrays, so that the parser accepts whatever is printed. */
class AvroPrinter {
  readonly #referenced: ParsedAvro["referenced"];
  readonly #style: JsonStyle;
  readonly #printed = new Set<string>();
  readonly #budget = Budget.forSchema();

  constructor(referenced: ParsedAvro["referenced"], style: JsonStyle) {
    this.#referenced = referenced;
    this.#style = style;
  }

  type(type: AvroType, namespace: string, depth: number): string {
    if (isNamed(type)) return this.#named(type, namespace, depth);
    if (type.kind !== "union" && !("element" in type) && type.attributes.size === 0) return `"${type.kind}"`;
    this.#budget.spend(1, ++depth);
    if (type.kind === "union") return `[${type.branches.map((branch) => this.type(branch, namespace, depth)).join()}]`;
    const key = type.kind === "array" ? "items" : "values";
    const element = "element" in type ? `,"${key}":${this.type(type.element, namespace, depth)}` : "";
    return `{"type":"${type.kind}"${element}${this.#attributes(type.attributes, depth)}}`;
  }

  #named(type: NamedType, enclosing: string, depth: number): string {
    const { name } = type;
    if (this.#printed.has(name.full) || this.#referenced.get(name.full) === type) {
      const shadow = `${enclosing}.${name.full}`;
      const isShadowed = name.namespace === "" && (this.#printed.has(shadow) || this.#referenced.has(shadow));
      return this.#json(isShadowed ? `.${name.full}` : relativeName(name, enclosing), depth);
    }
    this.#printed.add(name.full);
    this.#budget.spend(1, ++depth + 1);
    let text = `{"type":"${type.kind === "record" && type.isError ? "error" : type.kind}"`;
    text += this.#member("name", name.simple, depth);
    if (name.namespace !== enclosing) text += this.#member("namespace", name.namespace, depth);
    text += this.#member("doc", type.doc, depth);
    if (type.kind === "record") {
      const fields = Array.from(type.fields.values(), (field) => this.#field(field, name.namespace, depth + 2));
      text += `,"fields":[${fields.join()}]`;
    } else if (type.kind === "enum") {
      text += this.#member("symbols", [...type.symbols], depth) + this.#member("default", type.default, depth);
    } else {
      text += `,"size":${type.size}`;
    }
    const aliases = Array.from(type.aliases.values(), (alias) =>
      alias.namespace === "" && name.namespace !== "" ? `.${alias.full}` : relativeName(alias, name.namespace),
    );
    return `${text}${this.#attributes(type.attributes, depth)}${this.#aliases(aliases, depth)}}`;
  }

  #field(field: Field, namespace: string, depth: number): string {
    this.#budget.spend(1, depth);
    let text = `{"name":${this.#json(field.name, depth)},"type":${this.type(field.type, namespace, depth)}`;
    text += this.#member("doc", field.doc, depth) + this.#member("default", field.default, depth);
    if (field.order !== "ascending") text += `,"order":"${field.order}"`;
    return `${text}${this.#aliases(field.aliases, depth)}${this.#attributes(field.attributes, depth)}}`;
  }

  #aliases(aliases: readonly string[], depth: number): string {
    if (aliases.length === 0) return "";
    return this.#member("aliases", this.#style.sortsKeys ? [...aliases].sort() : [...aliases], depth);
  }

  #attributes(attributes: JsonObject, depth: number): string {
    return attributes.size === 0 ? "" : `,${this.#json(attributes, depth - 1).slice(1, -1)}`;
  }

  #member(key: string, value: Json | undefined, depth: number): string {
    return value === undefined ? "" : `,"${key}":${this.#json(value, depth)}`;
  }

  #json(value: Json, depth: number): string {
    return printJson(value, this.#budget, this.#style, depth);
  }
}

function relativeName(name: Name, namespace: string): string {
  return name.namespace === namespace && !KEYWORDS.has(name.simple) ? name.simple : name.full;
}
