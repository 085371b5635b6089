/**
 * Applies writes to the tree. The outcome is deterministic, so every server computes the same one from the entry. The
 * checks run in ZooKeeper's order, which determines the error that a client gets.
 */
import type { JuteWriter } from "../wire/jute.ts";
import { ANY_VERSION, Op, Permission, ZkError } from "../wire/protocol.ts";
import type { Identity } from "../wire/protocol.ts";
import type { Change, Create, Write } from "../wire/requests.ts";
import { aclBytes, permits, storedAcl } from "./acl.ts";
import { SYSTEM_PATHS, isValidPath, parentOf, sequenceSuffix } from "./paths.ts";
import { ZNODE_BYTES } from "./tree.ts";
import type { Tree } from "./tree.ts";
import { CONTAINER, childCount, newZnode, writeStat } from "./znode.ts";
import type { Znode } from "./znode.ts";

export interface WriteContext {
  readonly tree: Tree;
  readonly session: number;
  readonly identities: readonly Identity[];
  readonly zxid: number;
  /** The time on the leader's clock. */
  readonly timeMs: number;
  /** ZooKeeper's extendedTypesEnabled, as set on the server that received the request. */
  readonly allowsTtl: boolean;
  /** Gets the body of the response, unless there is an error. */
  readonly out: JuteWriter;
}

/** The create flags, in order: persistent, ephemeral, both sequential, container, TTL, TTL sequential. */
const FLAGS_MAX = 6;
const EPHEMERAL_FLAGS: readonly number[] = [1, 3];
const SEQUENTIAL_FLAGS: readonly number[] = [2, 3, 6];
const TTL_FLAGS: readonly number[] = [5, 6];
const TTL_MS_MAX = 2 ** 40 - 1;

export function executeWrite(write: Exclude<Write, { kind: "closeSession" }>, context: WriteContext): ZkError {
  switch (write.kind) {
    case "multi":
      return multi(write.changes, context);
    case "setAcl":
      return setAcl(write, context);
    case "sync":
      context.out.string(write.path);
      return ZkError.OK;
    default:
      return change(write, context);
  }
}

/** About how much the write would add to `tree.bytes`. */
export function addedBytes(write: Write, tree: Tree): number {
  if (write.kind === "multi") return write.changes.reduce((sum, each) => sum + addedBytes(each, tree), 0);
  if (write.kind === "closeSession") return 0;
  const node = tree.get(write.path);
  if (write.kind === "setAcl") return aclBytes(write.acl) - aclBytes(node?.acl ?? write.acl);
  if (write.kind === "setData") return node === undefined ? 0 : (write.data?.length ?? 0) - (node.data?.length ?? 0);
  // Clients make sure of a path by creating it, and expect NODE_EXISTS.
  if (write.kind !== "create" || (node !== undefined && !SEQUENTIAL_FLAGS.includes(write.flags))) return 0;
  return ZNODE_BYTES + write.path.length + (write.data?.length ?? 0) + aclBytes(write.acl);
}

function change(request: Change, context: WriteContext): ZkError {
  if (request.kind === "create") return create(request, context);
  if (request.kind === "delete") return remove(request, context);
  if (!isValidPath(request.path)) return ZkError.BAD_ARGUMENTS;
  const node = allowed(request.path, request.kind === "setData" ? Permission.WRITE : Permission.READ, context);
  if (typeof node === "number") return node;
  if (!isVersion(request.version, node.version)) return ZkError.BAD_VERSION;
  if (request.kind !== "setData") return ZkError.OK;
  context.tree.setData(node, copyOf(request.data), context.zxid, context.timeMs);
  writeStat(context.out, node);
  return ZkError.OK;
}

function create(request: Create, context: WriteContext): ZkError {
  const { flags, op } = request;
  const { identities, out, session, timeMs, tree, zxid } = context;
  if (!isKnown(flags)) return ZkError.BAD_ARGUMENTS;
  const hasTtl = TTL_FLAGS.includes(flags);
  if (hasTtl && !context.allowsTtl) return ZkError.UNIMPLEMENTED;
  if (hasTtl ? request.ttlMs <= 0 || request.ttlMs > TTL_MS_MAX : request.ttlMs >= 0) return ZkError.BAD_ARGUMENTS;
  if (!hasParent(request.path)) return ZkError.BAD_ARGUMENTS;
  const acl = storedAcl(request.acl, identities);
  if (acl === null) return ZkError.INVALID_ACL;
  const parent = allowed(parentOf(request.path), Permission.CREATE, context);
  if (typeof parent === "number") return parent;
  const path = SEQUENTIAL_FLAGS.includes(flags) ? request.path + sequenceSuffix(parent.creates) : request.path;
  if (!isValidPath(path)) return ZkError.BAD_ARGUMENTS;
  if (tree.get(path) !== undefined) return ZkError.NODE_EXISTS;
  if (parent.owner !== 0) return ZkError.NO_CHILDREN_FOR_EPHEMERALS;
  const ttlMs = op === Op.CREATE_CONTAINER ? CONTAINER : hasTtl ? request.ttlMs : 0;
  const owner = ttlMs === 0 && EPHEMERAL_FLAGS.includes(flags) ? session : 0;
  const node = newZnode({ path, data: copyOf(request.data), acl, owner, ttlMs, zxid, timeMs });
  tree.create(node, parent);
  out.string(path);
  if (op !== Op.CREATE) writeStat(out, node);
  return ZkError.OK;
}

function remove({ path, version }: { path: string; version: number }, context: WriteContext): ZkError {
  if (!hasParent(path) || SYSTEM_PATHS.includes(path)) return ZkError.BAD_ARGUMENTS;
  const parent = allowed(parentOf(path), Permission.DELETE, context);
  if (typeof parent === "number") return parent;
  const node = context.tree.get(path);
  if (node === undefined) return ZkError.NO_NODE;
  if (!isVersion(version, node.version)) return ZkError.BAD_VERSION;
  if (childCount(node) > 0) return ZkError.NOT_EMPTY;
  context.tree.delete(node, context.zxid);
  return ZkError.OK;
}

function setAcl(request: Extract<Write, { kind: "setAcl" }>, context: WriteContext): ZkError {
  if (!isValidPath(request.path)) return ZkError.BAD_ARGUMENTS;
  const acl = storedAcl(request.acl, context.identities);
  if (acl === null) return ZkError.INVALID_ACL;
  const node = allowed(request.path, Permission.ADMIN, context);
  if (typeof node === "number") return node;
  if (!isVersion(request.version, node.aversion)) return ZkError.BAD_VERSION;
  context.tree.setAcl(node, acl);
  writeStat(context.out, node);
  return ZkError.OK;
}

/** A multi that fails has no error of its own: each of its results has one. */
function multi(changes: readonly Change[], context: WriteContext): ZkError {
  const { out, tree } = context;
  if (changes.some((each) => each.kind === "create" && !isKnown(each.flags))) return ZkError.MARSHALLING;
  const start = out.length;
  let doneCount = 0;
  let error = ZkError.OK as ZkError;
  const isDone = tree.atomically(() =>
    changes.every((each) => {
      out.int(resultType(each)).bool(false).int(ZkError.OK);
      error = change(each, context);
      if (error === ZkError.OK) doneCount++;
      return error === ZkError.OK;
    }),
  );
  if (!isDone) {
    out.length = start;
    for (let at = 0; at < changes.length; at++) {
      writeFailure(out, at < doneCount ? ZkError.OK : at === doneCount ? error : ZkError.RUNTIME_INCONSISTENCY);
    }
  }
  endResults(out);
  return ZkError.OK;
}

export function writeFailure(out: JuteWriter, error: ZkError): void {
  out.int(Op.ERROR).bool(false).int(error).int(error);
}

export function endResults(out: JuteWriter): void {
  out.int(-1).bool(true).int(-1);
}

function resultType(request: Change): number {
  if (request.kind === "create") return request.op === Op.CREATE ? Op.CREATE : Op.CREATE2;
  return request.kind === "delete" ? Op.DELETE : request.kind === "check" ? Op.CHECK : Op.SET_DATA;
}

function allowed(path: string, permission: number, { identities, tree }: WriteContext): Znode | ZkError {
  const node = tree.get(path);
  if (node === undefined) return ZkError.NO_NODE;
  return permits(node.acl, permission, identities) ? node : ZkError.NO_AUTH;
}

function isKnown(flags: number): boolean {
  return flags >= 0 && flags <= FLAGS_MAX;
}

function hasParent(path: string): boolean {
  return path.includes("/") && !path.includes("\0");
}

function isVersion(wanted: number, actual: number): boolean {
  return wanted === ANY_VERSION || wanted === actual;
}

/** A view would keep the whole batch in memory. */
export function copyOf(data: Uint8Array | null): Uint8Array | null {
  return data === null ? null : new Uint8Array(data);
}
