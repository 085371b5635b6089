/**
 * Reads the `version-2` folders of an Apache ZooKeeper: its newest complete snapshot and the log after it. A
 * snapshot is fuzzy, so a transaction may already be reflected in it. Errors: DataDirectoryError.
 */
import { readInt32, readUint32 } from "../core/base/int64.ts";
import { DataDirectoryError } from "../core/model/errors.ts";
import { WireError } from "../core/wire/wire_error.ts";
import type { DiskLookup } from "../io/disk.ts";
import { sharedAcl } from "./tree/acl.ts";
import { ROOT, parentOf } from "./tree/paths.ts";
import { Tree } from "./tree/tree.ts";
import { copyOf } from "./tree/writes.ts";
import { CONTAINER, newZnode } from "./tree/znode.ts";
import type { Znode } from "./tree/znode.ts";
import { JuteReader } from "./wire/jute.ts";
import { OPEN_ACL, Op } from "./wire/protocol.ts";

export interface Imported {
  /** Without ephemeral znodes: sessions cannot be carried over. */
  readonly tree: Tree;
  /** Higher than any zxid that ZooKeeper has issued. */
  readonly zxid: number;
}

interface Snapshot {
  readonly nodes: Map<string, Znode>;
  readonly zxid: number;
}

interface Numbered {
  readonly path: string;
  readonly zxid: number;
}

const SNAPSHOT_MAGIC = 0x5a4b534e;
const LOG_MAGIC = 0x5a4b4c47;
const FILE_HEADER_BYTES = 16;
const END_OF_TRANSACTION = 0x42;
const EPHEMERAL = 1;

export interface Version2Place {
  readonly dataDir: string;
  readonly logDir: string;
  /** snapshot.trust.empty */
  readonly trustsEmptySnapshot: boolean;
}

/** The upper half of a zxid is its epoch. */
export const EPOCH_ZXIDS = 2 ** 32;

/** The zxid of ZooKeeper's last write, without reading its snapshots. 0: it has stored nothing there. */
export function lastZxidIn(disk: DiskLookup, { dataDir, logDir }: Version2Place): number {
  const ofSnapshot = filesOf(disk, dataDir, "snapshot").at(-1)?.zxid ?? 0;
  const logs = [...new Set([dataDir, logDir])].flatMap((dir) => filesOf(disk, dir, "log"));
  let last = 0;
  for (const { path } of logs.sort((one, other) => other.zxid - one.zxid)) {
    for (const reader of transactionsOf(disk.readAll(path)!, path)) last = headerOf(reader).zxid;
    if (last > 0) break;
  }
  return Math.max(ofSnapshot, last);
}

function headerOf(reader: JuteReader): Record<"op" | "timeMs" | "zxid", number> {
  reader.long(); // the session
  reader.int(); // its request number
  const zxid = reader.long();
  const timeMs = reader.long();
  const op = reader.int();
  return { zxid, timeMs, op };
}

export function readVersion2(disk: DiskLookup, place: Version2Place): Imported {
  const { dataDir, logDir } = place;
  const snapshots = filesOf(disk, dataDir, "snapshot");
  const logs = filesOf(disk, logDir, "log");
  if (disk.realPath(dataDir) !== disk.realPath(logDir) && filesOf(disk, dataDir, "log").length > 0) {
    throw damaged(`${dataDir}/version-2`, "it has transaction logs: remove dataLogDir, or move them there");
  }
  if (!disk.isDirectory(`${logDir}/version-2`)) {
    throw damaged(`${logDir}/version-2`, "it is missing: check dataLogDir, and that its disk is mounted");
  }
  const { nodes, zxid } =
    snapshots.length === 0 ? emptySnapshot(logs, place) : newestSnapshot(disk, snapshots, dataDir);
  let last = zxid;
  for (const { path } of logs.slice(
    Math.max(
      0,
      logs.findLastIndex((log) => log.zxid <= zxid),
    ),
  )) {
    for (const reader of transactionsOf(disk.readAll(path)!, path)) {
      const { op, timeMs, zxid: own } = headerOf(reader);
      if (own <= last) continue;
      // ZooKeeper counts from 1 in each epoch, without gaps.
      if (own !== last + 1 && own % EPOCH_ZXIDS > 1)
        throw damaged(path, `the transactions before 0x${own.toString(16)} are missing`);
      replay(nodes, op, reader, (last = own), timeMs);
    }
  }
  const tree = new Tree();
  for (const node of [...nodes.values()].sort((one, other) => one.path.length - other.path.length)) {
    const parent = tree.get(parentOf(node.path));
    if (parent === undefined && node.path !== ROOT) continue;
    if (node.owner === 0) tree.link(node);
    else parent!.pzxid = last + 1;
  }
  // This znode lists ZooKeeper's servers, and Curator would connect to those.
  const config = tree.get("/zookeeper/config");
  if (config?.data?.length) tree.setData(config, new Uint8Array(0), last + 1, config.mtime);
  return { tree, zxid: last + 1 };
}

/** Oldest first. */
function filesOf(disk: DiskLookup, dir: string, kind: string): Numbered[] {
  const folder = `${dir}/version-2`;
  const names = disk.isDirectory(folder) ? disk.list(folder).filter((name) => name.startsWith(`${kind}.`)) : [];
  return names
    .map((name) => ({ path: `${folder}/${name}`, zxid: parseInt(name.slice(kind.length + 1), 16) }))
    .sort((one, other) => one.zxid - other.zxid);
}

/** ZooKeeper 3.4 writes its first snapshot only after about 100,000 transactions. */
function emptySnapshot(logs: readonly Numbered[], { dataDir, trustsEmptySnapshot }: Version2Place): Snapshot {
  const isWhole = logs[0]?.zxid === 1 || logs[0]?.zxid === EPOCH_ZXIDS + 1;
  if (!isWhole && !trustsEmptySnapshot) {
    const advice = "check dataDir, or set snapshot.trust.empty=true if there never was one";
    throw damaged(`${dataDir}/version-2`, `it has no snapshot, and its log begins late: ${advice}`);
  }
  const nodes = Array.from(Tree.initial().frozen(), (node) => newZnode({ ...node, zxid: 0, timeMs: 0 }));
  return { nodes: new Map(nodes.map((node) => [node.path, node])), zxid: 0 };
}

function newestSnapshot(disk: DiskLookup, files: readonly Numbered[], dir: string): Snapshot {
  for (const { path, zxid } of files.toReversed()) {
    if (/\.(gz|snappy)$/.test(path)) {
      throw damaged(path, "it is compressed: run ZooKeeper once without snapshot.compression.method");
    }
    try {
      const nodes = readSnapshot(disk.readAll(path)!);
      if (nodes !== null) return { nodes, zxid };
    } catch (error) {
      if (!(error instanceof WireError)) throw error; // ZooKeeper died while it wrote: an older one will do
    }
  }
  throw damaged(`${dir}/version-2`, "it has no whole snapshot");
}

/** Returns null if the snapshot is corrupt. */
function readSnapshot(bytes: Uint8Array): Map<string, Znode> | null {
  if (new JuteReader(bytes).int() !== SNAPSHOT_MAGIC) return null;
  const reader = new JuteReader(bytes, FILE_HEADER_BYTES);
  reader.list(() => [reader.long(), reader.int()]); // sessions
  const acls = new Map(reader.list(() => [reader.long(), sharedAcl(reader.acl())] as const));
  const nodes = new Map<string, Znode>();
  for (let path = reader.string(); path !== ROOT; path = reader.string()) {
    const data = copyOf(reader.buffer());
    const acl = acls.get(reader.long()) ?? OPEN_ACL;
    const czxid = reader.long();
    const mzxid = reader.long();
    const ctime = reader.long();
    const mtime = reader.long();
    const version = reader.int();
    const creates = reader.int();
    const aversion = reader.int();
    const { owner, ttlMs } = lifeOf(reader.int(), reader.int() >>> 0);
    const node = newZnode({ path: path || ROOT, data, acl, owner, ttlMs, zxid: czxid, timeMs: ctime });
    nodes.set(node.path, Object.assign(node, { mzxid, mtime, version, creates, aversion, pzxid: reader.long() }));
  }
  return adler32(bytes.subarray(0, reader.at)) === reader.long() && nodes.has(ROOT) ? nodes : null;
}

/** Decodes the two halves of ZooKeeper's `ephemeralOwner`. */
function lifeOf(high: number, low: number): Pick<Znode, "owner" | "ttlMs"> {
  if (high === -(2 ** 31) && low === 0) return { owner: 0, ttlMs: CONTAINER };
  if (high >>> 8 === 0xff0000) return { owner: 0, ttlMs: (high & 0xff) * 2 ** 32 + low };
  return { owner: high === 0 && low === 0 ? 0 : EPHEMERAL, ttlMs: 0 };
}

/** A truncated transaction ends the file: ZooKeeper crashed before acknowledging it. */
function* transactionsOf(bytes: Uint8Array, path: string): Generator<JuteReader> {
  if (bytes.length < FILE_HEADER_BYTES) return;
  if (new JuteReader(bytes).int() !== LOG_MAGIC) throw damaged(path, "it is no transaction log");
  const reader = new JuteReader(bytes, FILE_HEADER_BYTES);
  while (reader.end - reader.at > 12) {
    const checksum = reader.long();
    const length = reader.int();
    if (length <= 0 || bytes[reader.at + length] !== END_OF_TRANSACTION) {
      if (hasTransactionAfter(bytes, reader.at)) throw damaged(path, `it is damaged at byte ${reader.at}`);
      return;
    }
    const transaction = bytes.subarray(reader.at, reader.at + length);
    if (adler32(transaction) !== checksum) throw damaged(path, `the checksum at byte ${reader.at} is wrong`);
    yield new JuteReader(transaction);
    reader.at += length + 1;
  }
}

function hasTransactionAfter(bytes: Uint8Array, from: number): boolean {
  for (let at = from; (at = bytes.indexOf(END_OF_TRANSACTION, at) + 1) > 0 && at + 12 < bytes.length;) {
    const start = at + 12;
    const end = at + 12 + readInt32(bytes, at + 8);
    const isFramed = readInt32(bytes, at) === 0 && end > start && bytes[end] === END_OF_TRANSACTION;
    if (isFramed && adler32(bytes.subarray(start, end)) === readUint32(bytes, at + 4)) return true;
  }
  return false;
}

function replay(nodes: Map<string, Znode>, op: number, reader: JuteReader, zxid: number, timeMs: number): void {
  const remove = (path: string): void => {
    const parent = nodes.get(parentOf(path));
    if (parent !== undefined) parent.pzxid = Math.max(parent.pzxid, zxid);
    nodes.delete(path);
  };
  switch (op) {
    case Op.CREATE:
    case Op.CREATE2:
    case Op.CREATE_CONTAINER:
    case Op.CREATE_TTL: {
      const path = reader.string();
      const data = copyOf(reader.buffer());
      const acl = sharedAcl(reader.acl());
      const owner = (op === Op.CREATE || op === Op.CREATE2) && reader.bool() ? EPHEMERAL : 0;
      const creates = reader.int();
      const ttlMs = op === Op.CREATE_TTL ? reader.long() : op === Op.CREATE_CONTAINER ? CONTAINER : 0;
      const parent = nodes.get(parentOf(path));
      if (parent === undefined) return;
      if (creates > parent.creates) Object.assign(parent, { creates, pzxid: zxid });
      if (!nodes.has(path)) nodes.set(path, newZnode({ path, data, acl, owner, ttlMs, zxid, timeMs }));
      return;
    }
    case Op.DELETE:
    case Op.DELETE_CONTAINER:
      return remove(reader.string());
    case Op.CLOSE_SESSION:
      return (reader.at < reader.end ? reader.strings() : []).forEach(remove);
    case Op.SET_DATA:
    case Op.RECONFIG: {
      const node = nodes.get(reader.string()) ?? {};
      return void Object.assign(node, {
        data: copyOf(reader.buffer()),
        version: reader.int(),
        mzxid: zxid,
        mtime: timeMs,
      });
    }
    case Op.SET_ACL:
      return void Object.assign(nodes.get(reader.string()) ?? {}, {
        acl: sharedAcl(reader.acl()),
        aversion: reader.int(),
      });
    case Op.MULTI: {
      const parts = reader.list(() => [reader.int(), reader.buffer() ?? new Uint8Array(0)] as const);
      if (parts.some(([type]) => type === Op.ERROR)) return;
      for (const [type, bytes] of parts) replay(nodes, type, new JuteReader(bytes), zxid, timeMs);
    }
  }
}

function adler32(bytes: Uint8Array): number {
  let low = 1;
  let high = 0;
  for (let at = 0; at < bytes.length; at++) {
    low = (low + bytes[at]!) % 65_521;
    high = (high + low) % 65_521;
  }
  return high * 65_536 + low;
}

function damaged(path: string, reason: string): DataDirectoryError {
  return new DataDirectoryError("DAMAGED", `ZooKeeper's ${path} cannot be imported: ${reason}`);
}
