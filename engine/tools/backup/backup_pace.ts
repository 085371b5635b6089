import { DiskFault } from "../../core/model/errors.ts";
import { pause } from "../../io/clock.ts";
import type { Clock } from "../../io/clock.ts";
import { DIRECT_BLOCK_BYTES } from "../../io/disk.ts";
import type { Disk, DiskFile } from "../../io/disk.ts";
import { Background, isCold } from "../../io/volume/background.ts";
import { UNKNOWN_VOLUME } from "../../io/volume/estimate.ts";
import type { VolumeEstimate } from "../../io/volume/estimate.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { LOCK_FILE } from "../../storage/log/directory_names.ts";

const PROBE_INTERVAL_MS = 1_000;
const PROBES = 3;

/**
 * BackupPace: a backup's Background for one data directory. The node's acks and fsyncs are in another process, so it
 * assumes acks while the directory has a lock file, and takes the volume's latency from small direct reads.
 */
export class BackupPace {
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

  /** Brings the range into the page cache, unless the caller may as well read it at once. It never fails. */
  async prepare(path: string, position: number, length: number): Promise<void> {
    if (length <= 0) return;
    const file = this.#disk.file(path);
    try {
      const source = { file, readableBytes: file.size() };
      if (!isCold(source, position, length)) return;
      await this.#probe();
      if (this.#background.isPacing) await this.#background.warm(source, position, length, pause);
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // the node may have renamed the file
    } finally {
      file.close();
    }
  }

  /** Writes to a file on the directory's volume. Rejects with DiskFault. */
  async write(file: DiskFile, bytes: Uint8Array, start: number): Promise<void> {
    const background = this.#background;
    await this.#probe();
    for (let position = 0, dirtyBytes = 0; position < bytes.length;) {
      const piece = bytes.subarray(position, background.isPacing ? position + background.writeBytes : undefined);
      file.write([piece], start + position);
      position += piece.length;
      dirtyBytes = await background.writeBack(file, dirtyBytes + piece.length, pause);
    }
  }

  async #probe(): Promise<void> {
    if (this.#clock.monotonicMs() - this.#probedMs < PROBE_INTERVAL_MS) return;
    this.#probedMs = this.#clock.monotonicMs();
    if (!this.#disk.exists(`${this.dir}/${LOCK_FILE}`)) return;
    this.#timesSeenRunning++;
    const reader = this.#disk.directReader(`${this.dir}/${META_PROPERTIES_FILE}`);
    try {
      for (let probe = 0; probe < PROBES; probe++) {
        const startMs = this.#clock.monotonicMs();
        await reader.read(0, DIRECT_BLOCK_BYTES);
        const latencyMs = Math.min(this.estimate.latencyMs || Infinity, this.#clock.monotonicMs() - startMs);
        this.estimate = { ...this.estimate, latencyMs, knowsLatency: true };
      }
    } finally {
      reader.close();
    }
  }
}
