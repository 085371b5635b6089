import { toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { toBase64 } from "../base64.ts";
import { Budget } from "../limits.ts";
import { type Schema, SchemaError, type SchemaSource } from "../schema.ts";
import { ProtobufCodec } from "./codec.ts";
import { protobufProblems } from "./compatibility.ts";
import { translatingErrors } from "./library_errors.ts";
import { type LinkedProto, linkProto, optionCodec } from "./linker.ts";
import { printProto } from "./printer.ts";
import { symbolsOf } from "./symbols.ts";
import { DescriptorBuilder } from "./to_descriptor.ts";
import { unmarkedMapEntries } from "./unmarked_maps.ts";
import { GOOGLE_FILES } from "./well_known.ts";

/** The text does not say what its file is called. Confluent's registry uses this name. */
const FILE_NAME = "default";
const INVALID = "invalid Protobuf schema";

export class ProtobufSchema implements Schema {
  readonly type = "PROTOBUF";
  readonly text: string;
  readonly #source: SchemaSource;
  readonly #linked: LinkedProto;
  #comparable: ProtobufSchema | undefined;
  #normalized: string | undefined;
  #serialized: string | undefined;
  #codec: ProtobufCodec | undefined;

  constructor(source: SchemaSource) {
    this.#source = source;
    this.#linked = linkProto(source, Budget.forSchema());
    this.text = printProto(this.#linked.root, this.#linked.symbols, Budget.forSchema());
  }

  normalizedText(): string {
    const { root, symbols } = this.#linked;
    const budget = Budget.forSchema();
    return (this.#normalized ??= translatingErrors(SchemaError, INVALID, () =>
      printProto(root, symbols, budget, optionCodec(symbols, budget)),
    ));
  }

  comparableText(): string {
    return this.#withMaps().normalizedText();
  }

  serializedText(): string {
    return (this.#serialized ??= translatingErrors(SchemaError, INVALID, () =>
      toBase64(toBinary(FileDescriptorProtoSchema, this.#builder().file(FILE_NAME, this.#linked.root))),
    ));
  }

  recordNames(): readonly string[] {
    return symbolsOf(this.#linked.root).flatMap((symbol) =>
      symbol.kind === "message" && !symbol.message.isMapEntry ? [symbol.fullName] : [],
    );
  }

  problemsReading(writer: Schema): readonly string[] {
    if (!(writer instanceof ProtobufSchema)) throw new SchemaError(`cannot compare PROTOBUF with ${writer.type}`);
    return protobufProblems(this.#withMaps().#linked, writer.#withMaps().#linked);
  }

  decode(payload: Uint8Array, onUnknownField?: (name: string) => void): string {
    return this.#getCodec().decode(payload, onUnknownField);
  }

  encode(json: string, recordName?: string): Uint8Array {
    return this.#getCodec().encode(json, recordName);
  }

  /** A copy is marked, because clients that read the schema from the registry must get it as it was stored. */
  #withMaps(): ProtobufSchema {
    if (this.#comparable === undefined) {
      this.#comparable = unmarkedMapEntries(this.#linked).length === 0 ? this : new ProtobufSchema(this.#source);
      for (const entry of unmarkedMapEntries(this.#comparable.#linked)) entry.isMapEntry = true;
    }
    return this.#comparable;
  }

  #getCodec(): ProtobufCodec {
    return (this.#codec ??= translatingErrors(SchemaError, INVALID, () => {
      const builder = this.#builder();
      const { root, imported } = this.#linked;
      const files = [...imported].map(([path, file]) => GOOGLE_FILES.get(path)?.proto ?? builder.file(path, file));
      return new ProtobufCodec([...files, builder.file(FILE_NAME, root)]);
    }));
  }

  #builder(): DescriptorBuilder {
    const budget = Budget.forSchema();
    return new DescriptorBuilder(this.#linked.symbols, optionCodec(this.#linked.symbols, budget), budget);
  }
}
