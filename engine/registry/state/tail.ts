import type { RecordContext, StateRecord } from "../../server/coordinators/runtime/state_machine.ts";
import type { SubjectVersion } from "./model.ts";
import { readRecord } from "./records.ts";

const decoder = new TextDecoder();

/** What a follower's records beyond its high watermark are about. The leader may already have acknowledged them. */
export class Tail {
  endOffset: number;
  /** Null stands for the global settings. */
  readonly #changed = new Set<string | null>();
  readonly #reduced = new Set<string | null>();
  readonly #versions: SubjectVersion[] = [];

  constructor(startOffset: number) {
    this.endOffset = startOffset;
  }

  /** A null subject asks about the whole registry. */
  changes(subject: string | null): boolean {
    return subject === null ? this.#changed.size > 0 : this.#changed.has(subject) || this.#changed.has(null);
  }

  removesFrom(subject: string | null): boolean {
    return this.#reduced.has(subject);
  }

  /** A rollback or a change of metadata adds a version with the same schema, and a lookup finds that one instead. */
  repeats({ id, subject, text }: SubjectVersion): boolean {
    return this.#versions.some((added) => added.subject === subject && (added.id === id || added.text === text));
  }

  replay({ key, value }: StateRecord, { offset }: RecordContext): void {
    this.endOffset = offset + 1;
    const read = readRecord(decoder.decode(key), value && decoder.decode(value));
    if (read.kind === "ignored" || read.kind === "unreadable") return;
    const { subject } = read.kind === "version" ? read.value : read;
    this.#changed.add(subject);
    if (read.kind === "version") this.#versions.push(read.value);
    const removes = read.kind === "version" ? read.value.deleted : read.kind !== "config" && read.kind !== "mode";
    if (removes) this.#reduced.add(subject);
  }

  endTransaction(): void {}
}
