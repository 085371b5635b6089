/** Requests as data. Their buffers are views of the bytes that they were read from. Errors: WireError. */
import { WireError } from "../../core/wire/wire_error.ts";
import type { JuteReader } from "./jute.ts";
import { Op } from "./protocol.ts";
import type { Acl } from "./protocol.ts";

export interface ConnectRequest {
  readonly lastZxidSeen: number;
  readonly timeoutMs: number;
  /** 0 requests a new session. */
  readonly sessionId: number;
  readonly password: Uint8Array;
  /** Some clients send no read-only flag, and refuse a response that has one. */
  readonly hasReadOnlyFlag: boolean;
}

export interface Create {
  readonly kind: "create";
  readonly op: number;
  readonly path: string;
  readonly data: Uint8Array | null;
  readonly acl: Acl;
  readonly flags: number;
  /** -1: none. */
  readonly ttlMs: number;
}

interface Versioned {
  readonly path: string;
  readonly version: number;
}

/** The operations allowed in a multi. */
export type Change =
  | Create
  | (Versioned & { readonly kind: "delete" | "check" })
  | (Versioned & { readonly kind: "setData"; readonly data: Uint8Array | null });

/** The operations that are replicated through the log. */
export type Write =
  | Change
  | (Versioned & { readonly kind: "setAcl"; readonly acl: Acl })
  | { readonly kind: "multi"; readonly changes: readonly Change[] }
  | { readonly kind: "sync"; readonly path: string }
  | { readonly kind: "closeSession" };

export interface NodeRead {
  readonly kind: "read";
  readonly op: number;
  readonly path: string;
  readonly watches: boolean;
}

export interface SetWatches {
  readonly kind: "setWatches";
  /** The last zxid that the client has seen. */
  readonly zxid: number;
  readonly data: readonly string[];
  readonly existence: readonly string[];
  readonly children: readonly string[];
  readonly persistent: readonly string[];
  readonly recursive: readonly string[];
}

/** The operations that each server handles from its local tree. */
export type Read =
  | NodeRead
  | SetWatches
  | { readonly kind: "multiRead"; readonly reads: readonly NodeRead[] }
  | { readonly kind: "getEphemerals"; readonly prefix: string }
  | { readonly kind: "addWatch" | "checkWatches" | "removeWatches"; readonly path: string; readonly type: number }
  | { readonly kind: "whoAmI" };

export function readConnect(reader: JuteReader): ConnectRequest {
  reader.int(); // the protocol's version, which is always 0
  const lastZxidSeen = reader.long();
  const timeoutMs = reader.int();
  const sessionId = reader.long();
  const password = reader.buffer() ?? new Uint8Array(0);
  return { lastZxidSeen, timeoutMs, sessionId, password, hasReadOnlyFlag: reader.at < reader.end };
}

/** Returns null if the operation is not a write. */
export function readWrite(op: number, reader: JuteReader): Write | null {
  switch (op) {
    case Op.SET_ACL:
      return { kind: "setAcl", path: reader.string(), acl: reader.acl(), version: reader.int() };
    case Op.MULTI:
      return { kind: "multi", changes: readSeveral(reader, readChange) };
    case Op.SYNC:
      return { kind: "sync", path: reader.string() };
    case Op.CLOSE_SESSION:
      return { kind: "closeSession" };
    case Op.CHECK:
      return null; // only within a multi
    default:
      return readChange(op, reader);
  }
}

function readChange(op: number, reader: JuteReader): Change | null {
  switch (op) {
    case Op.CREATE:
    case Op.CREATE2:
    case Op.CREATE_CONTAINER:
    case Op.CREATE_TTL:
      return {
        kind: "create",
        op,
        path: reader.string(),
        data: reader.buffer(),
        acl: reader.acl(),
        flags: reader.int(),
        ttlMs: op === Op.CREATE_TTL ? reader.long() : -1,
      };
    case Op.DELETE:
      return { kind: "delete", path: reader.string(), version: reader.int() };
    case Op.CHECK:
      return { kind: "check", path: reader.string(), version: reader.int() };
    case Op.SET_DATA:
      return { kind: "setData", path: reader.string(), data: reader.buffer(), version: reader.int() };
    default:
      return null;
  }
}

/** Returns null if the operation is not a read. */
export function readRead(op: number, reader: JuteReader): Read | null {
  switch (op) {
    case Op.EXISTS:
    case Op.GET_DATA:
    case Op.GET_CHILDREN:
    case Op.GET_CHILDREN2:
      return readWatched(op, reader);
    case Op.GET_ACL:
    case Op.GET_ALL_CHILDREN_NUMBER:
      return { kind: "read", op, path: reader.string(), watches: false };
    case Op.MULTI_READ:
      return { kind: "multiRead", reads: readSeveral(reader, readInMulti) };
    case Op.GET_EPHEMERALS:
      return { kind: "getEphemerals", prefix: reader.string() };
    case Op.ADD_WATCH:
      return { kind: "addWatch", path: reader.string(), type: reader.int() };
    case Op.CHECK_WATCHES:
      return { kind: "checkWatches", path: reader.string(), type: reader.int() };
    case Op.REMOVE_WATCHES:
      return { kind: "removeWatches", path: reader.string(), type: reader.int() };
    case Op.SET_WATCHES:
    case Op.SET_WATCHES2: {
      const later = () => (op === Op.SET_WATCHES2 ? reader.strings() : []);
      return {
        kind: "setWatches",
        zxid: reader.long(),
        data: reader.strings(),
        existence: reader.strings(),
        children: reader.strings(),
        persistent: later(),
        recursive: later(),
      };
    }
    case Op.WHO_AM_I:
      return { kind: "whoAmI" };
    default:
      return null;
  }
}

function readWatched(op: number, reader: JuteReader): NodeRead {
  return { kind: "read", op, path: reader.string(), watches: reader.bool() };
}

function readInMulti(op: number, reader: JuteReader): NodeRead | null {
  return op === Op.GET_DATA || op === Op.GET_CHILDREN ? readWatched(op, reader) : null;
}

function readSeveral<Part>(reader: JuteReader, read: (op: number, reader: JuteReader) => Part | null): Part[] {
  const parts: Part[] = [];
  for (;;) {
    const op = reader.int();
    const isEnd = reader.bool();
    reader.int(); // an error code, which only responses use
    if (isEnd) return parts;
    const part = read(op, reader);
    if (part === null) throw new WireError("MALFORMED", `operation ${op} cannot be part of this multi`);
    parts.push(part);
  }
}
