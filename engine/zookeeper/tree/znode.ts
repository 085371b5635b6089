import type { JuteWriter } from "../wire/jute.ts";
import type { Acl } from "../wire/protocol.ts";

/** For `ttlMs`: the znode is deleted when it has had children, and has none left. */
export const CONTAINER = -1;

/** Only the Tree may mutate a znode that is linked into it. */
export interface Znode {
  readonly path: string;
  /** Never written to: a change replaces the array. */
  data: Uint8Array | null;
  acl: Acl;
  readonly czxid: number;
  mzxid: number;
  pzxid: number;
  readonly ctime: number;
  mtime: number;
  version: number;
  aversion: number;
  /** Children that were ever created: the next sequence number. */
  creates: number;
  /** The session of an ephemeral znode; else 0. */
  readonly owner: number;
  /** 0: none. */
  readonly ttlMs: number;
  children: Set<Znode> | null;
}

export interface NewZnode extends Pick<Znode, "path" | "data" | "acl" | "owner" | "ttlMs"> {
  readonly zxid: number;
  readonly timeMs: number;
}

export function newZnode({ acl, data, owner, path, timeMs, ttlMs, zxid }: NewZnode): Znode {
  return {
    path,
    data,
    acl,
    czxid: zxid,
    mzxid: zxid,
    pzxid: zxid,
    ctime: timeMs,
    mtime: timeMs,
    version: 0,
    aversion: 0,
    creates: 0,
    owner,
    ttlMs,
    children: null,
  };
}

export function childCount({ children }: Znode): number {
  return children === null ? 0 : children.size;
}

/** Whether a container or a znode with a TTL is due to be deleted. */
export function hasExpired(node: Znode, nowMs: number): boolean {
  if (node.ttlMs === 0 || childCount(node) > 0) return false;
  return node.ttlMs === CONTAINER ? node.creates !== 0 : nowMs - node.mtime > node.ttlMs;
}

/** Its `cversion` counts creates and deletes of children. */
export function writeStat(out: JuteWriter, node: Znode): void {
  const count = childCount(node);
  out
    .long(node.czxid)
    .long(node.mzxid)
    .long(node.ctime)
    .long(node.mtime)
    .int(node.version)
    .int(2 * node.creates - count)
    .int(node.aversion)
    .long(node.owner)
    .int(node.data?.length ?? 0)
    .int(count)
    .long(node.pzxid);
}
