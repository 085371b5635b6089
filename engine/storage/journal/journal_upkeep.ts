import { ignore } from "../../io/async/wait.ts";
import type { Cancel, Clock } from "../../io/clock.ts";
import type { Disk, Soon } from "../../io/disk.ts";
import type { JournalPair } from "./journal_pair.ts";

/** What each file keeps after so many idle periods, in a library or on a disk with less than so much free. */
const IDLE_FILE_BYTES = 1 << 20;
const IDLE_LOOKS_TO_SHRINK = 5;
const FREE_BYTES_MIN = 1 << 30;

export interface UpkeepParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly dir: string;
  readonly settings: { readonly idleMs: number; readonly fileBytes: number; readonly prefillBytesMax: number };
  /** See Syncer. */
  retire(): Promise<void>;
  /** Runs `task` while no block is written. */
  alone(task: () => Promise<void>): Promise<void>;
  /** The volume is distant and has room. There, a block that makes its file grow takes three latencies. */
  wantsPrefill(): boolean;
  freeBuffers(): void;
}

/** JournalUpkeep: empties and shrinks a journal that is idle, and fills its files ahead. An idle one has no timer. */
export class JournalUpkeep {
  readonly #parts: UpkeepParts;
  #stopLooking: Cancel | null = null;
  #shrinking: Promise<void> | null = null;
  #isUsed = false;
  #idleLooks = 0;
  #isStopped = false;

  constructor(parts: UpkeepParts) {
    this.#parts = parts;
  }

  noteUse(pair: JournalPair): void {
    const { clock, settings } = this.#parts;
    this.#isUsed = true;
    if (this.#stopLooking !== null || this.#isStopped) return;
    this.#stopLooking = clock.every(settings.idleMs, () => void this.#look(pair).catch(ignore));
  }

  /** Completes when no truncation is in flight, which could hit the journal of the directory's next owner. */
  stop(): Soon<void> {
    this.#isStopped = true;
    this.#stopLooking?.();
    return this.#shrinking?.catch(ignore);
  }

  async #look(pair: JournalPair): Promise<void> {
    const parts = this.#parts;
    this.#idleLooks = this.#isUsed ? 0 : this.#idleLooks + 1;
    this.#isUsed = false;
    if (this.#idleLooks > 0) {
      await parts.retire();
      await parts.alone(() => (this.#shrinking = this.#shrink(pair)));
    }
    if (!parts.wantsPrefill() || !(await this.#keepsFiles()) || this.#isStopped) return;
    pair.prefill(Math.min(parts.settings.fileBytes, parts.settings.prefillBytesMax), parts.wantsPrefill);
  }

  async #shrink(pair: JournalPair): Promise<void> {
    if (this.#isStopped || this.#isUsed || this.#idleLooks < IDLE_LOOKS_TO_SHRINK || !pair.isVoid) return;
    await pair.shrinkTo((await this.#keepsFiles()) ? this.#parts.settings.fileBytes : IDLE_FILE_BYTES);
    this.#parts.freeBuffers();
    this.#stopLooking?.();
    this.#stopLooking = null;
  }

  async #keepsFiles(): Promise<boolean> {
    const { dir, disk } = this.#parts;
    return disk.hasThreads && (await disk.freeBytesSoon(dir)) >= FREE_BYTES_MIN;
  }
}
