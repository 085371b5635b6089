/** Loads a schema and everything that it imports, from text or from descriptors. */
import { fromBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { fromBase64 } from "../base64.ts";
import { Budget, excerpt } from "../limits.ts";
import { inReference, referencesInOrder } from "../references.ts";
import { SchemaError, type IndexLayout, type SchemaSource } from "../schema.ts";
import { fromDescriptor } from "./from_descriptor.ts";
import { translatingErrors } from "./library_errors.ts";
import { OptionCodec } from "./options.ts";
import { parseProto } from "./parser.ts";
import { printProto } from "./printer.ts";
import { Symbols } from "./symbols.ts";
import type { ProtoFile } from "./syntax_tree.ts";
import { chargeForOneofs, validateFile } from "./validation.ts";
import { GOOGLE_FILES, WELL_KNOWN_TEXTS } from "./well_known.ts";
import { WireMeter } from "./work_meter.ts";

export interface LinkedProto {
  readonly root: ProtoFile;
  /** Direct and indirect imports by path, each after its own imports. */
  readonly imported: ReadonlyMap<string, ProtoFile>;
  readonly symbols: Symbols;
  readonly form: IndexLayout["form"];
}

/** The text does not say what its file is called. Confluent's Java library uses this name. */
export const FILE_NAME = "default";

const wellKnownFiles = new Map<string, ProtoFile>();
let descriptorSymbols: Symbols | undefined;

export function optionCodec(symbols: Symbols, budget: Budget): OptionCodec {
  return new OptionCodec(symbols, builtInSymbols, budget);
}

function builtInSymbols(): Symbols {
  if (descriptorSymbols === undefined) {
    descriptorSymbols = new Symbols();
    descriptorSymbols.add(wellKnownFile("google/protobuf/descriptor.proto")!, Budget.forSchema());
  }
  return descriptorSymbols;
}

function wellKnownFile(path: string): ProtoFile | undefined {
  if (!wellKnownFiles.has(path)) {
    const descriptor = GOOGLE_FILES.get(path);
    const text = WELL_KNOWN_TEXTS.get(path);
    if (descriptor !== undefined) wellKnownFiles.set(path, fromDescriptor(descriptor.proto).file);
    if (text !== undefined) wellKnownFiles.set(path, parseProto(text, Budget.forSchema()));
  }
  return wellKnownFiles.get(path);
}

export function linkProto(source: SchemaSource, budget: Budget): LinkedProto {
  const linker = new Linker(source, budget);
  return { root: linker.load(source.text, 0), imported: linker.imported, symbols: linker.symbols, form: linker.form };
}

class Linker {
  readonly imported = new Map<string, ProtoFile>();
  readonly symbols = new Symbols();
  form: IndexLayout["form"] = "text";
  readonly #isStored: boolean;
  readonly #texts: ReadonlyMap<string, string>;
  readonly #open = new Set<string>();
  readonly #budget: Budget;

  constructor(source: SchemaSource, budget: Budget) {
    this.#texts = new Map(
      [...referencesInOrder(source), ...source.references].map((each) => [each.name, each.source.text]),
    );
    this.#budget = budget;
    this.#isStored = source.isStored === true;
  }

  load(text: string, depth: number): ProtoFile {
    const bytes = text.trim() === "" ? null : fromBase64(text.trim());
    const file = parseProto(bytes === null ? text : this.#descriptorText(bytes, depth), this.#budget);
    this.#link(file, depth);
    this.#validate(file, depth);
    return file;
  }

  /** Going through text gives a descriptor the same checks, and the same result, as the text that is stored for it. */
  #descriptorText(bytes: Uint8Array, depth: number): string {
    return translatingErrors(SchemaError, "neither .proto text nor a base64 FileDescriptorProto", () => {
      new WireMeter(this.#budget).measure(FileDescriptorProtoSchema, bytes);
      const descriptor = fromBinary(FileDescriptorProtoSchema, bytes);
      if (depth === 0) this.form = descriptor.name === FILE_NAME ? "java descriptor" : "descriptor";
      const { file, options } = fromDescriptor(descriptor);
      this.#link(file, depth);
      const codec = optionCodec(this.symbols, this.#budget);
      for (const { kind, bytes, target } of options) {
        for (const option of codec.decode(kind, bytes)) if (option.path[0] !== "map_entry") target.push(option);
      }
      this.#validate(file, depth);
      return printProto(file, this.symbols, this.#budget);
    });
  }

  /** Imports are stored schemas. */
  #validate(file: ProtoFile, depth: number): void {
    if (depth === 0 && !this.#isStored) validateFile(file, this.symbols, this.#budget);
    else chargeForOneofs(file, this.#budget);
  }

  #link(file: ProtoFile, depth: number): void {
    for (const { path } of file.imports) if (!this.imported.has(path)) this.#import(path, depth + 1);
    this.symbols.add(file, this.#budget);
  }

  #import(path: string, depth: number): void {
    this.#budget.spend(1, depth);
    if (this.#open.has(path)) throw new SchemaError(`the import "${excerpt(path)}" is part of a cycle`);
    this.#open.add(path);
    // The library's JSON forms of Google's types rely on its own definitions of them.
    const text = GOOGLE_FILES.has(path) ? undefined : this.#texts.get(path);
    const file = text === undefined ? wellKnownFile(path) : inReference(path, () => this.load(text, depth));
    this.#open.delete(path);
    // A file may be imported only for its options. If a type of it is used, linking fails.
    if (file === undefined) return;
    if (text === undefined) this.#link(file, depth);
    this.imported.set(path, file);
  }
}
