import { UsageError } from "../../../core/model/errors.ts";
import type { RecordHeader, RecordInput } from "../../../core/model/records.ts";
import { textEncodingOf } from "../../../core/model/text_encoding.ts";
import type { Flags } from "../../shell/command.ts";
import { keySeparator } from "./key_separator.ts";
import { looksLikeRecordJson } from "../../client/record_json.ts";
import type { JsonRecord } from "../../client/record_json.ts";
import { SkippedLines } from "./skipped_lines.ts";

export interface LineRecord extends RecordInput {
  /** The partition that the line specifies. */
  readonly partition?: number | null;
  readonly json?: JsonRecord["json"];
}

/** The topic that was written to. */
export interface ProduceTarget {
  readonly name: string;
  /** The topic configs that the broker returned. */
  readonly configs: ReadonlyMap<string, string>;
  readonly nowMs: number;
}

/** How `millrace produce` reads its lines. */
export interface LineReader {
  /** The number of records created so far. */
  readonly count: number;
  /** Returns null if the line holds no record. Throws UsageError. */
  recordOf(line: Uint8Array): LineRecord | null;
  /** Maps a 0-based record index to its 1-based line number. */
  lineOf(place: number): number;
  /** Returns warnings about likely mistakes in the input. */
  remarks(target: ProduceTarget): string[];
}

/** Converts each line to a record according to the flags of `millrace produce`. */
export class LinesToRecords implements LineReader {
  readonly #headers: readonly RecordHeader[];
  readonly #separator: string | null;
  readonly #mark: Buffer | null;
  /** Encoding by a schema drops a byte-order mark, a carriage return and blank lines. */
  readonly #isEncoded: boolean;
  readonly #skipped = new SkippedLines();
  #withoutKey = 0;
  #withReturn = 0;
  #beginsWithMark = false;
  #isRecordJson = false;
  count = 0;

  /** Throws UsageError. */
  constructor(flags: Flags) {
    this.#headers = headersOfFlags(flags);
    this.#isEncoded = flags.has("registry");
    this.#separator = separatorOfFlags(flags);
    if (this.#separator === "") throw new UsageError("--key-separator is empty: give at least one character");
    this.#mark = this.#separator === null ? null : Buffer.from(this.#separator);
  }

  /** Throws UsageError if the first line is UTF-16, which cannot be split at newline bytes. */
  recordOf(line: Uint8Array): RecordInput | null {
    if (this.#isEncoded && line.every((byte) => BLANKS.includes(byte))) {
      this.#skipped.skipCurrent(this.count);
      return null;
    }
    const headers = this.#headers;
    const mark = this.#mark;
    if (this.count++ === 0) this.#inspectFirstLine(line);
    if (line[line.length - 1] === CARRIAGE_RETURN) this.#withReturn++;
    if (mark === null) return { value: line, headers };
    const at = Buffer.from(line.buffer, line.byteOffset, line.length).indexOf(mark);
    if (at < 0) {
      this.#withoutKey++;
      return { value: line, headers };
    }
    return { key: line.subarray(0, at), value: line.subarray(at + mark.length), headers };
  }

  lineOf(place: number): number {
    return this.#skipped.lineOf(place);
  }

  #inspectFirstLine(line: Uint8Array): void {
    refuseUtf16(line);
    this.#beginsWithMark = textEncodingOf(line)?.name === "UTF-8";
    this.#isRecordJson = looksLikeRecordJson(line);
  }

  remarks(): string[] {
    const remarks: string[] = [];
    if (this.#isRecordJson) {
      const advice = "--from-json writes the keys, values, headers and timestamps in them";
      remarks.push(`lines as \`consume --json\` prints them were written whole, as values: ${advice}`);
    }
    if (this.#beginsWithMark && !this.#isEncoded) {
      remarks.push("the first line begins with a byte-order mark, now part of its record: save it without");
    }
    if (this.#withoutKey > 0) {
      const separator = JSON.stringify(this.#separator);
      const isAll = this.#withoutKey === this.count;
      const share = isAll ? `all ${this.count}` : `${this.#withoutKey} of ${this.count}`;
      remarks.push(`lines without the separator ${separator}, written without a key: ${share}`);
    }
    if (this.#withReturn > 0 && this.#withReturn === this.count && !this.#isEncoded) {
      const advice = "`tr -d '\\r'` removes them";
      remarks.push(`every line ends in a carriage return, now part of its record: ${advice}`);
    }
    return remarks;
  }
}

const CARRIAGE_RETURN = 0x0d;
const BLANKS = Buffer.from(" \t\r");

export function headersOfFlags(flags: Flags): RecordHeader[] {
  const utf8 = new TextEncoder();
  return flags.allPairs("header").map(([key, value]) => ({ key, value: utf8.encode(value) }));
}

export function separatorOfFlags(flags: Flags): string | null {
  return keySeparator(flags, "parse.key", ["reader-property", "property"]);
}

/** Throws UsageError when the first line shows that the input is UTF-16. */
export function refuseUtf16(line: Uint8Array): void {
  const encoding = textEncodingOf(line);
  if (encoding === null || encoding.markBytes === 0) return;
  // A binary record may start like a byte-order mark, so the input counts as text only if a character follows.
  const behind = textEncodingOf(line.subarray(encoding.markBytes));
  if (!encoding.name.startsWith("UTF-16") || behind?.name !== encoding.name) return;
  const why = `the input is ${encoding.name} text, whose lines would be cut within a character`;
  throw new UsageError(`${why}: convert it first, with \`iconv -f UTF-16 -t UTF-8\``);
}
