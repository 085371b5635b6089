/** Receive buffers that are overwritten as early as the reactor's slabs could be, so that a missing pin shows. */
import { setPooled } from "../../../engine/io/pins.ts";

const OVERWRITTEN = 0xdb;

export class ReceiveBuffer {
  readonly bytes: Uint8Array;
  readonly byteLength: number;
  /** The socket's loan counts as the first. */
  pins = 1;

  constructor(received: Uint8Array) {
    this.bytes = new Uint8Array(received);
    this.byteLength = received.length;
    setPooled(this.bytes.buffer, this);
  }

  pin(): void {
    if (this.pins++ === 0) throw new Error("a buffer is pinned after it was overwritten");
  }

  unpin(): void {
    if (this.pins === 0) throw new Error("a buffer is unpinned without a pin");
    if (--this.pins === 0) this.bytes.fill(OVERWRITTEN);
  }
}

/** What a server socket has lent to its handler. */
export class Loans {
  #loans: { buffer: ReceiveBuffer; end: number }[] = [];
  #deliveredBytes = 0;

  get isLending(): boolean {
    return this.#loans.length > 0;
  }

  lend(received: Uint8Array): Uint8Array {
    const buffer = new ReceiveBuffer(received);
    this.#loans.push({ buffer, end: (this.#deliveredBytes += received.length) });
    return buffer.bytes;
  }

  giveBack(neededBytes: number): void {
    while (this.isLending && this.#loans[0]!.end <= this.#deliveredBytes - neededBytes) {
      this.#loans.shift()!.buffer.unpin();
    }
  }

  keep(): void {
    this.#loans = [];
  }
}
