import { toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { toBase64 } from "../base64.ts";
import { Budget } from "../limits.ts";
import { type IndexLayout, type Schema, SchemaError, type SchemaSource } from "../schema.ts";
import { ProtobufCodec } from "./codec.ts";
import { protobufProblems } from "./compatibility.ts";
import { translatingErrors } from "./library_errors.ts";
import { FILE_NAME, type LinkedProto, linkProto, optionCodec } from "./linker.ts";
import { layoutOf } from "./message_indexes.ts";
import { printProto, type ProtoStyle } from "./printer.ts";
import { symbolsOf } from "./symbols.ts";
import { DescriptorBuilder } from "./to_descriptor.ts";
import { unmarkedMapEntries } from "./unmarked_maps.ts";
import { GOOGLE_FILES } from "./well_known.ts";
import type { ProtoFile } from "./syntax_tree.ts";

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
    return (this.#normalized ??= this.#print(true, { maps: "collapsed" }));
  }

  comparableText(): string {
    return this.#withMaps().#print(true, { maps: "unplaced" });
  }

  lossyText(isNormalized: boolean): string {
    const dropsCustomOptions = this.#linked.form !== "text";
    return this.#withMaps().#print(true, { maps: "unplaced", dropsCustomOptions, sortsEnums: isNormalized });
  }

  textWith({ isNormalized, keepsEntries }: { readonly isNormalized: boolean; readonly keepsEntries: boolean }): string {
    return this.#print(isNormalized, { maps: keepsEntries ? "as written" : "collapsed" });
  }

  indexLayout(): IndexLayout {
    return { ...layoutOf(this.#withMaps().#linked.root, this.#source.mapEntries ?? "last"), form: this.#linked.form };
  }

  serializedText(): string {
    return (this.#serialized ??= translatingErrors(SchemaError, INVALID, () =>
      toBase64(toBinary(FileDescriptorProtoSchema, this.#builder().file(FILE_NAME, this.#linked.root))),
    ));
  }

  recordNames(): readonly string[] {
    return symbolsOf(this.#indexedFile()).flatMap((symbol) =>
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

  #print(isNormalized: boolean, style: ProtoStyle): string {
    const { root, symbols } = this.#linked;
    const budget = Budget.forSchema();
    const normalizer = isNormalized ? optionCodec(symbols, budget) : undefined;
    return translatingErrors(SchemaError, INVALID, () => printProto(root, symbols, budget, { ...style, normalizer }));
  }

  /** For Java's serializer, a file with nothing but one public import stands for the imported file. */
  #indexedFile(): ProtoFile {
    const { imported, root } = this.#linked;
    const [first, second] = root.imports;
    const isWrapper = root.messages.length === 0 && first?.modifier === "public" && second === undefined;
    return (isWrapper ? imported.get(first.path) : undefined) ?? root;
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
      const files = [...this.#linked.imported].map(
        ([path, file]) => GOOGLE_FILES.get(path)?.proto ?? builder.file(path, file),
      );
      return new ProtobufCodec([...files, builder.file(FILE_NAME, this.#indexedFile())]);
    }));
  }

  #builder(): DescriptorBuilder {
    const budget = Budget.forSchema();
    return new DescriptorBuilder(
      this.#linked,
      this.#source.mapEntries ?? "last",
      optionCodec(this.#linked.symbols, budget),
      budget,
    );
  }
}
