/** Converts a `FileDescriptorProto` to a syntax tree. */
import { type DescMessage, type Message as Decoded, toBinary } from "@bufbuild/protobuf";
import * as wkt from "@bufbuild/protobuf/wkt";
import { excerpt } from "../limits.ts";
import { SchemaError } from "../schema.ts";
import { byteString, unescaped } from "./literals.ts";
import type { OptionsKind } from "./options.ts";
import { defaultJsonName, FIELD_NUMBER_MAX, SCALARS, TYPE_NAMES, word } from "./syntax_tree.ts";
import type { Constant, Element, Enum, Field, Message, Option, ProtoFile, Range } from "./syntax_tree.ts";

/** Custom options can be decoded only once the names of the file are resolved. */
export interface EncodedOptions {
  readonly kind: OptionsKind;
  readonly bytes: Uint8Array;
  readonly target: Option[];
}

export const OPTIONS_SCHEMAS: { readonly [Kind in OptionsKind]: (typeof wkt)[`${Kind}OptionsSchema`] } = {
  File: wkt.FileOptionsSchema,
  Message: wkt.MessageOptionsSchema,
  Field: wkt.FieldOptionsSchema,
  Oneof: wkt.OneofOptionsSchema,
  Enum: wkt.EnumOptionsSchema,
  EnumValue: wkt.EnumValueOptionsSchema,
  Service: wkt.ServiceOptionsSchema,
  Method: wkt.MethodOptionsSchema,
};

export function fromDescriptor(proto: wkt.FileDescriptorProto): { file: ProtoFile; options: EncodedOptions[] } {
  const converter = new Converter(syntaxOf(proto));
  return { file: converter.file(proto), options: converter.encodedOptions };
}

function syntaxOf({ syntax, edition }: wkt.FileDescriptorProto): ProtoFile["syntax"] {
  if (syntax === "" || syntax === "proto2") return "proto2";
  if (syntax === "proto3") return syntax;
  if (syntax === "editions" && edition === wkt.Edition.EDITION_2023) return "2023";
  throw new SchemaError("the descriptor must be proto2, proto3 or edition 2023");
}

class Converter {
  readonly encodedOptions: EncodedOptions[] = [];
  readonly #syntax: ProtoFile["syntax"];

  constructor(syntax: ProtoFile["syntax"]) {
    this.#syntax = syntax;
  }

  file(proto: wkt.FileDescriptorProto): ProtoFile {
    const isPublic = new Set(proto.publicDependency);
    const isWeak = new Set(proto.weakDependency);
    return {
      syntax: this.#syntax,
      package: proto.package === "" ? "" : checked(proto.package, DOTTED_NAME),
      imports: proto.dependency.map((path, index) => ({
        path,
        modifier: isPublic.has(index) ? "public" : isWeak.has(index) ? "weak" : undefined,
      })),
      options: this.#options("File", proto.options),
      messages: proto.messageType.map((each) => this.#message(each)),
      enums: proto.enumType.map((each) => this.#enum(each)),
      extensions: proto.extension.map((each) => this.#extension(each)),
      services: proto.service.map((service) => ({
        ...this.#element("Service", service),
        methods: service.method.map((method) => ({
          ...this.#element("Method", method),
          input: { type: checked(method.inputType, DOTTED_NAME), isStream: method.clientStreaming },
          output: { type: checked(method.outputType, DOTTED_NAME), isStream: method.serverStreaming },
        })),
      })),
    };
  }

  #message(proto: wkt.DescriptorProto): Message {
    const oneofs = proto.oneofDecl.map((oneof) => this.#element("Oneof", oneof));
    const groups = new Map(proto.nestedType.map(({ name }) => [name.toLowerCase(), name]));
    const fields = proto.field.map((field) => {
      const isInOneof = Object.hasOwn(field, "oneofIndex") && !field.proto3Optional;
      const result = this.#field(field, isInOneof ? oneofs[field.oneofIndex] : undefined);
      if (!result.isGroup) return result;
      const type = groups.get(field.name);
      if (type === undefined || !groups.delete(field.name))
        throw new SchemaError(`the group ${result.name} has no message`);
      return { ...result, type };
    });
    const used = new Set(fields.map(({ oneof }) => oneof));
    const range = ({ start, end }: { start: number; end: number }): Range => [
      start,
      Math.min(end - 1, FIELD_NUMBER_MAX),
    ];
    return {
      ...this.#element("Message", proto),
      fields,
      oneofs: oneofs.filter((oneof) => used.has(oneof)),
      messages: proto.nestedType.map((each) => this.#message(each)),
      enums: proto.enumType.map((each) => this.#enum(each)),
      extensions: proto.extension.map((each) => this.#extension(each)),
      extensionRanges: proto.extensionRange.map(range),
      reservedRanges: proto.reservedRange.map(range),
      reservedNames: this.#reservedNames(proto.reservedName),
      isMapEntry: proto.options?.mapEntry ?? false,
      isImplied: false,
    };
  }

  #extension(proto: wkt.FieldDescriptorProto): Field {
    const field = this.#field(proto, undefined);
    if (field.isGroup) throw new SchemaError(`the extension ${field.name} cannot be a group`);
    return { ...field, extendee: checked(proto.extendee, DOTTED_NAME) };
  }

  #field(proto: wkt.FieldDescriptorProto, oneof: Element | undefined): Field {
    const element = this.#element("Field", proto);
    const kind = TYPE_NAMES[proto.type] ?? "";
    const type = proto.typeName === "" && SCALARS.has(kind) ? kind : checked(proto.typeName, DOTTED_NAME);
    if (Object.hasOwn(proto, "defaultValue")) {
      element.options.push({ path: ["default"], value: defaultConstant(type, proto.defaultValue) });
    }
    if (proto.jsonName !== "" && proto.jsonName !== defaultJsonName(proto.name)) {
      element.options.push({ path: ["json_name"], value: { kind: "string", bytes: byteString(proto.jsonName) } });
    }
    let label: Field["label"];
    if (proto.label === wkt.FieldDescriptorProto_Label.REPEATED) label = "repeated";
    else if (proto.label === wkt.FieldDescriptorProto_Label.REQUIRED) label = "required";
    else if (proto.proto3Optional || (this.#syntax === "proto2" && oneof === undefined)) label = "optional";
    return { ...element, label, type, number: proto.number, isGroup: kind === "group", oneof, extendee: undefined };
  }

  #enum(proto: wkt.EnumDescriptorProto): Enum {
    const element = this.#element("Enum", proto);
    return {
      ...element,
      values: proto.value.map((value) => ({ ...this.#element("EnumValue", value), number: value.number })),
      reservedRanges: proto.reservedRange.map(({ start, end }) => [start, end]),
      reservedNames: this.#reservedNames(proto.reservedName),
    };
  }

  #reservedNames(names: string[]): string[] {
    return this.#syntax === "2023" ? names.map((name) => checked(name, IDENTIFIER)) : names;
  }

  #element(kind: OptionsKind, proto: { name: string; options?: Decoded | undefined }): Element {
    return { name: checked(proto.name, IDENTIFIER), options: this.#options(kind, proto.options) };
  }

  #options(kind: OptionsKind, options: Decoded | undefined): Option[] {
    const target: Option[] = [];
    const schema: DescMessage = OPTIONS_SCHEMAS[kind];
    if (options !== undefined) this.encodedOptions.push({ kind, target, bytes: toBinary(schema, options) });
    return target;
  }
}

const IDENTIFIER = /^[A-Za-z_]\w*$/;
const DOTTED_NAME = /^[\w.]+$/;

function checked(text: string, pattern: RegExp): string {
  if (pattern.test(text)) return text;
  throw new SchemaError(`the descriptor has an invalid name or value: ${JSON.stringify(excerpt(text))}`);
}

function defaultConstant(type: string, text: string): Constant {
  if (type === "string") return { kind: "string", bytes: byteString(text) };
  return type === "bytes" ? { kind: "string", bytes: unescaped(text) } : word(checked(text, /^[\w.+-]+$/));
}
