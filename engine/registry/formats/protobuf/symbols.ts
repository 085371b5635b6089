/** Resolves the names of a file and its imports. */
import { type Budget, excerpt, NAME_MAX } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { type Enum, type Field, type Message, type ProtoFile, qualified, SCALARS, type Scope } from "./syntax_tree.ts";

interface Located {
  readonly fullName: string;
  readonly file: ProtoFile;
}

export type MessageSymbol = Located & { readonly kind: "message"; readonly message: Message };
export type EnumSymbol = Located & { readonly kind: "enum"; readonly enum: Enum };
export type ExtensionSymbol = Located & { readonly kind: "extension"; readonly field: Field };
export type ProtoSymbol = MessageSymbol | EnumSymbol | ExtensionSymbol;

/** Every message, enum and extension of a file, each message before its contents. */
export function symbolsOf(file: ProtoFile): ProtoSymbol[] {
  const symbols: ProtoSymbol[] = [];
  const visit = (scope: Scope, prefix: string): void => {
    const located = (name: string): Located => {
      const fullName = qualified(prefix, name);
      if (fullName.length < NAME_MAX) return { fullName, file };
      throw new SchemaError(`the name ${excerpt(fullName)} exceeds the limit of ${NAME_MAX} characters`);
    };
    for (const message of scope.messages) {
      symbols.push({ kind: "message", message, ...located(message.name) });
      visit(message, symbols.at(-1)!.fullName);
    }
    for (const each of scope.enums) symbols.push({ kind: "enum", enum: each, ...located(each.name) });
    for (const field of scope.extensions) symbols.push({ kind: "extension", field, ...located(field.name) });
  };
  visit(file, file.package);
  return symbols;
}

export function parentName(fullName: string): string {
  return fullName.slice(0, Math.max(fullName.lastIndexOf("."), 0));
}

export class Symbols {
  readonly #byName = new Map<string, ProtoSymbol>();
  readonly #types = new Map<Field, MessageSymbol | EnumSymbol>();
  readonly #extendees = new Map<Field, MessageSymbol>();
  readonly #extensions = new Map<string, ExtensionSymbol>();

  /** Adds a file after its imports. Throws SchemaError if it uses a type that none of them defines. */
  add(file: ProtoFile, budget: Budget): void {
    const symbols = symbolsOf(file);
    for (const symbol of symbols) {
      budget.spendOnText(symbol.fullName.length);
      if (this.#byName.get(symbol.fullName)?.file === file)
        throw new SchemaError(`${symbol.fullName} is defined twice`);
      this.#byName.set(symbol.fullName, symbol);
    }
    for (const symbol of symbols) {
      if (symbol.kind === "message")
        for (const field of symbol.message.fields) this.#link(field, symbol.fullName, budget);
      if (symbol.kind !== "extension") continue;
      const scope = parentName(symbol.fullName);
      const extendee = this.message(symbol.field.extendee!, scope, budget);
      this.#link(symbol.field, scope, budget);
      this.#extendees.set(symbol.field, extendee);
      this.#extensions.set(`${extendee.fullName} ${symbol.field.number}`, symbol);
    }
  }

  /** Undefined for a scalar. */
  typeOf(field: Field): MessageSymbol | EnumSymbol | undefined {
    return this.#types.get(field);
  }

  extendeeOf(field: Field): MessageSymbol | undefined {
    return this.#extendees.get(field);
  }

  extension(extendee: string, number: number): ExtensionSymbol | undefined {
    return this.#extensions.get(`${extendee} ${number}`);
  }

  /** Searches from the innermost scope outwards. */
  find(name: string, scope: string, wanted: "type" | "extension", budget: Budget): ProtoSymbol | undefined {
    const isAbsolute = name.startsWith(".");
    for (let prefix = isAbsolute ? "" : scope; ; prefix = parentName(prefix)) {
      budget.spend(2);
      budget.spendOnText(prefix.length + name.length);
      const symbol = this.#byName.get(qualified(prefix, isAbsolute ? name.slice(1) : name));
      if (symbol !== undefined && (symbol.kind === "extension") === (wanted === "extension")) return symbol;
      if (prefix === "") return undefined;
    }
  }

  message(name: string, scope: string, budget: Budget): MessageSymbol {
    const symbol = this.find(name, scope, "type", budget);
    if (symbol?.kind === "message") return symbol;
    throw new SchemaError(`the message ${name} is not defined; define it, or import it and add a reference`);
  }

  #link(field: Field, scope: string, budget: Budget): void {
    if (SCALARS.has(field.type)) return;
    const symbol = this.find(field.type, scope, "type", budget);
    if (symbol === undefined || symbol.kind === "extension") {
      const advice = "define it, or import it and add a reference";
      throw new SchemaError(`the type ${field.type} of ${qualified(scope, field.name)} is not defined; ${advice}`);
    }
    this.#types.set(field, symbol);
  }
}
