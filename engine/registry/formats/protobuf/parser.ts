/** Parses `.proto` text: proto2, proto3 and edition 2023. Names are resolved later, in `symbols.ts`. */
import { type Budget, excerpt } from "../limits.ts";
import { floatOf, integerOfType, textOf } from "./literals.ts";
import { emptyMessage, ENUM_NUMBER_MAX, FIELD_NUMBER_MAX, isTrue, mapEntryName, word } from "./syntax_tree.ts";
import type { Constant, Element, Entry, Enum, Field, Message, Method, Option, ProtoFile } from "./syntax_tree.ts";
import type { Range, Reserving, Scope, Service } from "./syntax_tree.ts";
import { Tokens } from "./tokens.ts";

const LABELS = ["optional", "required", "repeated"] as const;
const PLAIN_FIELD = { label: undefined, isGroup: false, oneof: undefined, extendee: undefined };
/** Each declaration later becomes a descriptor, which costs more than parsing it. */
const DECLARATION_STEPS = 30;

export function parseProto(text: string, budget: Budget): ProtoFile {
  return new ProtoParser(new Tokens(text, budget), budget).file();
}

class ProtoParser {
  readonly #tokens: Tokens;
  readonly #budget: Budget;
  readonly #file: ProtoFile = {
    syntax: undefined,
    package: "",
    imports: [],
    options: [],
    messages: [],
    enums: [],
    extensions: [],
    services: [],
  };
  #depth = 0;

  constructor(tokens: Tokens, budget: Budget) {
    this.#tokens = tokens;
    this.#budget = budget;
  }

  file(): ProtoFile {
    const tokens = this.#tokens;
    const file = this.#file;
    if (tokens.current === "") tokens.expected("a declaration");
    if (tokens.current === "syntax" || tokens.current === "edition") this.#syntax();
    while (tokens.current !== "") {
      if (tokens.take(";") || this.#optionStatement(file) || this.#declaration(file)) continue;
      if (tokens.take("service")) {
        file.services.push(this.#service());
      } else if (tokens.take("import")) {
        const modifier = (["public", "weak"] as const).find((each) => tokens.take(each));
        file.imports.push({ modifier, path: textOf(tokens.string()) });
        tokens.expect(";");
      } else if (file.package === "" && tokens.take("package")) {
        file.package = tokens.dottedName();
        tokens.expect(";");
      } else {
        tokens.expected("message, enum, service, extend, import, option or one package");
      }
    }
    return file;
  }

  #syntax(): void {
    const keyword = this.#tokens.next();
    this.#tokens.expect("=");
    const value = this.#tokens.string();
    const known = keyword === "syntax" ? (["proto2", "proto3"] as const) : (["2023"] as const);
    this.#file.syntax =
      known.find((each) => each === value) ??
      this.#tokens.fail(`the ${keyword} must be ${known.join(" or ")}, not "${excerpt(value)}"`);
    this.#tokens.expect(";");
  }

  #block(statement: () => void): void {
    this.#tokens.expect("{");
    this.#depth++;
    while (!this.#tokens.take("}")) {
      this.#budget.spend(DECLARATION_STEPS, this.#depth);
      if (!this.#tokens.take(";")) statement();
    }
    this.#budget.spend(DECLARATION_STEPS, this.#depth--);
  }

  #declaration(scope: Scope): boolean {
    const tokens = this.#tokens;
    if (tokens.take("message")) {
      scope.messages.push(this.#message(tokens.identifier()));
    } else if (tokens.take("enum")) {
      scope.enums.push(this.#enum());
    } else if (tokens.take("extend")) {
      const extendee = tokens.typeName();
      this.#block(() => scope.extensions.push({ ...this.#field(undefined, undefined), extendee }));
    } else {
      return false;
    }
    return true;
  }

  #message(name: string): Message {
    const tokens = this.#tokens;
    const message = emptyMessage(name);
    this.#block(() => {
      if (this.#optionStatement(message)) {
        const { path, value } = message.options.at(-1)!;
        if (path.join() !== "map_entry") return;
        message.isMapEntry = isTrue(value);
        message.options.pop();
      } else if (tokens.take("oneof")) {
        const oneof: Element = { name: tokens.identifier(), options: [] };
        message.oneofs.push(oneof);
        this.#block(() => this.#optionStatement(oneof) || message.fields.push(this.#field(message, oneof)));
        if (message.fields.at(-1)?.oneof !== oneof) message.oneofs.pop(); // Confluent's registry stores empty ones
      } else if (tokens.take("extensions")) {
        this.#ranges(message.extensionRanges, FIELD_NUMBER_MAX);
        this.#bracketedOptions();
        tokens.expect(";");
      } else if (!this.#declaration(message) && !this.#reserved(message, FIELD_NUMBER_MAX)) {
        message.fields.push(this.#field(message, undefined));
      }
    });
    return message;
  }

  /** `parent` is undefined for an extension. */
  #field(parent: Message | undefined, oneof: Element | undefined): Field {
    const tokens = this.#tokens;
    const { syntax } = this.#file;
    const label = LABELS.find((each) => tokens.take(each));
    if (label !== undefined && oneof !== undefined) tokens.fail(`a field of a oneof cannot be ${label}`);
    if ((label === "required" && syntax === "proto3") || (syntax === "2023" && label && label !== "repeated")) {
      tokens.fail(`a field cannot be ${label} in ${syntax === "proto3" ? syntax : "an edition"}`);
    }
    if (tokens.current === "map" && tokens.peek() === "<") {
      const isAllowed = parent !== undefined && label === undefined && oneof === undefined;
      return isAllowed
        ? this.#mapField(parent)
        : tokens.fail("a map cannot have a label, or be in a oneof or an extension");
    }
    const type = tokens.typeName();
    const rest = this.#nameAndNumber();
    if (type !== "group" || tokens.current !== "{") {
      tokens.expect(";");
      return { ...PLAIN_FIELD, ...rest, label, type, oneof };
    }
    if (parent === undefined || (syntax ?? "proto2") !== "proto2" || !/^[A-Z]/.test(rest.name)) {
      return tokens.fail("a group must be in a proto2 message, and its name must start with a capital letter");
    }
    parent.messages.push(this.#message(rest.name));
    return { ...PLAIN_FIELD, ...rest, name: rest.name.toLowerCase(), label, type: rest.name, oneof, isGroup: true };
  }

  #mapField(parent: Message): Field {
    const tokens = this.#tokens;
    this.#budget.spend(3 * DECLARATION_STEPS);
    tokens.next();
    tokens.expect("<");
    const key = tokens.typeName();
    tokens.expect(",");
    const value = tokens.typeName();
    tokens.expect(">");
    const rest = this.#nameAndNumber();
    tokens.expect(";");
    const entry = emptyMessage(mapEntryName(rest.name));
    entry.isMapEntry = entry.isImplied = true;
    entry.fields.push({ ...PLAIN_FIELD, name: "key", number: 1, type: key, options: [] });
    entry.fields.push({ ...PLAIN_FIELD, name: "value", number: 2, type: value, options: [] });
    parent.messages.push(entry);
    return { ...PLAIN_FIELD, ...rest, label: "repeated", type: entry.name };
  }

  #nameAndNumber(): Element & { number: number } {
    const name = this.#tokens.identifier();
    this.#tokens.expect("=");
    return { name, number: this.#integer(), options: this.#bracketedOptions() };
  }

  #integer(): number {
    const value = integerOfType((this.#tokens.take("-") ? "-" : "") + this.#tokens.current, "int32");
    if (value === null) this.#tokens.expected("a 32-bit integer");
    this.#tokens.next();
    return Number(value);
  }

  #ranges(ranges: Range[], max: number): void {
    const tokens = this.#tokens;
    do {
      const first = this.#integer();
      const last = !tokens.take("to") ? first : tokens.take("max") ? max : this.#integer();
      if (last < first || last > max) tokens.fail(`${first} to ${last} is not a valid range`);
      this.#budget.spend(DECLARATION_STEPS);
      ranges.push([first, last]);
    } while (tokens.take(","));
  }

  #reserved(owner: Reserving, max: number): boolean {
    const tokens = this.#tokens;
    if (!tokens.take("reserved")) return false;
    if (tokens.isString || tokens.isIdentifier) {
      do owner.reservedNames.push(this.#file.syntax === "2023" ? tokens.identifier() : textOf(tokens.string()));
      while (tokens.take(","));
    } else {
      this.#ranges(owner.reservedRanges, max);
    }
    tokens.expect(";");
    return true;
  }

  #enum(): Enum {
    const name = this.#tokens.identifier();
    const result: Enum = { name, options: [], values: [], reservedRanges: [], reservedNames: [] };
    this.#block(() => {
      const isValue = this.#tokens.peek() === "=";
      if (!isValue && (this.#optionStatement(result) || this.#reserved(result, ENUM_NUMBER_MAX))) return;
      result.values.push(this.#nameAndNumber());
      this.#tokens.expect(";");
    });
    return result;
  }

  #service(): Service {
    const tokens = this.#tokens;
    const service: Service = { name: tokens.identifier(), options: [], methods: [] };
    const argument = (): Method["input"] => {
      tokens.expect("(");
      const result = { isStream: tokens.take("stream"), type: tokens.typeName() };
      tokens.expect(")");
      return result;
    };
    this.#block(() => {
      if (this.#optionStatement(service)) return;
      tokens.expect("rpc");
      const name = tokens.identifier();
      const input = argument();
      tokens.expect("returns");
      const method: Method = { name, input, output: argument(), options: [] };
      if (!tokens.take(";")) this.#block(() => this.#optionStatement(method) || tokens.expected("an option"));
      service.methods.push(method);
    });
    return service;
  }

  #optionStatement(owner: Pick<Element, "options">): boolean {
    if (!this.#tokens.take("option")) return false;
    owner.options.push(this.#option());
    this.#tokens.expect(";");
    return true;
  }

  #bracketedOptions(): Option[] {
    const options: Option[] = [];
    if (!this.#tokens.take("[")) return options;
    do options.push(this.#option());
    while (this.#tokens.take(","));
    this.#tokens.expect("]");
    return options;
  }

  #option(): Option {
    const tokens = this.#tokens;
    const path: string[] = [];
    do {
      this.#budget.spend(DECLARATION_STEPS, this.#depth + path.length + 1);
      const isExtension = tokens.take("(");
      path.push(isExtension ? `(${tokens.typeName()})` : tokens.identifier());
      if (isExtension) tokens.expect(")");
    } while (tokens.take("."));
    tokens.expect("=");
    return { path, value: this.#constant(this.#depth + path.length) };
  }

  #constant(depth: number): Constant {
    const tokens = this.#tokens;
    this.#budget.spend(8, depth);
    if (tokens.isString) return { kind: "string", bytes: tokens.string() };
    if (tokens.take("[")) {
      const items: Constant[] = [];
      while (!tokens.take("]")) {
        items.push(this.#constant(depth + 1));
        if (tokens.current !== "]") tokens.expect(",");
      }
      return { kind: "list", items };
    }
    const closing = tokens.take("{") ? "}" : tokens.take("<") ? ">" : undefined;
    if (closing !== undefined) {
      const entries: Entry[] = [];
      while (!tokens.take(closing)) entries.push(this.#entry(depth + 1));
      return { kind: "message", entries };
    }
    const sign = tokens.current === "-" || tokens.current === "+" ? tokens.next() : "";
    if (tokens.isIdentifier) return word(sign + tokens.dottedName());
    return tokens.current === "" || floatOf(tokens.current) === null
      ? tokens.expected("a value")
      : word(sign + tokens.next());
  }

  #entry(depth: number): Entry {
    const tokens = this.#tokens;
    const isExtension = tokens.take("[");
    let name = tokens.dottedName(); // Confluent's normalization drops the brackets of extensions
    if (isExtension) {
      name = `[${name}${tokens.take("/") ? `/${tokens.dottedName()}` : ""}]`;
      tokens.expect("]");
    }
    tokens.take(":");
    const value = this.#constant(depth);
    if (!tokens.take(",")) tokens.take(";");
    return [name, value];
  }
}
