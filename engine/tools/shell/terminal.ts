import { writeSync } from "node:fs";
import { printableLines } from "../../core/base/printable.ts";
import { within } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import type { Terminal } from "./command.ts";
import { LogOutput, writerOf } from "./log_output.ts";
import { systemReason } from "../../io/system/system_reason.ts";

/** Whoever read standard output has closed it, as `head` does: nothing is left to be done. */
export class OutputClosed extends Error {
  override readonly name = "OutputClosed";
  readonly code = "EPIPE";
}

/** Standard output did not take everything: the disk below it is full, say. */
export class OutputFailed extends Error {
  override readonly name = "OutputFailed";

  constructor(cause: Error) {
    super(`cannot write to standard output: ${systemReason(cause)}`, { cause });
  }
}

const STANDARD_OUTPUT = 1;
const STANDARD_ERROR = 2;

/** A pipe takes so much as a whole or not at all (PIPE_BUF). */
const WRITTEN_AT_ONCE_BYTES_MAX = 4096;

/** How long a server that has stopped waits for the readers of its last lines. */
const FLUSH_MS_MAX = 2_000;

/** How a progress line starts: back to the first column, and perhaps erasing the line. */
const REDRAW = /^\r(?:\x1b\[K)?/;

/**
 * Standard output and standard error of this process. Text is written with its control characters escaped,
 * except line feeds and tabs. Bytes are written as they are, unless a terminal would interpret them.
 */
export class ProcessTerminal implements Terminal {
  #failure: Error | null = null;
  #mayContinue: PromiseWithResolvers<void> | null = null;
  /** Of the newest write that was left to the runtime's stream: resolves when it is over, failed or not. */
  #newestWrite: PromiseWithResolvers<void> | null = null;
  #isWatched = false;
  #isErrorWatched = false;
  /** Keeps a character that is split between two writes. */
  #screenDecoder: TextDecoder | null = null;
  /** Set for a server. */
  #logs: { readonly out: LogOutput; readonly error: LogOutput } | null = null;

  get interactive(): boolean {
    return process.stderr.isTTY === true;
  }

  neverWait(onDropped: (lines: number) => void): void {
    const logOf = (descriptor: number): LogOutput => new LogOutput(writerOf(descriptor, new SystemClock()), onDropped);
    this.#logs ??= { out: logOf(STANDARD_OUTPUT), error: logOf(STANDARD_ERROR) };
  }

  /** Resolves to false if a server's readers have not taken its last lines in time. */
  async isFlushed(): Promise<boolean> {
    const pending = [this.#logs?.out, this.#logs?.error].flatMap((log) => log?.draining ?? []);
    if (pending.length === 0) return true;
    return (await keepingAlive(within(new SystemClock(), FLUSH_MS_MAX, Promise.all(pending)))) !== undefined;
  }

  out(text: string | Uint8Array): void {
    let rest = this.#shown(text);
    if (this.#logs !== null) return this.#logs.out.write(Buffer.from(rest));
    if (!this.#isWatched) {
      rest = restOfWriteAtOnce(STANDARD_OUTPUT, rest);
      if (rest.length === 0) return;
      this.#watch();
    }
    if (this.#failure !== null) return;
    const write = Promise.withResolvers<void>();
    this.#newestWrite = write;
    const mayContinue = process.stdout.write(rest, (error) => {
      if (error) this.#fail(error); // the stream's own event comes later
      write.resolve();
    });
    if (!mayContinue) this.#mayContinue ??= Promise.withResolvers();
  }

  error(given: string): void {
    const redraw = REDRAW.exec(given)?.[0] ?? "";
    const text = redraw + printableLines(given.slice(redraw.length));
    if (this.#logs !== null) return this.#logs.error.write(Buffer.from(text));
    const rest = this.#isErrorWatched ? text : restOfWriteAtOnce(STANDARD_ERROR, text);
    if (rest.length === 0) return;
    this.#watchError();
    process.stderr.write(rest);
  }

  drained(): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    return this.#mayContinue?.promise ?? Promise.resolve();
  }

  /** Resolves when standard output has taken everything. Throws OutputClosed, OutputFailed. */
  async finished(): Promise<void> {
    await this.#newestWrite?.promise;
    if (this.#failure !== null) throw this.#failure;
  }

  #shown(output: string | Uint8Array): string | Uint8Array {
    if (typeof output === "string") return printableLines(output);
    if (!process.stdout.isTTY) return output;
    this.#screenDecoder ??= new TextDecoder();
    return printableLines(this.#screenDecoder.decode(output, { stream: true }));
  }

  /**
   * Its reader has gone, or the disk below it is full: there is nobody to tell, and a failure that nobody
   * hears would end a broker. The stream tries again with the next line.
   */
  #watchError(): void {
    if (this.#isErrorWatched) return;
    this.#isErrorWatched = true;
    process.stderr.on("error", () => {});
  }

  #watch(): void {
    this.#isWatched = true;
    process.stdout.on("drain", () => {
      this.#mayContinue?.resolve();
      this.#mayContinue = null;
    });
    process.stdout.on("error", (error) => this.#fail(error));
  }

  #fail(error: Error & { code?: string }): void {
    this.#failure ??= error.code === "EPIPE" ? new OutputClosed(error.message) : new OutputFailed(error);
    this.#mayContinue?.promise.catch(() => {});
    this.#mayContinue?.reject(this.#failure);
    this.#mayContinue = null;
  }
}

/**
 * Short words first: the runtime's stream takes 5 ms to load, which the start of a broker is spared, and its
 * stop. Returns what was not written, because the other side is full or gone, as the stream will tell: all of
 * it, or what a file had no room for.
 */
function restOfWriteAtOnce(descriptor: number, text: string | Uint8Array): Uint8Array {
  const bytes = typeof text === "string" ? new TextEncoder().encode(text) : text;
  if (bytes.length > WRITTEN_AT_ONCE_BYTES_MAX) return bytes;
  try {
    return bytes.subarray(writeSync(descriptor, bytes));
  } catch {
    return bytes;
  }
}
