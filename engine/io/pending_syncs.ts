/** The fsyncs that began between two checks and have not returned. */
export interface SyncCohort {
  pending: number;
}

/**
 * Counts the fsyncs of one disk that are under way, so that a periodic check can tell how old the oldest is.
 * Age is counted in checks, not in time: an fsync costs no clock read, and a process that was stopped does
 * not blame the disk for the pause.
 */
export class PendingSyncs {
  /** The bytes covered by pending and by completed fsyncs. */
  pendingBytes = 0;
  syncedBytes = 0;
  pendingCount = 0;
  endedCount = 0;
  #current: SyncCohort = { pending: 0 };
  #older: { readonly cohort: SyncCohort; readonly check: number }[] = [];
  #checks = 0;

  /** The caller passes the result and the same `bytes` to `end` when the fsync returns. */
  begin(bytes = 0): SyncCohort {
    this.pendingBytes += bytes;
    this.pendingCount++;
    this.#current.pending++;
    return this.#current;
  }

  end(cohort: SyncCohort, bytes = 0): void {
    this.pendingBytes -= bytes;
    this.syncedBytes += bytes;
    this.pendingCount--;
    this.endedCount++;
    cohort.pending--;
  }

  async during<Result>(sync: Promise<Result>): Promise<Result> {
    const cohort = this.begin();
    try {
      return await sync;
    } finally {
      this.end(cohort);
    }
  }

  /** How many whole intervals between checks the oldest pending fsync has lasted. */
  check(): number {
    const check = ++this.#checks;
    if (this.#current.pending > 0) {
      this.#older.push({ cohort: this.#current, check });
      this.#current = { pending: 0 };
    }
    if (this.#older.length > 0) this.#older = this.#older.filter(({ cohort }) => cohort.pending > 0);
    return check - (this.#older[0]?.check ?? check);
  }
}
