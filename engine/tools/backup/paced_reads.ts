import { DiskFault } from "../../core/model/errors.ts";
import { pause } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import { DIRECT_BLOCK_BYTES } from "../../io/disk.ts";
import type { Disk } from "../../io/disk.ts";
import { Background, isCold } from "../../io/volume/background.ts";
import { UNKNOWN_VOLUME } from "../../io/volume/estimate.ts";
import type { VolumeEstimate } from "../../io/volume/estimate.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { LOCK_FILE } from "../../storage/log/directory_names.ts";

const PROBE_INTERVAL_MS = 1_000;
const PROBES = 3;

/**
 * PacedReads: a backup's Background for one data directory. The node's acks and fsyncs are in another process, so it
 * assumes acks while the directory has a lock file, and takes the volume's latency from small direct reads.
 *
 * Errors: none. The caller's own read meets them.
 */
export class PacedReads {
  readonly dir: string;
  estimate: VolumeEstimate = UNKNOWN_VOLUME;
  readonly #disk: Disk;
  readonly #clock: Clock;
  readonly #background: Background;
  #probedMs = -Infinity;
  #timesSeenRunning = 0;

  constructor(disk: Disk, dir: string, clock: Clock) {
    this.dir = dir;
    this.#disk = disk;
    this.#clock = clock;
    this.#background = new Background({
      volume: this,
      nowMs: () => clock.monotonicMs(),
      ackCount: () => this.#timesSeenRunning,
    });
  }

  /** Brings the range into the page cache, unless the caller may as well read it at once. */
  async prepare(path: string, position: number, length: number): Promise<void> {
    if (length <= 0) return;
    const file = this.#disk.file(path);
    try {
      if (!isCold(file, position, length)) return;
      if (this.#clock.monotonicMs() - this.#probedMs >= PROBE_INTERVAL_MS) await this.#probe();
      if (this.#background.isPacing) await this.#background.warm(file, position, length, pause);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the node may have renamed the file
    } finally {
      file.close();
    }
  }

  async #probe(): Promise<void> {
    this.#probedMs = this.#clock.monotonicMs();
    if (!this.#disk.exists(`${this.dir}/${LOCK_FILE}`)) return;
    this.#timesSeenRunning++;
    const reader = this.#disk.directReader(`${this.dir}/${META_PROPERTIES_FILE}`);
    try {
      for (let probe = 0; probe < PROBES; probe++) {
        const startMs = this.#clock.monotonicMs();
        await reader.read(0, DIRECT_BLOCK_BYTES);
        const latencyMs = Math.min(this.estimate.latencyMs || Infinity, this.#clock.monotonicMs() - startMs);
        this.estimate = { ...this.estimate, latencyMs };
      }
    } finally {
      reader.close();
    }
  }
}
