import { EAGAIN } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";

/** All processes of a user share the limit on inotify watches, which is at least 8,192 by default. */
export const WATCHES_MAX = 1024;
/** A watch that was unused for this long makes room. Otherwise, too many busy files would all lose theirs in turn. */
export const WATCH_IDLE_MS = 60_000;

export interface OpenWatch {
  readonly id: number;
  usedAtMs: number;
}

/**
 * OpenWatches: tells that nobody else has had a file open. A watch begins only while that is so, and ends when anybody
 * opens the file, this process included.
 *
 * Owner: the process. It holds one inotify descriptor while files use it. Errors: none; a file then gets no watch.
 */
export class OpenWatches {
  /** Least recently used first. */
  readonly #watches = new Map<number, OpenWatch>();
  readonly #native: Native;
  #fd = -1;

  constructor(native: Native) {
    this.#native = native;
  }

  add(fileFd: number, nowMs: number): OpenWatch | null {
    if (this.#watches.size >= WATCHES_MAX) {
      const [oldest] = this.#watches.values();
      if (nowMs - oldest!.usedAtMs < WATCH_IDLE_MS) return null;
      this.#remove(oldest!);
    }
    if (this.#fd < 0) this.#fd = this.#native.openWatcher();
    const id = this.#fd < 0 ? -1 : this.#native.watchOpens(this.#fd, fileFd);
    if (id < 0) return null;
    const watch = { id, usedAtMs: nowMs };
    this.#watches.set(id, watch);
    return watch;
  }

  isIntact(watch: OpenWatch, nowMs: number): boolean {
    this.#drain();
    if (this.#watches.get(watch.id) !== watch) return false;
    watch.usedAtMs = nowMs;
    this.#watches.delete(watch.id);
    this.#watches.set(watch.id, watch);
    return true;
  }

  /** For a file that is closed. */
  release(watch: OpenWatch | null): void {
    if (watch !== null) this.#remove(watch);
    this.#drain();
    if (this.#watches.size > 0 || this.#fd < 0) return;
    this.#native.close(this.#fd);
    this.#fd = -1;
  }

  #remove(watch: OpenWatch): void {
    if (this.#watches.get(watch.id) !== watch) return;
    this.#watches.delete(watch.id);
    this.#native.unwatchOpens(this.#fd, watch.id);
  }

  #drain(): void {
    while (this.#watches.size > 0) {
      const id = this.#native.nextEndedWatch(this.#fd);
      if (id === -EAGAIN) return;
      if (id > 0) this.#watches.delete(id);
      else for (const watch of this.#watches.values()) this.#remove(watch);
    }
  }
}
