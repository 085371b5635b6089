import { alignedBytes } from "../../../native/builtins.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { TRIAL_MS_MAX } from "../../core/model/volume_report.ts";
import type { Throughput } from "../../core/model/volume_report.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { allOf } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import { PAGE_BYTES, REQUEST_BYTES_MAX } from "../../io/volume/volume.ts";
import { TRIAL_FILE } from "../log/directory_names.ts";

/** So many writes are in flight at most, each with the target's bytes for so long. That bounds the delay of an ack. */
const WRITERS = 4;
const WRITE_MS_MAX = 8;
const PAUSE_MS = 10;

export interface VolumeTrialOptions {
  readonly place: { readonly dir: string; readonly disk: Disk };
  readonly clock: Clock;
  readonly lifetime: Lifetime;
  readonly logger: Logger;
  readonly random: Random;
}

interface Run {
  readonly file: DiskFile;
  readonly pages: Uint8Array;
  readonly endMs: number;
  plannedMs: number;
  /** What `Volume.done` should have reached by then. */
  dueBytes: number;
  dueRequests: number;
  /** The test writes in flight. */
  pendingBytes: number;
  pendingRequests: number;
}

/**
 * VolumeTrial: tops the load of one volume up to the controller's target, to show that it can carry so much.
 * The writes go to 1 MiB of a file that is unlinked at once.
 *
 * Owner: ClusterMember. Errors: none; a disk fault ends the trial, which then shows nothing.
 */
export class VolumeTrial {
  readonly #options: VolumeTrialOptions;
  #target: Throughput | null = null;
  #isRunning = false;

  constructor(options: VolumeTrialOptions) {
    this.#options = options;
  }

  /** Called with each heartbeat response. Null ends the trial. */
  follow(target: Throughput | null): void {
    this.#target = target;
    if (target !== null && !this.#isRunning && this.#options.place.disk.fault === null) void this.#run();
  }

  async #run(): Promise<void> {
    const { logger, place } = this.#options;
    const file = place.disk.file(`${place.dir}/${TRIAL_FILE}`);
    this.#isRunning = true;
    try {
      await file.createSoon("keep");
      file.borrow();
      try {
        await file.removeSoon();
        await this.#load(file);
      } finally {
        file.giveBack();
      }
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error;
      logger.warn("test writes to a volume failed", { dir: place.dir, reason: error.message });
    } finally {
      file.close();
      this.#isRunning = false;
    }
  }

  async #load(file: DiskFile): Promise<void> {
    const { clock, logger, place, random } = this.#options;
    logger.info("test writes check whether this volume has more to spare than a saturated one", { dir: place.dir });
    const pages = alignedBytes(REQUEST_BYTES_MAX, PAGE_BYTES);
    // A volume that compresses would get through zeros at any rate.
    const words = new Uint16Array(pages.buffer, pages.byteOffset, pages.length / 2);
    for (let at = 0; at < words.length; at++) words[at] = random.below(0x10000);
    const { bytes: dueBytes, requests: dueRequests } = place.disk.volume.done;
    const plannedMs = clock.monotonicMs();
    const endMs = plannedMs + TRIAL_MS_MAX;
    const run = { file, pages, endMs, plannedMs, dueBytes, dueRequests, pendingBytes: 0, pendingRequests: 0 };
    const writers = Array.from({ length: WRITERS }, (_, index) => this.#write(run, index * REQUEST_BYTES_MAX));
    await allOf(writers);
  }

  async #write(run: Run, position: number): Promise<void> {
    const { clock, lifetime } = this.#options;
    while (this.#target !== null && !lifetime.isStopped && clock.monotonicMs() < run.endMs) {
      const bytes = this.#nextBytes(run, this.#target);
      if (bytes === 0) {
        await lifetime.sleep(PAUSE_MS);
        continue;
      }
      run.pendingBytes += bytes;
      run.pendingRequests++;
      await run.file.writeDurably({ pages: run.pages.subarray(0, bytes), zeroBytes: 0, position });
      run.pendingBytes -= bytes;
      run.pendingRequests--;
    }
  }

  /** Returns 0 while the volume's load is at the target. */
  #nextBytes(run: Run, target: Throughput): number {
    const { clock, place } = this.#options;
    const nowMs = clock.monotonicMs();
    run.dueBytes += target.bytesPerMs * (nowMs - run.plannedMs);
    run.dueRequests += target.requestsPerMs * (nowMs - run.plannedMs);
    run.plannedMs = nowMs;
    const { done } = place.disk.volume;
    const bytes = run.dueBytes - done.bytes - run.pendingBytes;
    const requests = run.dueRequests - done.requests - run.pendingRequests;
    if (bytes < PAGE_BYTES && requests < 1) return 0;
    const size = Math.min(bytes / Math.max(1, requests), WRITE_MS_MAX * target.bytesPerMs, REQUEST_BYTES_MAX);
    return Math.max(1, Math.floor(size / PAGE_BYTES)) * PAGE_BYTES;
  }
}
