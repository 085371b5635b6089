import type { Turn } from "../../io/async/turn.ts";
import type { RecordHeader, StoredRecord } from "../../core/model/records.ts";
import type { Excerpt } from "./browser/message_api.ts";
import { jsonPatternOf } from "./json_pattern.ts";
import type { JsonPattern } from "./json_pattern.ts";

type Hit = NonNullable<Excerpt["hit"]>;

/** The number of bytes to decode and search between checks of the time slice. */
export const PIECE_BYTES = 64 * 1024;
const EXCERPT_LENGTH = 240;
const BEFORE_HIT_LENGTH = 30;
const HEX_BYTES = 32;
const UTF8_BYTES_MAX = 4;
const UTF8 = new TextDecoder();

/** Whether bytes that were decoded as UTF-8 to this text are shown as hex. */
export function looksBinary(text: string): boolean {
  return /[\0-\x08\x0e-\x1a\ufffd]/.test(text);
}

/** A case-insensitive search term for keys, values and headers. */
export class Needle {
  /** The term in literal form, and as escaped by ASCII-only JSON encoders. */
  readonly #forms: readonly string[];
  readonly #json: JsonPattern | null;
  readonly #header: { readonly name: string; readonly value: string } | null;
  readonly #overlapBytes: number;

  constructor(text: string) {
    const escaped = (form: string) =>
      form.replace(/[^\0-~]/g, (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`).toLowerCase();
    this.#forms = [...new Set([text.toLowerCase(), escaped(text), escaped(text.toLowerCase())])];
    this.#json = jsonPatternOf(text);
    const header = /^([^:=]+)[:=](.*)$/.exec(text.toLowerCase());
    this.#header = header === null ? null : { name: header[1].trim(), value: header[2].trim() };
    this.#overlapBytes = Math.max(escaped(text).length * UTF8_BYTES_MAX, this.#json?.lengthMax ?? 0);
  }

  /** Use only for records of at most PIECE_BYTES. */
  isIn({ headers, key, value }: StoredRecord): boolean {
    return (
      this.#holds(value) ||
      this.#holds(key) ||
      headers.some((one) => this.#hitIn(one.key) !== null || this.#holds(one.value) || this.#isHeader(one))
    );
  }

  async isInLarge({ headers, key, value }: StoredRecord, turn: Turn): Promise<boolean> {
    if ((await this.#holdsInTurns(value, turn)) || (await this.#holdsInTurns(key, turn))) return true;
    for (const header of headers) {
      const isInName = await this.#holdsInTurns(Buffer.from(header.key), turn);
      if (isInName || this.#isHeader(header) || (await this.#holdsInTurns(header.value, turn))) return true;
    }
    return false;
  }

  /** Returns a one-line excerpt around a match within the first PIECE_BYTES, or else from the start. */
  excerptOf(bytes: Uint8Array | null): Excerpt | null {
    if (bytes === null) return null;
    const wantedBytes = this.#forms[0] === "" ? (EXCERPT_LENGTH + 1) * UTF8_BYTES_MAX : PIECE_BYTES;
    const whole = UTF8.decode(bytes.subarray(0, wantedBytes));
    if (looksBinary(whole.slice(0, EXCERPT_LENGTH))) {
      return {
        text: Buffer.from(bytes.subarray(0, HEX_BYTES))
          .toString("hex")
          .replace(/..(?!$)/g, "$& "),
        isHex: true,
      };
    }
    const hit = this.#forms[0] === "" ? null : this.#hitIn(whole);
    const from = Math.max(0, (hit?.from ?? 0) - BEFORE_HIT_LENGTH);
    const to = from + EXCERPT_LENGTH;
    const text = `${from > 0 ? "…" : ""}${whole.slice(from, to)}${to < whole.length ? "…" : ""}`;
    if (hit === null) return { text, isHex: false };
    const shift = from > 0 ? from - 1 : 0; // the ellipsis takes one character
    return { text, isHex: false, hit: { from: hit.from - shift, to: Math.min(hit.to, to) - shift } };
  }

  async #holdsInTurns(bytes: Uint8Array | null, turn: Turn): Promise<boolean> {
    for (let at = 0; bytes !== null && at < bytes.length; at += PIECE_BYTES) {
      if (turn.isOver) await turn.next();
      if (this.#holds(bytes.subarray(at, at + PIECE_BYTES + this.#overlapBytes))) return true;
    }
    return false;
  }

  #holds(bytes: Uint8Array | null): boolean {
    return bytes !== null && this.#hitIn(UTF8.decode(bytes)) !== null;
  }

  /** "name: value" and "name=value" match a header by its name and a prefix of its value. */
  #isHeader({ key, value }: RecordHeader): boolean {
    const wanted = this.#header;
    if (wanted === null || value === null || key.toLowerCase() !== wanted.name) return false;
    return UTF8.decode(value.subarray(0, this.#overlapBytes)).toLowerCase().startsWith(wanted.value);
  }

  #hitIn(text: string): Hit | null {
    const small = text.toLowerCase();
    for (const form of this.#forms) {
      const from = small.indexOf(form);
      if (from >= 0) return { from, to: from + form.length };
    }
    const match = this.#json?.regex.exec(small) ?? null;
    return match === null ? null : { from: match.index, to: match.index + match[0].length };
  }
}
