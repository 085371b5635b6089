import type { Turn } from "../io/turn.ts";
import type { StoredRecord } from "../model/records.ts";
import type { Excerpt } from "./browser/api.ts";

/** So much is decoded and searched before the clock is looked at. */
export const PIECE_BYTES = 64 * 1024;
const EXCERPT_LENGTH = 240;
const BEFORE_HIT_LENGTH = 30;
const HEX_BYTES = 32;
const UTF8_BYTES_MAX = 4;
const UTF8 = new TextDecoder();

/** A text that is looked for in keys, values and headers, in capitals or small letters. */
export class Needle {
  /** As it is, and as the JSON writers that keep to ASCII spell it. */
  readonly #forms: readonly string[];
  readonly #overlapBytes: number;

  constructor(text: string) {
    const escaped = (form: string) => form.replace(/[^\0-~]/g, (letter) =>
      `\\u${letter.charCodeAt(0).toString(16).padStart(4, "0")}`).toLowerCase();
    this.#forms = [...new Set([text.toLowerCase(), escaped(text), escaped(text.toLowerCase())])];
    this.#overlapBytes = escaped(text).length * UTF8_BYTES_MAX;
  }

  /** For a record of PIECE_BYTES at most. */
  isIn({ headers, key, value }: StoredRecord): boolean {
    return this.#holds(value) || this.#holds(key) ||
      headers.some((header) => this.#placeIn(header.key) >= 0 || this.#holds(header.value));
  }

  async isInLarge({ headers, key, value }: StoredRecord, turn: Turn): Promise<boolean> {
    if (await this.#holdsInTurns(value, turn) || await this.#holdsInTurns(key, turn)) return true;
    for (const header of headers) {
      const isInName = await this.#holdsInTurns(Buffer.from(header.key), turn);
      if (isInName || await this.#holdsInTurns(header.value, turn)) return true;
    }
    return false;
  }

  /** One line for a list: where the text stands if that is in the first piece, else the beginning. */
  excerptOf(bytes: Uint8Array | null): Excerpt | null {
    if (bytes === null) return null;
    const wantedBytes = this.#forms[0] === "" ? (EXCERPT_LENGTH + 1) * UTF8_BYTES_MAX : PIECE_BYTES;
    const whole = UTF8.decode(bytes.subarray(0, wantedBytes));
    if (/[\0-\x08\x0e-\x1a\ufffd]/.test(whole.slice(0, EXCERPT_LENGTH))) {
      return { text: bytes.subarray(0, HEX_BYTES).toHex().replace(/..(?!$)/g, "$& "), isHex: true };
    }
    const from = Math.max(0, this.#placeIn(whole) - BEFORE_HIT_LENGTH);
    const to = from + EXCERPT_LENGTH;
    const text = `${from > 0 ? "…" : ""}${whole.slice(from, to)}${to < whole.length ? "…" : ""}`;
    return { text, isHex: false };
  }

  async #holdsInTurns(bytes: Uint8Array | null, turn: Turn): Promise<boolean> {
    for (let at = 0; bytes !== null && at < bytes.length; at += PIECE_BYTES) {
      if (turn.isOver) await turn.next();
      if (this.#holds(bytes.subarray(at, at + PIECE_BYTES + this.#overlapBytes))) return true;
    }
    return false;
  }

  #holds(bytes: Uint8Array | null): boolean {
    return bytes !== null && this.#placeIn(UTF8.decode(bytes)) >= 0;
  }

  #placeIn(text: string): number {
    const small = text.toLowerCase();
    for (const form of this.#forms) {
      const at = small.indexOf(form);
      if (at >= 0) return at;
    }
    return -1;
  }
}
