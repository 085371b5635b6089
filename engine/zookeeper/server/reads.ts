/** Serves reads from the server's local tree and registers their watches. */
import { SASL_SUPER, permits, shownAcl } from "../tree/acl.ts";
import { ROOT, nameOf } from "../tree/paths.ts";
import type { Tree, TreeEvent } from "../tree/tree.ts";
import { endResults, writeFailure } from "../tree/writes.ts";
import { childCount, writeStat } from "../tree/znode.ts";
import type { Znode } from "../tree/znode.ts";
import type { JuteWriter } from "../wire/jute.ts";
import { EventType, OPEN_ACL, Op, Permission, ZkError } from "../wire/protocol.ts";
import type { Identity } from "../wire/protocol.ts";
import type { NodeRead, Read, SetWatches } from "../wire/requests.ts";
import { WatchKind } from "./watches.ts";
import type { Watches } from "./watches.ts";

export interface Watcher {
  /** The watcher checks its own read permission. `frame` avoids encoding the event once per watcher. */
  notify(event: TreeEvent, frame: Uint8Array | null): void;
}

export interface ReadContext {
  readonly tree: Tree;
  readonly watches: Watches<Watcher>;
  readonly watcher: Watcher;
  readonly session: number;
  readonly identities: readonly Identity[];
  /** Gets the body of the response, unless there is an error. */
  readonly out: JuteWriter;
}

const { CHILDREN, DATA, PERSISTENT, RECURSIVE } = WatchKind;
/** Watch kinds, indexed by the mode of addWatch and by the type of checkWatches and removeWatches. */
const ADDED: readonly number[] = [PERSISTENT, RECURSIVE];
const NAMED: readonly (number | undefined)[] = [undefined, CHILDREN, DATA, WatchKind.ANY, PERSISTENT, RECURSIVE];

/** A small multiRead can ask for one large znode again and again. */
const MULTI_READ_BYTES_MAX = 32 * 1024 * 1024;

export function executeRead(read: Read, context: ReadContext): ZkError {
  const { identities, out, session, tree, watcher, watches } = context;
  switch (read.kind) {
    case "read":
      return readNode(read, context);
    case "multiRead":
      return readSeveral(read.reads, context);
    case "setWatches":
      setWatches(read, context);
      return ZkError.OK;
    case "getEphemerals": {
      const prefix = meansAll(read.prefix) ? ROOT : read.prefix;
      const paths = [...tree.ephemeralsOf(session)].filter((path) => path.startsWith(prefix));
      out.strings(paths.length, paths);
      return ZkError.OK;
    }
    case "addWatch":
      if (ADDED[read.type] === undefined) return ZkError.MARSHALLING;
      watches.add(watcher, read.path, ADDED[read.type]!);
      out.int(ZkError.OK);
      return ZkError.OK;
    case "checkWatches":
    case "removeWatches": {
      const kinds = NAMED[read.type];
      if (kinds === undefined) return ZkError.MARSHALLING;
      if (!watches.has(watcher, read.path, kinds)) return ZkError.NO_WATCHER;
      if (read.kind === "removeWatches") watches.remove(watcher, read.path, kinds);
      return ZkError.OK;
    }
    case "whoAmI":
      out.identities(
        identities
          .filter((identity) => identity !== SASL_SUPER)
          .map(({ id, scheme }) => ({ scheme, id: scheme === "digest" ? id.split(":", 1)[0]! : id })),
      );
      return ZkError.OK;
  }
}

function readNode({ op, path, watches: isWatched }: NodeRead, context: ReadContext): ZkError {
  const { identities, out, tree, watcher, watches } = context;
  if (op === Op.EXISTS && path.includes("\0")) return ZkError.BAD_ARGUMENTS;
  const node = tree.get(path);
  const needed = op === Op.GET_ACL ? Permission.READ | Permission.ADMIN : Permission.READ;
  if (node !== undefined && !permits(node.acl, needed, identities)) return ZkError.NO_AUTH;
  if (isWatched && (node !== undefined || op === Op.EXISTS)) {
    watches.add(watcher, path, op === Op.EXISTS || op === Op.GET_DATA ? DATA : CHILDREN);
  }
  if (node === undefined) return ZkError.NO_NODE;
  if (op === Op.GET_DATA) out.buffer(node.data);
  else if (op === Op.GET_ACL) out.acl(shownAcl(node.acl, identities));
  else if (op === Op.GET_ALL_CHILDREN_NUMBER) out.int(countBelow(tree, node));
  else if (op !== Op.EXISTS)
    out.strings(childCount(node), node.children?.values().map(({ path }) => nameOf(path)) ?? []);
  if (op !== Op.GET_CHILDREN && op !== Op.GET_ALL_CHILDREN_NUMBER) writeStat(out, node);
  return ZkError.OK;
}

/** ZooKeeper trims the prefix for this check only, and Java trims control characters too. */
function meansAll(prefix: string): boolean {
  const kept = [...prefix].filter((character) => character > " ").join("");
  return kept === "" || kept === ROOT;
}

function countBelow(tree: Tree, top: Znode): number {
  if (top.path === ROOT) return tree.size - 1;
  const nodes = [top];
  for (const { children } of nodes) for (const child of children ?? []) nodes.push(child);
  return nodes.length - 1;
}

/** Each read has its own result, and none sets a watch. */
function readSeveral(reads: readonly NodeRead[], context: ReadContext): ZkError {
  const { out } = context;
  for (const read of reads) {
    const start = out.length;
    out.int(read.op).bool(false).int(ZkError.OK);
    const error = readNode({ ...read, watches: false }, context);
    if (out.length > MULTI_READ_BYTES_MAX) return ZkError.MARSHALLING;
    if (error === ZkError.OK) continue;
    out.length = start;
    writeFailure(out, error);
  }
  endResults(out);
  return ZkError.OK;
}

/** Restores a reconnected client's watches, and immediately fires one-time watches that missed a change. */
function setWatches(request: SetWatches, { tree, watcher, watches }: ReadContext): void {
  const renew = (paths: readonly string[], kind: number, missed: (node?: Znode) => EventType | null): void => {
    for (const path of paths) {
      const node = tree.get(path);
      const type = missed(node);
      if (type === null) watches.add(watcher, path, kind);
      else watcher.notify({ type, path, acl: node?.acl ?? OPEN_ACL }, null);
    }
  };
  const since = (field: "mzxid" | "pzxid", type: EventType) => (node?: Znode) =>
    node === undefined ? EventType.DELETED : node[field] > request.zxid ? type : null;
  renew(request.data, DATA, since("mzxid", EventType.DATA_CHANGED));
  renew(request.existence, DATA, (node) => (node === undefined ? null : EventType.CREATED));
  renew(request.children, CHILDREN, since("pzxid", EventType.CHILDREN_CHANGED));
  renew(request.persistent, PERSISTENT, () => null);
  renew(request.recursive, RECURSIVE, () => null);
}
