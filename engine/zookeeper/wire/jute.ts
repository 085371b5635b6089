/** Jute, ZooKeeper's encoding: big-endian numbers, and a four-byte length prefix on other values; -1 is null. */
import { readInt32, readInt64, writeInt32, writeInt64 } from "../../core/base/int64.ts";
import { WireError } from "../../core/wire/wire_error.ts";
import { OPEN_ACL } from "./protocol.ts";
import type { Acl, Identity } from "./protocol.ts";

/** Shorter ASCII texts are converted faster by a loop than by a call into the runtime. */
const LOOPED_LENGTH_MAX = 24;
const FIRST_BYTES = 4096;
const KEPT_BYTES_MAX = 2 * 1024 * 1024;

/** Unlike a TextDecoder it needs no view, which would cost as much as the decoding. */
const { utf8Slice } = Buffer.prototype as { utf8Slice: (this: Uint8Array, start: number, end: number) => string };
const encoder = new TextEncoder();

/** Errors: WireError. */
export class JuteReader {
  readonly source: Uint8Array;
  readonly end: number;
  at: number;

  constructor(source: Uint8Array, at = 0, end = source.length) {
    this.source = source;
    this.at = at;
    this.end = end;
  }

  bool(): boolean {
    return this.source[this.#skip(1)] !== 0;
  }

  int(): number {
    return readInt32(this.source, this.#skip(4));
  }

  /** Rounded beyond 2^53. */
  long(): number {
    return readInt64(this.source, this.#skip(8));
  }

  /** A view of the source. */
  buffer(): Uint8Array | null {
    const length = this.int();
    return length === -1 ? null : this.source.subarray(this.#skip(length), this.at);
  }

  /** Null reads as the empty string. */
  string(): string {
    const length = this.int();
    return length === -1 ? "" : utf8Slice.call(this.source, this.#skip(length), this.at);
  }

  /** Null reads as an empty list. Every item takes at least a byte, so a false count ends in an error. */
  list<Item>(read: (reader: JuteReader) => Item): Item[] {
    const items: Item[] = [];
    for (let left = this.int(); left > 0; left--) items.push(read(this));
    return items;
  }

  strings(): string[] {
    return this.list((reader) => reader.string());
  }

  identities(): Identity[] {
    return this.list((reader) => ({ scheme: reader.string(), id: reader.string() }));
  }

  acl(): Acl {
    if (this.#skipIfNext(OPEN_ACL_BYTES)) return OPEN_ACL;
    return this.list((reader) => ({ permissions: reader.int(), scheme: reader.string(), id: reader.string() }));
  }

  #skipIfNext(bytes: Uint8Array): boolean {
    if (bytes.length > this.end - this.at) return false;
    for (let at = 0; at < bytes.length; at++) if (this.source[this.at + at] !== bytes[at]) return false;
    this.at += bytes.length;
    return true;
  }

  #skip(count: number): number {
    if (count < 0 || count > this.end - this.at) throw new WireError("TRUNCATED", "a ZooKeeper record is cut off");
    return (this.at += count) - count;
  }
}

export class JuteWriter {
  #bytes = new Uint8Array(FIRST_BYTES);
  /** Lowering it discards the bytes written last. */
  length = 0;

  bool(value: boolean): this {
    const at = this.#reserve(1);
    this.#bytes[at] = Number(value);
    return this;
  }

  int(value: number): this {
    const at = this.#reserve(4);
    writeInt32(this.#bytes, at, value);
    return this;
  }

  long(value: number): this {
    const at = this.#reserve(8);
    writeInt64(this.#bytes, at, value);
    return this;
  }

  raw(bytes: Uint8Array): this {
    const at = this.#reserve(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  buffer(bytes: Uint8Array | null): this {
    return bytes === null ? this.int(-1) : this.int(bytes.length).raw(bytes);
  }

  string(text: string): this {
    const at = this.#reserve(4 + 3 * text.length) + 4;
    const bytes = this.#bytes;
    let count = 0;
    if (text.length <= LOOPED_LENGTH_MAX) {
      for (; count < text.length && text.charCodeAt(count) < 0x80; count++) bytes[at + count] = text.charCodeAt(count);
    }
    if (count < text.length) count = encoder.encodeInto(text, bytes.subarray(at)).written;
    writeInt32(bytes, at - 4, count);
    this.length = at + count;
    return this;
  }

  strings(count: number, texts: Iterable<string>): this {
    this.int(count);
    for (const text of texts) this.string(text);
    return this;
  }

  identities(all: readonly Identity[]): this {
    this.int(all.length);
    for (const { id, scheme } of all) this.string(scheme).string(id);
    return this;
  }

  acl(acl: Acl): this {
    this.int(acl.length);
    for (const { id, permissions, scheme } of acl) this.int(permissions).string(scheme).string(id);
    return this;
  }

  /** The writer is empty afterwards. */
  moveTo(other: JuteWriter): void {
    other.raw(this.#bytes.subarray(0, this.length));
    this.#clear();
  }

  /** A copy of all that was written. The writer is empty afterwards. */
  take(): Uint8Array {
    const taken = this.#bytes.slice(0, this.length);
    this.#clear();
    return taken;
  }

  #clear(): void {
    this.length = 0;
    if (this.#bytes.length > KEPT_BYTES_MAX) this.#bytes = new Uint8Array(FIRST_BYTES);
  }

  #reserve(count: number): number {
    if (this.length + count > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(2 * this.#bytes.length, this.length + count));
      larger.set(this.#bytes.subarray(0, this.length));
      this.#bytes = larger;
    }
    return (this.length += count) - count;
  }
}

/** Pre-encoded because nearly every znode has this ACL. */
const OPEN_ACL_BYTES = new JuteWriter().acl(OPEN_ACL).take();
