/** The records of a snapshot of the znodes: all sessions, then all znodes with parents first. */
import { DataDirectoryError } from "../../core/model/errors.ts";
import { sharedAcl } from "../tree/acl.ts";
import type { Tree } from "../tree/tree.ts";
import { copyOf } from "../tree/writes.ts";
import { newZnode } from "../tree/znode.ts";
import type { Znode } from "../tree/znode.ts";
import { JuteReader, JuteWriter } from "../wire/jute.ts";

export interface Session {
  /** The zxid that opened it. */
  readonly id: number;
  readonly password: Uint8Array;
  timeoutMs: number;
  /** The zxid that attached the session to its current connection. */
  attachment: number;
  /** The sequence number of that connection's next write. */
  nextNumber: number;
}

export interface Contents {
  readonly tree: Tree;
  readonly sessions: Map<number, Session>;
}

const SESSION = 0;
const ZNODE = 1;

/** Captures the contents at the time of the call. */
export function snapshotRecords({ sessions, tree }: Contents): Iterable<Uint8Array> {
  return recordsOf(
    Array.from(sessions.values(), (session) => ({ ...session })),
    tree.frozen(),
  );
}

function* recordsOf(sessions: readonly Session[], nodes: Iterable<Znode>): Generator<Uint8Array> {
  const out = new JuteWriter();
  for (const { attachment, id, nextNumber, password, timeoutMs } of sessions) {
    yield out.int(SESSION).long(id).buffer(password).int(timeoutMs).long(attachment).long(nextNumber).take();
  }
  for (const node of nodes) {
    out.int(ZNODE).string(node.path).buffer(node.data).acl(node.acl).long(node.owner).long(node.ttlMs);
    out.long(node.czxid).long(node.ctime).long(node.mzxid).long(node.mtime).long(node.pzxid);
    yield out.int(node.version).int(node.aversion).int(node.creates).take();
  }
}

export function addRecord({ sessions, tree }: Contents, bytes: Uint8Array): void {
  const record = decodeRecord(bytes);
  if ("path" in record) tree.link(record);
  else sessions.set(record.id, record);
}

export function decodeRecord(record: Uint8Array): Session | Znode {
  const reader = new JuteReader(record);
  const kind = reader.int();
  if (kind === SESSION) {
    return {
      id: reader.long(),
      password: copyOf(reader.buffer())!,
      timeoutMs: reader.int(),
      attachment: reader.long(),
      nextNumber: reader.long(),
    };
  }
  if (kind !== ZNODE) throw new DataDirectoryError("NEWER_FORMAT", "a later release wrote these znodes: upgrade");
  const node = newZnode({
    path: reader.string(),
    data: copyOf(reader.buffer()),
    acl: sharedAcl(reader.acl()),
    owner: reader.long(),
    ttlMs: reader.long(),
    zxid: reader.long(),
    timeMs: reader.long(),
  });
  node.mzxid = reader.long();
  node.mtime = reader.long();
  node.pzxid = reader.long();
  node.version = reader.int();
  node.aversion = reader.int();
  node.creates = reader.int();
  return node;
}
