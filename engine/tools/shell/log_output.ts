/** A server's standard output or standard error, which never makes it wait for the reader. */
import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { ignore, sleep } from "../../io/async/wait.ts";
import { descriptorSink } from "../../io/bun/programs.ts";
import type { Clock } from "../../io/clock.ts";

const QUEUED_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 50;

/** Returns a promise if the reader has not taken all bytes yet. Throws or rejects if it is gone, or the disk full. */
export type Write = (bytes: Uint8Array) => Promise<unknown> | null;

/** LogOutput: writes line by line, so that the lines of processes that share a pipe do not mix. Errors: none. */
export class LogOutput {
  readonly #write: Write;
  readonly #onDropped: (lines: number) => void;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #dropped = 0;
  /** Null while the reader keeps up. */
  #draining: Promise<void> | null = null;

  /** `onDropped` is called when the reader has caught up. */
  constructor(write: Write, onDropped: (lines: number) => void) {
    this.#write = write;
    this.#onDropped = onDropped;
  }

  get draining(): Promise<void> | null {
    return this.#draining;
  }

  write(line: Uint8Array): void {
    if (this.#draining === null) {
      const pending = this.#attempt(line);
      if (pending !== null) this.#draining = this.#drainAfter(pending);
    } else if (this.#dropped > 0 || this.#queuedBytes + line.length > QUEUED_BYTES_MAX) {
      this.#dropped++;
    } else {
      this.#queue.push(line);
      this.#queuedBytes += line.length;
    }
  }

  async #drainAfter(pending: Promise<unknown>): Promise<void> {
    await pending;
    for (let line = this.#queue.shift(); line !== undefined; line = this.#queue.shift()) {
      this.#queuedBytes -= line.length;
      await this.#attempt(line);
    }
    const dropped = this.#dropped;
    [this.#draining, this.#dropped] = [null, 0];
    if (dropped > 0) this.#onDropped(dropped);
  }

  /** There is nobody to tell of a failure, and the next line tries again. */
  #attempt(line: Uint8Array): Promise<unknown> | null {
    try {
      return this.#write(line)?.catch(ignore) ?? null;
    } catch {
      return null;
    }
  }
}

/**
 * The descriptor's own O_NONBLOCK is no help: every process that has inherited it can clear that flag, and every spawn
 * does. So a pipe or terminal is opened again, and the runtime sends to a socket with MSG_DONTWAIT.
 */
export function writerOf(descriptor: number, clock: Clock): Write {
  // Windows has no such flag, and fstat may refuse an inherited handle.
  if (process.platform === "win32") return streamWriter(descriptor === 1 ? process.stdout : process.stderr);
  const stats = fstatSync(descriptor);
  if (stats.isSocket()) return descriptorSink(descriptor);
  if (!stats.isFIFO() && !stats.isCharacterDevice()) return retrying(descriptor, clock);
  try {
    const flags = constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;
    return retrying(openSync(`/proc/self/fd/${descriptor}`, flags), clock);
  } catch {
    return descriptorSink(descriptor);
  }
}

function streamWriter(stream: NodeJS.WriteStream): Write {
  stream.on("error", ignore);
  return (bytes) => {
    const { promise, resolve } = Promise.withResolvers();
    return stream.write(bytes, resolve) ? null : promise;
  };
}

function retrying(descriptor: number, clock: Clock): Write {
  const finish = async (bytes: Uint8Array): Promise<void> => {
    for (let rest = bytes; rest.length > 0; rest = restOfWrite(descriptor, rest)) await sleep(clock, RETRY_MS);
  };
  return (bytes) => {
    const rest = restOfWrite(descriptor, bytes);
    return rest.length === 0 ? null : finish(rest);
  };
}

function restOfWrite(descriptor: number, bytes: Uint8Array): Uint8Array {
  try {
    return bytes.subarray(writeSync(descriptor, bytes));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return bytes;
    throw error;
  }
}
