/**
 * The records of the znodes' log. Each begins with its kind; a release that adds one gives it a new number.
 * An entry's zxid is its offset + 1, and its time that of its batch.
 *
 * Any entry may be in the log more than once, because servers resubmit entries that they have not seen applied.
 */
import { DataDirectoryError } from "../../core/model/errors.ts";
import { JuteReader, JuteWriter } from "../wire/jute.ts";
import type { Identity } from "../wire/protocol.ts";

/** Opens a session, whose id is the entry's zxid, or moves one to another connection. */
export interface Attach {
  readonly kind: "attach";
  /** A random number, by which the client's server recognizes its own entry. */
  readonly ticket: number;
  /** 0 opens a new session. */
  readonly session: number;
  readonly password: Uint8Array;
  readonly timeoutMs: number;
  /** The last zxid that the server had applied. A session attached after it is not moved. */
  readonly knownZxid: number;
}

export interface Request {
  readonly kind: "request";
  readonly session: number;
  /** The zxid by which the connection was attached. */
  readonly attachment: number;
  /** Counts the writes of that connection, from 0. */
  readonly number: number;
  readonly allowsTtl: boolean;
  readonly identities: readonly Identity[];
  /** The operation's number and its record, as the client sent them. */
  readonly bytes: Uint8Array;
}

export type Entry =
  | Attach
  | Request
  | { readonly kind: "expire"; readonly session: number }
  /** Deletes a container or TTL znode if it is still expired. */
  | { readonly kind: "reap"; readonly path: string };

const KINDS = ["attach", "request", "expire", "reap"] as const;

const writer = new JuteWriter();

export function encodeEntry(entry: Entry): Uint8Array {
  writer.int(KINDS.indexOf(entry.kind));
  if (entry.kind === "reap") return writer.string(entry.path).take();
  writer.long(entry.session);
  if (entry.kind === "attach") {
    writer.long(entry.ticket).buffer(entry.password).int(entry.timeoutMs).long(entry.knownZxid);
  } else if (entry.kind === "request") {
    writer.long(entry.attachment).long(entry.number).bool(entry.allowsTtl).identities(entry.identities);
    writer.raw(entry.bytes);
  }
  return writer.take();
}

/** Its arrays are views of `bytes`. Throws WireError, and DataDirectoryError for an unknown kind. */
export function decodeEntry(bytes: Uint8Array): Entry {
  const reader = new JuteReader(bytes);
  const kind = KINDS[reader.int()];
  switch (kind) {
    case "attach":
      return {
        kind,
        session: reader.long(),
        ticket: reader.long(),
        password: reader.buffer() ?? new Uint8Array(0),
        timeoutMs: reader.int(),
        knownZxid: reader.long(),
      };
    case "request":
      return {
        kind,
        session: reader.long(),
        attachment: reader.long(),
        number: reader.long(),
        allowsTtl: reader.bool(),
        identities: reader.identities(),
        bytes: bytes.subarray(reader.at),
      };
    case "expire":
      return { kind, session: reader.long() };
    case "reap":
      return { kind, path: reader.string() };
    case undefined:
      throw new DataDirectoryError("NEWER_FORMAT", "a later release wrote these znodes: upgrade");
  }
}
