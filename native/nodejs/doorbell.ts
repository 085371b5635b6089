import { NativeError } from "../errno.ts";
import type { ShimSymbols } from "../symbols.ts";
import { IS_DENO, addon } from "./addon.ts";

/**
 * Doorbell: calls JavaScript from the event loop whenever a descriptor is readable. See node_watch.c.
 *
 * Owner: whoever has the descriptor, and closes this first. Errors: the constructor throws NativeError.
 */
export class Doorbell {
  /** Null once it is closed. */
  #handle: number | null;
  #isHeld = true;

  constructor(_c: ShimSymbols, fd: number, ring: () => void) {
    const handle = addon().watch(
      fd,
      () => {
        try {
          ring();
        } catch (error) {
          // Node-API would leave the exception pending and never report it.
          queueMicrotask(() => {
            throw error;
          });
        }
      },
      Number(IS_DENO),
    );
    if (handle < 0) throw new NativeError("poll", handle);
    this.#handle = handle;
  }

  /** Whether it keeps the process alive. */
  hold(isHeld: boolean): void {
    if (isHeld === this.#isHeld || this.#handle === null) return;
    this.#isHeld = isHeld;
    addon().hold(this.#handle, Number(isHeld));
  }

  close(): void {
    if (this.#handle !== null) addon().unwatch(this.#handle);
    this.#handle = null;
  }
}
