import { assert } from "../../core/base/assert.ts";
import { EventType, OPEN_ACL } from "../wire/protocol.ts";
import type { Acl } from "../wire/protocol.ts";
import { READABLE_ACL, aclBytes } from "./acl.ts";
import { ROOT, SYSTEM_PATHS, parentOf } from "./paths.ts";
import { newZnode } from "./znode.ts";
import type { Znode } from "./znode.ts";

/** A watch event. Only watchers with read permission in `acl` receive it. */
export interface TreeEvent {
  readonly type: EventType;
  readonly path: string;
  readonly acl: Acl;
}

/** The memory of a znode without its path, data and ACL. */
export const ZNODE_BYTES = 500;

const NO_PATHS: ReadonlySet<string> = new Set();

/**
 * Tree: all znodes, by path. It does not validate requests: see writes.ts.
 *
 * Invariants:
 *  T1  in the order of `#nodes`, a parent comes before its children
 *  T2  a znode is passed to `#willChange` before any of its fields but `children` changes
 *
 * Owner: the state of the znodes' quorum.
 */
export class Tree {
  /** The events of all changes since the owner last cleared this array. */
  readonly events: TreeEvent[] = [];
  /** Containers, and znodes with a TTL. */
  readonly expiring = new Set<Znode>();
  readonly #nodes = new Map<string, Znode>();
  readonly #ephemerals = new Map<number, Set<string>>();
  #dataBytes = 0;
  #aclBytes = 0;
  /** Not null within `atomically`. */
  #undo: (() => void)[] | null = null;
  /** While a snapshot is written: znodes as they were when it began. */
  #frozen: Map<Znode, Znode> | null = null;

  /** Creates the tree of a fresh ZooKeeper installation. */
  static initial(): Tree {
    const tree = new Tree();
    for (const path of SYSTEM_PATHS) {
      const isConfig = path === "/zookeeper/config";
      const acl = isConfig ? READABLE_ACL : OPEN_ACL;
      const node = newZnode({ path, data: new Uint8Array(0), acl, owner: 0, ttlMs: 0, zxid: 0, timeMs: 0 });
      if (isConfig) node.aversion = -1;
      tree.link(node);
    }
    return tree;
  }

  get size(): number {
    return this.#nodes.size;
  }

  /** The total size of all paths and data. */
  get dataBytes(): number {
    return this.#dataBytes;
  }

  /** An estimate of the memory. */
  get bytes(): number {
    return this.#dataBytes + this.#aclBytes + ZNODE_BYTES * this.size;
  }

  get ephemeralCount(): number {
    return this.#ephemerals.values().reduce((sum, paths) => sum + paths.size, 0);
  }

  get(path: string): Znode | undefined {
    return this.#nodes.get(path);
  }

  ephemeralsOf(session: number): ReadonlySet<string> {
    return this.#ephemerals.get(session) ?? NO_PATHS;
  }

  create(node: Znode, parent: Znode): void {
    this.#willChange(parent);
    assert(!this.#nodes.has(node.path), "a created znode already exists", node.path);
    parent.creates = (parent.creates + 1) | 0;
    parent.pzxid = node.czxid;
    this.link(node);
    this.#undo?.push(() => this.#unlink(node));
    this.#emitChildEvents(EventType.CREATED, node, parent);
  }

  delete(node: Znode, zxid: number): void {
    assert(this.#nodes.get(node.path) === node, "a deleted znode is not in the tree", node.path);
    const parent = this.#nodes.get(parentOf(node.path))!;
    this.#willChange(parent);
    parent.pzxid = zxid;
    this.#unlink(node);
    this.#undo?.push(() => this.link(node));
    this.#emitChildEvents(EventType.DELETED, node, parent);
  }

  /** Sorted, because the order of the set depends on when a server has loaded a snapshot. */
  deleteEphemerals(session: number, zxid: number): void {
    for (const path of [...this.ephemeralsOf(session)].sort()) this.delete(this.#nodes.get(path)!, zxid);
  }

  setData(node: Znode, data: Uint8Array | null, zxid: number, timeMs: number): void {
    this.#willChange(node);
    this.#dataBytes += (data?.length ?? 0) - (node.data?.length ?? 0);
    node.data = data;
    node.version = (node.version + 1) | 0;
    node.mzxid = zxid;
    node.mtime = timeMs;
    this.events.push({ type: EventType.DATA_CHANGED, path: node.path, acl: node.acl });
  }

  setAcl(node: Znode, acl: Acl): void {
    this.#willChange(node);
    this.#aclBytes += aclBytes(acl) - aclBytes(node.acl);
    node.acl = acl;
    node.aversion = (node.aversion + 1) | 0;
  }

  /** All changes of `work` are undone, with their events, if it returns false. */
  atomically(work: () => boolean): boolean {
    assert(this.#undo === null, "atomic tree changes are nested");
    const dataBytes = this.#dataBytes;
    const eventCount = this.events.length;
    const undo: (() => void)[] = (this.#undo = []);
    const isDone = work();
    this.#undo = null;
    if (isDone) return true;
    for (const step of undo.reverse()) step();
    this.#dataBytes = dataBytes;
    this.events.length = eventCount;
    return false;
  }

  /** Adds a znode as it is, without an event or a change of its parent's fields. */
  link(node: Znode): void {
    const { owner, path } = node;
    if (path !== ROOT) {
      const parent = this.#nodes.get(parentOf(path));
      assert(parent !== undefined, "a znode without a parent", path); // T1
      (parent.children ??= new Set()).add(node);
    }
    this.#nodes.set(path, node);
    this.#aclBytes += aclBytes(node.acl);
    this.#dataBytes += path.length + (node.data?.length ?? 0);
    if (node.ttlMs !== 0) this.expiring.add(node);
    if (owner !== 0) this.#ephemerals.set(owner, (this.#ephemerals.get(owner) ?? new Set<string>()).add(path));
  }

  /** All znodes as they are now, parents first, even if the tree changes during the iteration. */
  frozen(): Iterable<Znode> {
    const before = (this.#frozen = new Map<Znode, Znode>());
    return this.#thaw([...this.#nodes.values()], before);
  }

  *#thaw(nodes: readonly Znode[], before: Map<Znode, Znode>): Generator<Znode> {
    try {
      for (const node of nodes) yield before.get(node) ?? node;
    } finally {
      if (this.#frozen === before) this.#frozen = null;
    }
  }

  #unlink(node: Znode): void {
    const { owner, path } = node;
    const parent = this.#nodes.get(parentOf(path))!;
    parent.children!.delete(node);
    if (parent.children!.size === 0) parent.children = null;
    this.#nodes.delete(path);
    this.#aclBytes -= aclBytes(node.acl);
    this.#dataBytes -= path.length + (node.data?.length ?? 0);
    this.expiring.delete(node);
    const owned = this.#ephemerals.get(owner);
    if (owned?.delete(path) === true && owned.size === 0) this.#ephemerals.delete(owner);
  }

  /** T2 */
  #willChange(node: Znode): void {
    if (this.#frozen?.has(node) === false) this.#frozen.set(node, { ...node });
    if (this.#undo === null) return;
    const { children: _, ...fields } = node;
    this.#undo.push(() => Object.assign(node, fields));
  }

  #emitChildEvents(type: EventType, child: Znode, parent: Znode): void {
    const ofParent = { type: EventType.CHILDREN_CHANGED, path: parent.path, acl: parent.acl };
    this.events.push({ type, path: child.path, acl: child.acl }, ofParent);
  }
}
