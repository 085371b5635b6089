import type { Socket, UnixSocketOptions } from "bun";
import { assert } from "../../engine/core/base/assert.ts";

/** Slot and result of a job that is over, as the threads tell it. */
const RESULT_BYTES = 2 * Int32Array.BYTES_PER_ELEMENT;

/**
 * ThreadChannel: hears the results of native threads, two words each, on a socket that the event loop reads.
 * See `open_channel` in threads.c.
 *
 * Owner: who started the threads, and closes this after they have ended. By itself it does not keep the
 * process alive; `hold` does, for as long as somebody waits for a result and has nothing else that would.
 */
export class ThreadChannel {
  readonly #onResult: (slot: number, result: number) => void;
  #socket: Socket | null = null;
  #isHeld = false;
  #isClosed = false;

  /** Takes the descriptor over. */
  constructor(fd: number, onResult: (slot: number, result: number) => void) {
    this.#onResult = onResult;
    const socket = {
      open: (opened: Socket) => {
        this.#socket = opened;
        if (!this.#isHeld) opened.unref();
        if (this.#isClosed) opened.terminate();
      },
      data: (_: Socket, bytes: Uint8Array) => this.#read(bytes),
      // Bun would swallow what `onResult` throws.
      error: (_: Socket, error: Error) => queueMicrotask(() => {
        throw error;
      }),
    };
    // Bun takes an open socket, its types know only of names.
    void Bun.connect({ fd, socket } as unknown as UnixSocketOptions);
  }

  hold(): void {
    this.#isHeld = true;
    this.#socket?.ref();
  }

  release(): void {
    this.#isHeld = false;
    this.#socket?.unref();
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.terminate();
  }

  #read(bytes: Uint8Array): void {
    assert(bytes.length % RESULT_BYTES === 0, "part of a result", bytes.length);
    const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = 0; at < bytes.length; at += RESULT_BYTES) {
      this.#onResult(words.getInt32(at, true), words.getInt32(at + 4, true));
    }
  }
}
