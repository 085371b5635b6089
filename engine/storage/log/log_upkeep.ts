import type { Soon } from "../../io/disk.ts";
import { type Steps, andThen, inOrder } from "../../io/file_steps.ts";
import type { LogParts } from "./log_parts.ts";

/** Writes an open log's indexes and producer state, to shorten recovery and shutdown. Fails with DiskFault. */
export class LogUpkeep {
  readonly #parts: LogParts;

  constructor(parts: LogParts) {
    this.#parts = parts;
  }

  /** Lets recovery start here instead of at the front of the active segment. It does not wait for fsync. */
  checkpoint(): Soon<void> {
    if (!this.#parts.log.isOpen) return;
    const { aids, log, writer } = this.#parts;
    return writer.run(() => aids.checkpoint(log.logStartOffset));
  }

  /** See LogParts. */
  get changes(): number {
    return this.#parts.changes;
  }

  /** Recovery has scanned the log, and nothing has changed it since. */
  get isJustRecovered(): boolean {
    return this.#parts.log.recovery.scannedSegments > 0 && this.#parts.changes === 1 && !this.isTidy;
  }

  /** The files are as a clean shutdown leaves them. */
  get isTidy(): boolean {
    return this.#parts.changes === this.#parts.tidyChanges;
  }

  /** The first step of tidy_logs.ts. Returns the change count for the other two, or null to skip this log. */
  tidyFiles(): Soon<number | null> {
    const { log, segments } = this.#parts;
    if (!log.isOpen || segments.active === null || this.isTidy || segments.isSwapping) return null;
    const { aids, changes, epochFile, writer } = this.#parts;
    const plan = (): Steps => inOrder(epochFile.storeIfLagging(), this.#unlessChanged(changes, aids.trim()));
    return andThen(writer.run(plan), () => changes);
  }

  /** The caller has flushed the first step. */
  tidyProducers(changes: number): Soon<void> {
    if (!this.#parts.log.isOpen) return;
    const { aids, log, writer } = this.#parts;
    return writer.run(() => this.#unlessChanged(changes, aids.keepProducers(log.logStartOffset, false)));
  }

  /** The caller has flushed both steps. */
  tidied(changes: number): void {
    this.#parts.tidyChanges = Math.max(this.#parts.tidyChanges, changes);
  }

  *#unlessChanged(changes: number, steps: Steps): Steps {
    if (this.#parts.changes === changes) yield* steps;
  }
}
