import type { RunScan } from "../../../native/scan.ts";
import { writeInt32 } from "../../core/base/int64.ts";
import type { DiskFile } from "../../io/disk.ts";
import { NO_EPOCH } from "../../core/model/offsets.ts";
import type { LeaderEpoch, Offset } from "../../core/model/offsets.ts";
import { CONTROL_BIT, LEADER_EPOCH_AT } from "../../core/model/record_batch.ts";
import type { EpochHistory } from "./epoch_history.ts";
import { trueEpoch } from "./epoch_verdict.ts";
import type { EpochClaims } from "./epoch_verdict.ts";
import type { LogEnvironment } from "../segment/log_environment.ts";

export interface MenderOptions {
  readonly environment: LogEnvironment;
  /** The history from the checkpoint file, separate from the one that the scan extends. */
  readonly stored: EpochHistory;
  /** In the metadata log, every epoch starts with a control batch unless a snapshot has replaced it. */
  readonly isMetadata: boolean;
}

/**
 * Repairs the leader epochs of the batches that recovery scans. No checksum covers the epoch, and replicas rely on it
 * to find where their logs diverge.
 *
 * Owner: one recovery, which passes batches in log order. Errors: DiskFault.
 */
export class EpochMender {
  /** One message per repaired batch. */
  readonly notes: string[] = [];
  readonly #options: MenderOptions;
  /** The epochs of the previous batch. */
  readonly #before = { own: NO_EPOCH, stored: NO_EPOCH };
  /** The end offset of the previous batch; null before the first. */
  #nextOffset: number | null = null;
  #nextPath: string | null = null;

  constructor(options: MenderOptions) {
    this.#options = options;
  }

  /** The scan of a segment begins at `offset`. `nextPath`: the log file that follows; null: none does. */
  begin(file: DiskFile, offset: Offset, nextPath: string | null): void {
    if (file.path !== this.#nextPath) {
      this.#before.own = this.#before.stored = this.#options.stored.epochAt((offset - 1) as Offset);
    }
    this.#nextPath = nextPath;
  }

  /** Returns the correct epoch of the batch at `position`, and repairs the header on disk if it differs. */
  mend(file: DiskFile, scan: RunScan, row: number, position: number): LeaderEpoch {
    const {
      environment: { hasPeers },
      isMetadata,
    } = this.#options;
    const before = this.#before;
    const own = scan.leaderEpoch[row]! as LeaderEpoch;
    const lastOffset = scan.lastOffset[row]! as Offset;
    const stored = this.#options.stored.epochAt(lastOffset);
    let epoch = own;
    // Messages of earlier formats have no such field.
    if (own !== NO_EPOCH && (own !== before.own || stored !== before.stored)) {
      const after = this.#after(file, position + scan.size[row]!, lastOffset);
      const mayBeginEpoch = isMetadata
        ? (scan.attributes[row]! & CONTROL_BIT) !== 0 || scan.baseOffset[row] !== this.#nextOffset
        : hasPeers;
      epoch = trueEpoch({ own, stored, before, after, mayBeginEpoch }) as LeaderEpoch;
    }
    if (epoch !== own) {
      const field = new Uint8Array(Int32Array.BYTES_PER_ELEMENT);
      writeInt32(field, 0, epoch);
      file.write([field], position + LEADER_EPOCH_AT);
      file.syncNow();
      this.notes.push(`${file.path}: leader epoch ${own} at byte ${position} repaired to ${epoch}`);
    }
    before.own = epoch;
    before.stored = stored;
    this.#nextOffset = lastOffset + 1;
    return epoch;
  }

  #after(file: DiskFile, position: number, lastOffset: Offset): EpochClaims | null {
    if (position < file.size() || this.#nextPath === null) return this.#claimsAt(file, position, lastOffset);
    const next = this.#options.environment.disk.file(this.#nextPath);
    try {
      return this.#claimsAt(next, 0, lastOffset);
    } finally {
      next.close();
    }
  }

  /** Returns null unless a batch with offsets above `lastOffset` starts at `position`. */
  #claimsAt(file: DiskFile, position: number, lastOffset: Offset): EpochClaims | null {
    const {
      environment: { scanner },
      stored,
    } = this.#options;
    scanner.start(file, position, file.size());
    if (!scanner.next() || scanner.baseOffset <= lastOffset) return null;
    return { own: scanner.leaderEpoch, stored: stored.epochAt(scanner.lastOffset) };
  }
}
