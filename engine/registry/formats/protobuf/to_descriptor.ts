/** Converts a syntax tree to the `FileDescriptorProto`. */
import { create, fromBinary, type MessageInitShape, type MessageShape } from "@bufbuild/protobuf";
import * as wkt from "@bufbuild/protobuf/wkt";
import type { Budget } from "../limits.ts";
import { defaultOf } from "./field_defaults.ts";
import { OPTIONS_SCHEMAS } from "./from_descriptor.ts";
import { escapedBytes, textOf } from "./literals.ts";
import type { OptionCodec, OptionsKind } from "./options.ts";
import type { Symbols } from "./symbols.ts";
import { defaultJsonName, optionNamed, qualified, TYPE_NAMES, word } from "./syntax_tree.ts";
import type { Element, Enum, Field, Message, Option, ProtoFile } from "./syntax_tree.ts";
import type { MapEntries } from "../schema.ts";
import type { LinkedProto } from "./linker.ts";
import { indexedMessages } from "./message_indexes.ts";

type FieldInit = MessageInitShape<typeof wkt.FieldDescriptorProtoSchema>;

const LABELS = {
  optional: wkt.FieldDescriptorProto_Label.OPTIONAL,
  required: wkt.FieldDescriptorProto_Label.REQUIRED,
  repeated: wkt.FieldDescriptorProto_Label.REPEATED,
};
const MAP_ENTRY: Option = { path: ["map_entry"], value: word("true") };

export class DescriptorBuilder {
  readonly #symbols: Symbols;
  readonly #codec: OptionCodec;
  readonly #budget: Budget;
  readonly #imported: LinkedProto["imported"];
  readonly #mapEntries: MapEntries;

  constructor({ imported, symbols }: LinkedProto, mapEntries: MapEntries, codec: OptionCodec, budget: Budget) {
    this.#imported = imported;
    this.#mapEntries = mapEntries;
    this.#symbols = symbols;
    this.#codec = codec;
    this.#budget = budget;
  }

  file(name: string, file: ProtoFile): wkt.FileDescriptorProto {
    const scope = file.package;
    // A client could not load a descriptor with an import that has no reference.
    const imports = file.imports.filter(({ path }) => this.#imported.has(path));
    const importsThatAre = (wanted: string): number[] =>
      imports.flatMap(({ modifier }, index) => (modifier === wanted ? [index] : []));
    const messageName = (type: string): string => `.${this.#symbols.message(type, scope, this.#budget).fullName}`;
    return create(wkt.FileDescriptorProtoSchema, {
      name,
      ...(scope !== "" && { package: scope }),
      ...(file.syntax === "proto3" && { syntax: "proto3" }),
      ...(file.syntax === "2023" && { syntax: "editions", edition: wkt.Edition.EDITION_2023 }),
      ...this.#options("File", file.options, scope),
      dependency: imports.map(({ path }) => path),
      publicDependency: importsThatAre("public"),
      weakDependency: importsThatAre("weak"),
      messageType: file.messages.map((message) => this.#message(message, scope, file)),
      enumType: file.enums.map((each) => this.#enum(each, scope)),
      extension: file.extensions.map((field) => this.#field(field, scope, file)),
      service: file.services.map((service) => ({
        ...this.#element("Service", service, scope),
        method: service.methods.map((method) => ({
          ...this.#element("Method", method, scope),
          inputType: messageName(method.input.type),
          outputType: messageName(method.output.type),
          ...(method.input.isStream && { clientStreaming: true }),
          ...(method.output.isStream && { serverStreaming: true }),
        })),
      })),
    });
  }

  #message(message: Message, outer: string, file: ProtoFile): MessageInitShape<typeof wkt.DescriptorProtoSchema> {
    const scope = qualified(outer, message.name);
    const oneofDecl = message.oneofs.map((oneof) => this.#element("Oneof", oneof, scope));
    const indexOf = new Map(message.oneofs.map((oneof, index) => [oneof, index]));
    const names = new Set([...message.fields, ...message.oneofs].map(({ name }) => name));
    const field = message.fields.map((each): FieldInit => {
      const proto = this.#field(each, scope, file);
      if (each.oneof !== undefined) proto.oneofIndex = indexOf.get(each.oneof)!;
      if (proto.proto3Optional !== true) return proto;
      // Descriptors express a proto3 `optional` as a oneof with one field.
      let name = each.name.startsWith("_") ? each.name : `_${each.name}`;
      while (names.has(name)) name = `X${name}`;
      names.add(name);
      proto.oneofIndex = oneofDecl.push({ name }) - 1;
      return proto;
    });
    return {
      name: message.name,
      ...this.#options("Message", message.isMapEntry ? [MAP_ENTRY] : message.options, scope),
      field,
      oneofDecl,
      nestedType: indexedMessages(message, this.#mapEntries).map((each) => this.#message(each, scope, file)),
      enumType: message.enums.map((each) => this.#enum(each, scope)),
      extension: message.extensions.map((each) => this.#field(each, scope, file)),
      extensionRange: message.extensionRanges.map(([start, last]) => ({ start, end: last + 1 })),
      reservedRange: message.reservedRanges.map(([start, last]) => ({ start, end: last + 1 })),
      reservedName: message.reservedNames,
    };
  }

  #field(field: Field, scope: string, file: ProtoFile): FieldInit {
    const type = this.#symbols.typeOf(field);
    const extendee = this.#symbols.extendeeOf(field);
    const jsonName = optionNamed(field, "json_name");
    const value = defaultOf(field, this.#symbols, this.#budget);
    return {
      ...this.#element("Field", field, scope),
      number: field.number,
      label: LABELS[field.label ?? "optional"],
      type: TYPE_NAMES.indexOf(field.isGroup ? "group" : (type?.kind ?? field.type)),
      jsonName: jsonName?.kind === "string" ? textOf(jsonName.bytes) : defaultJsonName(field.name),
      ...(type !== undefined && { typeName: `.${type.fullName}` }),
      ...(extendee !== undefined && { extendee: `.${extendee.fullName}` }),
      ...(file.syntax === "proto3" && field.label === "optional" && { proto3Optional: true }),
      ...(value?.kind === "word" && { defaultValue: value.text }),
      ...(value?.kind === "string" && { defaultValue: (field.type === "bytes" ? escapedBytes : textOf)(value.bytes) }),
    };
  }

  #enum(type: Enum, scope: string): MessageInitShape<typeof wkt.EnumDescriptorProtoSchema> {
    return {
      ...this.#element("Enum", type, scope),
      value: type.values.map((value) => ({ ...this.#element("EnumValue", value, scope), number: value.number })),
      reservedRange: type.reservedRanges.map(([start, end]) => ({ start, end })),
      reservedName: type.reservedNames,
    };
  }

  #element<Kind extends OptionsKind>(
    kind: Kind,
    { name, options }: Element,
    scope: string,
  ): { name: string } & WithOptions<Kind> {
    return { name, ...this.#options(kind, options, scope) };
  }

  #options<Kind extends OptionsKind>(kind: Kind, options: readonly Option[], scope: string): WithOptions<Kind> {
    if (options.length === 0) return {};
    const { bytes } = this.#codec.encode(kind, options, scope);
    return bytes.length === 0 ? {} : { options: fromBinary(OPTIONS_SCHEMAS[kind], bytes) };
  }
}

interface WithOptions<Kind extends OptionsKind> {
  options?: MessageShape<(typeof OPTIONS_SCHEMAS)[Kind]>;
}
