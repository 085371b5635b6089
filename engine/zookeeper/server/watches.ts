import { assert } from "../../core/base/assert.ts";
import { ROOT, parentOf } from "../tree/paths.ts";
import { EventType } from "../wire/protocol.ts";

/** The first two fire once. */
export const WatchKind = { DATA: 1, CHILDREN: 2, PERSISTENT: 4, RECURSIVE: 8, ANY: 15 } as const;

const { CHILDREN, DATA, PERSISTENT, RECURSIVE } = WatchKind;

/** The watches on a path that an event of that path fires. */
const FIRED: Readonly<Record<EventType, number>> = {
  [EventType.CREATED]: DATA | PERSISTENT | RECURSIVE,
  [EventType.DELETED]: WatchKind.ANY,
  [EventType.DATA_CHANGED]: DATA | PERSISTENT | RECURSIVE,
  [EventType.CHILDREN_CHANGED]: CHILDREN | PERSISTENT,
};

/** The memory overhead of a watch, excluding its path. */
const WATCH_BYTES = 100;

/** This server's watches, indexed by path and by watcher. */
export class Watches<Watcher> {
  readonly #byPath = new Map<string, Map<Watcher, number>>();
  readonly #byWatcher = new Map<Watcher, { readonly paths: Set<string>; bytes: number }>();
  #recursiveCount = 0;

  get count(): number {
    return this.#byWatcher.values().reduce((sum, { paths }) => sum + paths.size, 0);
  }

  /** Estimates the memory used by the watcher's watches. */
  bytesOf(watcher: Watcher): number {
    return this.#byWatcher.get(watcher)?.bytes ?? 0;
  }

  has(watcher: Watcher, path: string, kinds: number): boolean {
    return (this.#kindsOf(watcher, path) & kinds) !== 0;
  }

  add(watcher: Watcher, path: string, kinds: number): void {
    this.#set(watcher, path, this.#kindsOf(watcher, path) | kinds);
  }

  remove(watcher: Watcher, path: string, kinds: number): void {
    this.#set(watcher, path, this.#kindsOf(watcher, path) & ~kinds);
  }

  forget(watcher: Watcher): void {
    for (const path of this.#byWatcher.get(watcher)?.paths ?? []) this.#set(watcher, path, 0);
    assert(this.bytesOf(watcher) === 0, "a watcher without watches is still charged for memory");
    this.#byWatcher.delete(watcher);
  }

  /** Returns the watchers to notify (null or empty if none), and removes the one-time watches that fired. */
  fire(type: EventType, path: string): Set<Watcher> | null {
    const direct = this.#byPath.get(path);
    const looksUp = this.#recursiveCount > 0 && type !== EventType.CHILDREN_CHANGED;
    if (direct === undefined && !looksUp) return null;
    const notified = new Set<Watcher>();
    for (const [watcher, kinds] of direct ?? []) {
      if ((kinds & FIRED[type]) === 0) continue;
      notified.add(watcher);
      this.#set(watcher, path, kinds & ~(FIRED[type] & (DATA | CHILDREN)));
    }
    for (let above = path; looksUp && above !== ROOT;) {
      above = parentOf(above);
      for (const [watcher, kinds] of this.#byPath.get(above) ?? [])
        if ((kinds & RECURSIVE) !== 0) notified.add(watcher);
    }
    return notified;
  }

  #kindsOf(watcher: Watcher, path: string): number {
    return this.#byPath.get(path)?.get(watcher) ?? 0;
  }

  #set(watcher: Watcher, path: string, kinds: number): void {
    const before = this.#kindsOf(watcher, path);
    if (kinds === before) return;
    this.#recursiveCount += ((kinds & RECURSIVE) - (before & RECURSIVE)) / RECURSIVE;
    const watchers = this.#byPath.get(path) ?? new Map<Watcher, number>();
    const own = this.#byWatcher.get(watcher) ?? { paths: new Set<string>(), bytes: 0 };
    if (kinds === 0) {
      watchers.delete(watcher);
      if (watchers.size === 0) this.#byPath.delete(path);
      own.paths.delete(path);
      own.bytes -= path.length + WATCH_BYTES;
      return;
    }
    this.#byPath.set(path, watchers.set(watcher, kinds));
    this.#byWatcher.set(watcher, own);
    own.paths.add(path);
    if (before === 0) own.bytes += path.length + WATCH_BYTES;
  }
}
