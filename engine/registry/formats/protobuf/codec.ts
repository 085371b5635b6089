/** Converts between Protobuf's JSON form and Confluent's payload: message indexes, then the message. */
import { clone, createFileRegistry, create, fromBinary, fromJson, toBinary, toJson } from "@bufbuild/protobuf";
import type { DescMessage, Registry } from "@bufbuild/protobuf";
import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import * as wkt from "@bufbuild/protobuf/wkt";
import { didYouMean } from "../../../core/base/spelling.ts";
import { parseJson } from "../json_text.ts";
import { Budget, DEPTH_MAX, excerpt } from "../limits.ts";
import { DataError } from "../schema.ts";
import { translatingErrors } from "./library_errors.ts";
import { qualified } from "./syntax_tree.ts";
import { ANY, JsonMeter, WireMeter } from "./work_meter.ts";

/** The fields of `Any` under a name that the library gives no special JSON form. */
const OPAQUE_PACKAGE = "millrace.opaque";

export class ProtobufCodec {
  readonly #files: readonly wkt.FileDescriptorProto[];
  readonly #root: wkt.FileDescriptorProto;
  readonly #registry: Registry;
  #opaqueRegistry: Registry | undefined;

  /** The last file is the schema itself. */
  constructor(files: wkt.FileDescriptorProto[]) {
    this.#files = files;
    this.#root = files.at(-1)!;
    this.#registry = registryOf(files);
  }

  decode(payload: Uint8Array, onUnknownField?: (name: string) => void): string {
    return translatingErrors(DataError, "invalid Protobuf message", () => {
      const reader = new BinaryReader(payload);
      const name = this.#readIndexes(reader);
      const bytes = payload.subarray(reader.pos);
      const meter = new WireMeter(Budget.forData(), this.#registry, onUnknownField);
      meter.measure(this.#registry.getMessage(name)!, bytes);
      const { type, registry } = this.#typeFor(name, meter.needsOpaqueAny);
      const message = fromBinary(type, bytes, { recursionLimit: DEPTH_MAX });
      return JSON.stringify(toJson(type, message, { registry, useProtoFieldName: true, alwaysEmitImplicit: true }));
    });
  }

  encode(json: string, recordName: string | undefined): Uint8Array {
    const { name, indexes } = this.#select(recordName);
    return translatingErrors(DataError, `the JSON does not match ${name}`, () => {
      const budget = Budget.forData();
      const meter = new JsonMeter(budget, this.#registry);
      const value = meter.convert(parseJson(json, budget), this.#registry.getMessage(name));
      const { type, registry } = this.#typeFor(name, meter.needsOpaqueAny);
      const writer = new BinaryWriter();
      // The first message has the short form of a single zero.
      for (const each of indexes.join() === "0" ? [0] : [indexes.length, ...indexes]) writer.sint32(each);
      return writer.raw(toBinary(type, fromJson(type, value, { registry, recursionLimit: DEPTH_MAX }))).finish();
    });
  }

  #readIndexes(reader: BinaryReader): string {
    const count = reader.sint32();
    if (count < 0 || count > DEPTH_MAX) throw new DataError(`the message starts with ${count} message indexes`);
    let name = this.#root.package;
    let messages = this.#root.messageType;
    for (const index of count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32())) {
      const message = messages[index];
      if (message === undefined) throw new DataError(`the schema has no message with index ${index}`);
      if (message.options?.mapEntry) {
        throw new DataError(
          `message index ${index} is a map entry: see docs/reference/schema-formats.md#message-indexes`,
        );
      }
      name = qualified(name, message.name);
      messages = message.nestedType;
    }
    return name;
  }

  /** The name may omit the package. */
  #select(recordName: string | undefined): { name: string; indexes: number[] } {
    const { package: scope, messageType } = this.#root;
    const wanted = recordName?.replace(/^\./, "") ?? messageType[0]?.name;
    if (wanted === undefined) throw new DataError("the schema defines no message");
    const local = wanted.startsWith(`${scope}.`) ? wanted.slice(scope.length + 1) : wanted;
    const indexes: number[] = [];
    let messages = messageType;
    for (const part of local.split(".")) {
      const index = messages.findIndex(({ name, options }) => name === part && !options?.mapEntry);
      if (index < 0) {
        const suggestion = didYouMean(
          part,
          messages.slice(0, 200).map(({ name }) => name),
        );
        throw new DataError(`the schema has no message ${excerpt(wanted)}${suggestion}`);
      }
      indexes.push(index);
      messages = messages[index]!.nestedType;
    }
    return { name: qualified(scope, local), indexes };
  }

  /** The JSON form of `Any` needs the packed type. Without it, every `Any` is shown as its two fields. */
  #typeFor(name: string, needsOpaqueAny: boolean): { type: DescMessage; registry: Registry } {
    const registry = needsOpaqueAny ? (this.#opaqueRegistry ??= withOpaqueAny(this.#files)) : this.#registry;
    return { type: registry.getMessage(name)!, registry };
  }
}

function registryOf(files: wkt.FileDescriptorProto[]): Registry {
  return createFileRegistry(create(wkt.FileDescriptorSetSchema, { file: files }));
}

function withOpaqueAny(files: readonly wkt.FileDescriptorProto[]): Registry {
  const [opaque, ...copies] = [wkt.AnySchema.file.proto, ...files].map((file) =>
    clone(wkt.FileDescriptorProtoSchema, file),
  );
  opaque!.name = opaque!.package = OPAQUE_PACKAGE;
  const redirect = (message: wkt.DescriptorProto): void => {
    for (const field of message.field) if (field.typeName === `.${ANY}`) field.typeName = `.${OPAQUE_PACKAGE}.Any`;
    message.nestedType.forEach(redirect);
  };
  for (const file of copies) file.messageType.forEach(redirect);
  return registryOf([opaque!, ...copies]);
}
