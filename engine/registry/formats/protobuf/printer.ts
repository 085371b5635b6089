/** Prints a file in the layout of Confluent's registry, without comments. */
import { type Budget, withinTextLimit } from "../limits.ts";
import { defaultOf } from "./field_defaults.ts";
import { byteString, quoted } from "./literals.ts";
import type { OptionCodec, OptionsKind } from "./options.ts";
import type { Symbols } from "./symbols.ts";
import { defaultJsonName, ENUM_NUMBER_MAX, FIELD_NUMBER_MAX, qualified } from "./syntax_tree.ts";
import type { Constant, Element, Enum, Field, Message, Method, Option, ProtoFile } from "./syntax_tree.ts";
import type { Range, Reserving, Scope, Service } from "./syntax_tree.ts";
import { flattenedOption } from "./unknown_options.ts";

export interface ProtoStyle {
  /** With a codec, the text is normalized: names are absolute, and everything is sorted whose order means nothing. */
  readonly normalizer?: OptionCodec | undefined;
  /** "collapsed" prints a spelled-out entry message as `map<>`. "unplaced" is only for comparisons. */
  readonly maps: "as written" | "collapsed" | "unplaced";
  readonly dropsCustomOptions?: boolean;
  /** Also moves an enum's first value, which is its default. */
  readonly sortsEnums?: boolean;
}

export function printProto(
  file: ProtoFile,
  symbols: Symbols,
  budget: Budget,
  style: ProtoStyle = { maps: "as written" },
): string {
  return withinTextLimit(`${new ProtoPrinter(file, symbols, budget, style).file().join("\n")}\n`);
}

type Lines = readonly string[];

class ProtoPrinter {
  readonly #file: ProtoFile;
  readonly #symbols: Symbols;
  readonly #budget: Budget;
  readonly #normalizer: OptionCodec | undefined;
  readonly #style: ProtoStyle;

  constructor(file: ProtoFile, symbols: Symbols, budget: Budget, style: ProtoStyle) {
    this.#style = style;
    this.#file = file;
    this.#symbols = symbols;
    this.#budget = budget;
    this.#normalizer = style.normalizer;
  }

  file(): Lines {
    const file = this.#file;
    const header: string[] = [];
    const syntax = file.syntax ?? "proto2";
    header.push(`${syntax === "2023" ? "edition" : "syntax"} = "${syntax}";`);
    if (file.package !== "") header.push(`package ${file.package};`);
    const imports = file.imports.map(
      ({ modifier, path }) => `import ${modifier === undefined ? "" : `${modifier} `}${quoted(byteString(path))};`,
    );
    return paragraphs(
      header,
      this.#sorted([...new Set(imports)], (line) => line),
      this.#optionStatements("File", file, file.package),
      this.#types(file.messages, file.enums, file.package),
      this.#extensions(file, file.package),
      this.#sorted(file.services, byName).flatMap((service) => this.#service(service)),
    );
  }

  /** Messages are never sorted: data refers to them by position. */
  #types(messages: readonly Message[], enums: readonly Enum[], scope: string): Lines {
    return [
      ...messages.flatMap((message) => this.#block(`message ${message.name}`, this.#messageBody(message, scope))),
      ...this.#sorted(enums, byName).flatMap((each) => this.#enum(each, scope)),
    ];
  }

  #messageBody(message: Message, outer: string): Lines {
    const scope = qualified(outer, message.name);
    const implied = new Set(message.fields.map((field) => this.#impliedMessage(field)));
    let printed = 0;
    // A map or a group takes a position among the nested messages, so those before it must be printed before it.
    const messagesBefore = (fields: readonly Field[]): Lines => {
      if (this.#style.maps === "unplaced") return [];
      const before: Message[] = [];
      for (
        let count = fields.filter((field) => this.#impliedMessage(field)).length;
        count > 0 && printed < message.messages.length;
        printed++
      ) {
        if (implied.has(message.messages[printed])) count--;
        else before.push(message.messages[printed]!);
      }
      return this.#types(before, [], scope);
    };
    const members = new Map<Element | undefined, Field[]>();
    for (const field of this.#sorted(message.fields, byNumber)) {
      if (!members.has(field.oneof)) members.set(field.oneof, []);
      members.get(field.oneof)!.push(field);
    }
    const fields = (members.get(undefined) ?? []).flatMap((field) => [
      ...messagesBefore([field]),
      ...this.#field(field, scope),
    ]);
    const oneofs = [...members].flatMap(([oneof, own]) => {
      if (oneof === undefined) return [];
      const body = paragraphs(
        this.#optionStatements("Oneof", oneof, scope),
        own.flatMap((field) => this.#field(field, scope)),
      );
      return [...messagesBefore(own), ...this.#block(`oneof ${oneof.name}`, body)];
    });
    return paragraphs(
      this.#reserved(message, FIELD_NUMBER_MAX),
      [
        ...(message.isMapEntry ? ["option map_entry = true;"] : []),
        ...this.#optionStatements("Message", message, scope),
      ],
      fields,
      oneofs,
      this.#ranges("extensions", message.extensionRanges, FIELD_NUMBER_MAX),
      this.#extensions(message, scope),
      this.#types(
        message.messages.slice(printed).filter((each) => !implied.has(each)),
        message.enums,
        scope,
      ),
    );
  }

  /** The nested message that a map or a group declares. */
  #impliedMessage(field: Field): Message | undefined {
    const type = this.#symbols.typeOf(field);
    if (type?.kind !== "message") return undefined;
    const isMap = this.#style.maps === "as written" ? type.message.isImplied : type.message.isMapEntry;
    return field.isGroup || isMap ? type.message : undefined;
  }

  #field(field: Field, scope: string): Lines {
    const implied = this.#impliedMessage(field);
    const rest = `= ${field.number}${bracketed(this.#fieldOptions(field, scope))}`;
    if (implied?.isMapEntry && !field.isGroup) {
      return [`map<${implied.fields.map((each) => this.#typeName(each)).join(", ")}> ${field.name} ${rest};`];
    }
    const needsLabel = (this.#file.syntax ?? "proto2") === "proto2" && field.oneof === undefined;
    const label = field.label ?? (needsLabel ? "optional" : undefined);
    const prefix = label === undefined ? "" : `${label} `;
    if (implied === undefined) return [`${prefix}${this.#typeName(field)} ${field.name} ${rest};`];
    return this.#block(`${prefix}group ${implied.name} ${rest}`, this.#messageBody(implied, scope));
  }

  #typeName(field: Field): string {
    const type = this.#normalizer && this.#symbols.typeOf(field);
    return type === undefined ? field.type : `.${type.fullName}`;
  }

  #messageName(name: string, scope: string): string {
    return this.#normalizer === undefined ? name : `.${this.#symbols.message(name, scope, this.#budget).fullName}`;
  }

  #fieldOptions(field: Field, scope: string): Lines {
    if (this.#normalizer === undefined) return this.#options("Field", field.options, scope);
    const options = field.options.flatMap(({ path, value }): Option[] => {
      if (path.join() === "default") return [{ path, value: defaultOf(field, this.#symbols, this.#budget) ?? value }];
      const isImplied =
        path.join() === "json_name" && value.kind === "string" && value.bytes === defaultJsonName(field.name);
      return isImplied ? [] : [{ path, value }];
    });
    return this.#options("Field", options, scope);
  }

  #extensions({ extensions }: Scope, scope: string): Lines {
    const groups = new Map<string, string[]>();
    for (const field of this.#sorted(extensions, byNumber)) {
      const extendee = this.#messageName(field.extendee!, scope);
      if (!groups.has(extendee)) groups.set(extendee, []);
      groups.get(extendee)!.push(...this.#field(field, scope));
    }
    return this.#sorted([...groups], ([name]) => name).flatMap(([name, lines]) => this.#block(`extend ${name}`, lines));
  }

  /** The first value stays first, because it is the default. */
  #enum(type: Enum, scope: string): Lines {
    const ordered = this.#style.sortsEnums
      ? this.#sorted(this.#sorted(type.values, byName), byNumber)
      : [...type.values.slice(0, 1), ...this.#sorted(type.values.slice(1), byNumber)];
    const values = ordered.map(
      ({ name, number, options }) => `${name} = ${number}${bracketed(this.#options("EnumValue", options, scope))};`,
    );
    const options = this.#optionStatements("Enum", type, scope);
    return this.#block(`enum ${type.name}`, paragraphs(this.#reserved(type, ENUM_NUMBER_MAX), [...options, ...values]));
  }

  #service(service: Service): Lines {
    const scope = this.#file.package;
    const argument = ({ isStream, type }: Method["input"]): string =>
      `(${isStream ? "stream " : ""}${this.#messageName(type, scope)})`;
    const methods = this.#sorted(service.methods, byName).flatMap((method) => {
      const signature = `rpc ${method.name} ${argument(method.input)} returns ${argument(method.output)}`;
      const options = this.#optionStatements("Method", method, scope);
      return options.length === 0 ? [`${signature};`] : this.#block(signature, options);
    });
    return this.#block(
      `service ${service.name}`,
      paragraphs(this.#optionStatements("Service", service, scope), methods),
    );
  }

  #reserved({ reservedNames, reservedRanges }: Reserving, max: number): Lines {
    const names = this.#sorted(reservedNames, (name) => name).map(
      (name) => `reserved ${this.#file.syntax === "2023" ? name : quoted(byteString(name))};`,
    );
    return [...this.#ranges("reserved", reservedRanges, max), ...names];
  }

  #ranges(keyword: string, ranges: readonly Range[], max: number): Lines {
    return this.#sorted(ranges, ([first]) => first).map(
      ([first, last]) => `${keyword} ${first}${first === last ? "" : ` to ${last === max ? "max" : last}`};`,
    );
  }

  #optionStatements(kind: OptionsKind, { options }: Pick<Element, "options">, scope: string): Lines {
    return this.#options(kind, options, scope).map((option) => `option ${option};`);
  }

  /** A round trip through the binary form spells options as they are spelled when they come from a descriptor. */
  #options(kind: OptionsKind, options: readonly Option[], scope: string): Lines {
    let shown = options;
    if (this.#normalizer !== undefined && options.length > 0) {
      const { bytes, unknown } = this.#normalizer.encode(kind, options, scope);
      const others =
        this.#style.maps === "unplaced" ? unknown.flatMap((option) => flattenedOption(option, this.#budget)) : unknown;
      shown = this.#sorted([...this.#normalizer.decode(kind, bytes), ...others], ({ path }) => path.join("."));
    }
    if (this.#style.dropsCustomOptions) shown = shown.filter(({ path }) => !/^\((?!confluent\.)/.test(path[0]!));
    return shown.map(({ path, value }) => `${path.join(".")} = ${printConstant(value)}`);
  }

  #block(header: string, body: Lines): Lines {
    if (body.length === 0) return [`${header} {}`];
    this.#budget.spend(body.length);
    return [`${header} {`, ...body.map((line) => (line === "" ? line : `  ${line}`)), "}"];
  }

  #sorted<Item>(items: readonly Item[], key: (item: Item) => string | number): readonly Item[] {
    if (this.#normalizer === undefined) return items;
    return [...items].sort((first, second) => Number(key(first) > key(second)) - Number(key(first) < key(second)));
  }
}

function byName({ name }: Element): string {
  return name;
}

function byNumber({ number }: { readonly number: number }): number {
  return number;
}

function paragraphs(...groups: Lines[]): Lines {
  return groups.filter((lines) => lines.length > 0).flatMap((lines, index) => (index === 0 ? lines : ["", ...lines]));
}

function bracketed(options: Lines): string {
  return options.length === 0 ? "" : ` [${options.join(", ")}]`;
}

function printConstant(value: Constant): string {
  switch (value.kind) {
    case "string":
      return quoted(value.bytes);
    case "word":
      return value.text;
    case "list":
      return `[${value.items.map(printConstant).join(", ")}]`;
    case "message":
      if (value.entries.length === 0) return "{}";
      return `{ ${value.entries.map(([name, item]) => `${name}: ${printConstant(item)}`).join(", ")} }`;
  }
}
