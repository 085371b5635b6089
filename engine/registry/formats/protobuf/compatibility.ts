/** Compatibility as Confluent's registry evaluates it: messages match by name, and fields by number. */
import { Budget, PROBLEMS_MAX } from "../limits.ts";
import { problem } from "../problem.ts";
import type { LinkedProto } from "./linker.ts";
import { type MessageSymbol, symbolsOf } from "./symbols.ts";
import type { Element, Field, Message, ProtoFile } from "./syntax_tree.ts";

/** Types of one family share an encoding, so each reads the others. */
const FAMILIES = new Map(
  [
    "int32 int64 uint32 uint64 bool enum",
    "sint32 sint64",
    "fixed32 sfixed32",
    "fixed64 sfixed64",
    "string bytes",
  ].flatMap((family) => family.split(" ").map((type) => [type, family] as const)),
);

export function protobufProblems(reader: LinkedProto, writer: LinkedProto): string[] {
  return new Comparison(reader, writer).run();
}

class Comparison {
  readonly #reader: LinkedProto;
  readonly #writer: LinkedProto;
  readonly #budget = Budget.forComparison();
  readonly #problems: string[] = [];
  /** Grows while it is iterated, so chains of messages need no recursion. */
  readonly #pairs: [reader: MessageSymbol, writer: MessageSymbol][] = [];
  readonly #seen = new Set<string>();

  constructor(reader: LinkedProto, writer: LinkedProto) {
    this.#reader = reader;
    this.#writer = writer;
  }

  run(): string[] {
    const reader = this.#reader.root;
    const writer = this.#writer.root;
    if (reader.package !== writer.package) {
      this.#report("PACKAGE_CHANGED", "package", `the reader has '${reader.package}', the writer '${writer.package}'`);
    }
    const readable = messagesOf(reader);
    for (const [name, written] of messagesOf(writer)) {
      const read = readable.get(name);
      if (read !== undefined) this.#enqueue(read, written);
      else this.#report("MESSAGE_REMOVED", name, "the reader lacks this message of the writer");
    }
    for (const [read, written] of this.#pairs) this.#compareMessages(read.message, written.message, localName(read));
    return this.#problems;
  }

  #enqueue(reader: MessageSymbol, writer: MessageSymbol): void {
    const key = `${reader.fullName} ${writer.fullName}`;
    this.#budget.spendOnText(key.length);
    if (!this.#seen.has(key)) this.#pairs.push([reader, writer]);
    this.#seen.add(key);
  }

  #compareMessages(reader: Message, writer: Message, path: string): void {
    this.#budget.spend(4 * (1 + reader.fields.length + writer.fields.length));
    const readable = byNumber(reader);
    const written = byNumber(writer);
    const oneofs = new Set(reader.oneofs.map(({ name }) => name));
    for (const field of writer.fields) {
      const read = readable.get(field.number);
      const where = `${path}.${field.name}`;
      if (read !== undefined) this.#compareFields(read, field, where);
      if (read === undefined && field.label === "required") {
        this.#report("REQUIRED_FIELD_REMOVED", where, `the reader lacks the required field ${field.number}`);
      }
      if (field.oneof !== undefined && oneofs.has(field.oneof.name) && read?.oneof?.name !== field.oneof.name) {
        this.#report(
          "ONEOF_FIELD_REMOVED",
          where,
          `the reader's oneof ${field.oneof.name} lacks field ${field.number}`,
        );
      }
    }
    for (const field of reader.fields) {
      if (field.label !== "required" || written.get(field.number)?.label === "required") continue;
      this.#report(
        "REQUIRED_FIELD_ADDED",
        `${path}.${field.name}`,
        `the writer may omit the required field ${field.number}`,
      );
    }
    this.#compareOneofs(reader, writer, written, path);
  }

  /** A oneof keeps only one field, so it loses data if the writer can set two of its fields together. */
  #compareOneofs(reader: Message, writer: Message, written: ReadonlyMap<number, Field>, path: string): void {
    const existing = new Set(writer.oneofs.map(({ name }) => name));
    const origins = new Map(reader.oneofs.map((oneof) => [oneof, new Set<Element>()]));
    for (const { number, oneof } of reader.fields) {
      const before = written.get(number);
      if (oneof !== undefined && before !== undefined) origins.get(oneof)!.add(before.oneof ?? before);
    }
    for (const [{ name }, sources] of origins) {
      if (sources.size < 2) continue;
      const type = existing.has(name) ? "FIELD_MOVED_TO_EXISTING_ONEOF" : "MULTIPLE_FIELDS_MOVED_TO_ONEOF";
      this.#report(type, `${path}.${name}`, "the reader's oneof has fields that the writer can set together");
    }
  }

  #compareFields(reader: Field, writer: Field, path: string): void {
    const read = this.#reader.symbols.typeOf(reader);
    const written = this.#writer.symbols.typeOf(writer);
    const change = `field ${writer.number} is ${reader.type} for the reader, and ${writer.type} for the writer`;
    if (read?.kind === "message" && written?.kind === "message" && reader.isGroup === writer.isGroup) {
      const isMap = read.message.isMapEntry && written.message.isMapEntry;
      if (isMap || localName(read) === localName(written)) this.#enqueue(read, written);
      else if (read.message.isMapEntry || written.message.isMapEntry) this.#report("FIELD_KIND_CHANGED", path, change);
      else this.#report("FIELD_NAMED_TYPE_CHANGED", path, change);
    } else if (read?.kind === "message" || written?.kind === "message") {
      this.#report("FIELD_KIND_CHANGED", path, change);
    } else if (familyOf(read?.kind ?? reader.type) !== familyOf(written?.kind ?? writer.type)) {
      this.#report("FIELD_SCALAR_KIND_CHANGED", path, change);
    } else if (familyOf(reader.type) !== familyOf("string") && isRepetitionChanged(reader, writer)) {
      this.#report(
        "FIELD_NUMERIC_LABEL_CHANGED",
        path,
        `the reader's field is ${reader.label}, the writer's ${writer.label}`,
      );
    }
  }

  #report(type: string, path: string, explanation: string): void {
    if (this.#problems.length < PROBLEMS_MAX) this.#problems.push(problem(type, path, explanation));
  }
}

/** Confluent's registry compares only labels that are written out. */
function isRepetitionChanged({ label: first }: Field, { label: second }: Field): boolean {
  return first !== undefined && second !== undefined && (first === "repeated") !== (second === "repeated");
}

function familyOf(type: string): string {
  return FAMILIES.get(type) ?? type;
}

function byNumber({ fields }: Message): Map<number, Field> {
  return new Map(fields.map((field) => [field.number, field]));
}

function localName({ file, fullName }: MessageSymbol): string {
  return file.package === "" ? fullName : fullName.slice(file.package.length + 1);
}

function messagesOf(file: ProtoFile): Map<string, MessageSymbol> {
  const messages = symbolsOf(file).filter((symbol) => symbol.kind === "message");
  return new Map(messages.filter(({ message }) => !message.isMapEntry).map((symbol) => [localName(symbol), symbol]));
}
