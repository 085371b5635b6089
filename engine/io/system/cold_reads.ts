import * as fs from "node:fs";
import type { Native } from "../../../native/native.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { Semaphore } from "../async/semaphore.ts";
import type { Clock } from "../clock.ts";
import { READ_LATER_BYTES } from "../disk.ts";
import type { FaultLatch } from "../disk_fault.ts";
import type { Volume } from "../volume/volume.ts";

export interface ColdRead {
  readonly fd: number;
  readonly path: string;
  readonly position: number;
  readonly length: number;
  beforeStep(): void;
}

const BUFFERS_MAX = 8;
/** A volume serves its queue in order, so an fsync waits for all reads in flight: at 125 MiB/s, 4 ms for each step. */
const SHARED_STEP_BYTES = 512 * 1024;
const SHARED_STEPS_AT_ONCE = 2;
/** A read fails after two minutes. They are counted in checks, so that a stopped process does not blame the disk. */
const CHECK_MS = 10_000;
const CHECKS_MAX = 12;

/**
 * ColdReads: the reads of one disk that run off the event loop. While a distant volume also serves fsyncs, they keep
 * its queue short.
 *
 * Errors: DiskFault. ETIMEDOUT does not latch the disk, because a hung read may still return.
 */
export class ColdReads {
  readonly #native: Native;
  readonly #latch: FaultLatch;
  readonly #volume: Volume;
  readonly #clock: Clock;
  readonly #spare: Uint8Array[] = [];
  readonly #buffers = new Semaphore(BUFFERS_MAX);
  readonly #sharedSteps = new Semaphore(SHARED_STEPS_AT_ONCE);
  /** Where warming reads put what nobody looks at; many of them may share it. */
  #discarded: Uint8Array | null = null;
  /** Reads that have timed out, and still hold their thread and buffer. */
  #hungCount = 0;

  constructor(native: Native, latch: FaultLatch, volume: Volume, clock: Clock) {
    this.#native = native;
    this.#latch = latch;
    this.#volume = volume;
    this.#clock = clock;
  }

  /** See FileReader.readLater. */
  read(read: ColdRead, use: (bytes: Uint8Array) => void): Promise<void> {
    return this.#buffers.run(async () => {
      const { fd, length, position } = read;
      const isPooled = length <= READ_LATER_BYTES;
      const target = (isPooled ? this.#spare.pop() : null) ?? new Uint8Array(Math.max(length, READ_LATER_BYTES));
      const isShared = this.#volume.isServingFsyncs && this.#native.isResident(fd, position, length, true) === false;
      use(target.subarray(0, await (isShared ? this.#readInSteps(read, target) : this.#read(read, target))));
      // Not after a failure, because a hung read may still fill it.
      if (isPooled) this.#spare.push(target);
    });
  }

  /** See FileReader.warm. It takes steps, so that the thread pool stays open for syncs. */
  async warm(read: ColdRead): Promise<void> {
    const target = (this.#discarded ??= new Uint8Array(READ_LATER_BYTES));
    const end = read.position + read.length;
    for (let { position } = read, count = -1; position < end && count !== 0; position += count) {
      count = await this.#read({ ...read, position, length: Math.min(end - position, target.length) }, target);
    }
  }

  async #readInSteps(read: ColdRead, target: Uint8Array): Promise<number> {
    let done = 0;
    for (let count = -1; done < read.length && count !== 0; done += count) {
      const step = { ...read, position: read.position + done, length: Math.min(read.length - done, SHARED_STEP_BYTES) };
      count = await this.#sharedSteps.run(() => this.#read(step, target.subarray(done)));
    }
    return done;
  }

  #read({ beforeStep, fd, length, path, position }: ColdRead, target: Uint8Array): Promise<number> {
    if (this.#hungCount >= BUFFERS_MAX) return Promise.reject(new DiskFault("read", path, "ETIMEDOUT"));
    beforeStep();
    return new Promise((resolve, reject) => {
      let checks = 0;
      const stopChecks = this.#clock.every(CHECK_MS, () => {
        if (++checks !== CHECKS_MAX) return;
        this.#hungCount++;
        reject(new DiskFault("read", path, "ETIMEDOUT"));
      });
      fs.read(fd, target, 0, length, position, (error, count) => {
        stopChecks();
        // The descriptor of a hung read was released, so its result may be of another file.
        if (checks >= CHECKS_MAX) this.#hungCount--;
        else if (error === null) resolve(count);
        else reject(this.#latch.capture("read", path, error));
      });
    });
  }
}
