import { closeSync, openSync, readSync, unlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const READ_BYTES = 64 << 10;

let filesMade = 0;

/**
 * What a child process prints, both streams, in a file without a name.
 *
 * Not a pipe: now and then Bun 1.4.5 stops reading a child's pipe (its one-shot poll has fired and is not
 * armed again), and a program whose output nobody reads stands still. Kafka did, at one stop in ten.
 */
export class OutputFile {
  readonly descriptor: number;
  readonly #decoder = new TextDecoder();
  readonly #chunk = new Uint8Array(READ_BYTES);
  #position = 0;
  #isOpen = true;

  constructor() {
    const path = join(tmpdir(), `millrace-output-${process.pid}-${filesMade++}`);
    this.descriptor = openSync(path, "ax+", 0o600);
    unlinkSync(path);
  }

  /** What was printed since the last call. */
  readMore(): string {
    let text = "";
    while (this.#isOpen) {
      const bytes = readSync(this.descriptor, this.#chunk, 0, READ_BYTES, this.#position);
      if (bytes === 0) break;
      this.#position += bytes;
      text += this.#decoder.decode(this.#chunk.subarray(0, bytes), { stream: true });
    }
    return text;
  }

  close(): void {
    if (this.#isOpen) closeSync(this.descriptor);
    this.#isOpen = false;
  }
}
