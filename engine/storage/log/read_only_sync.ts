import { DiskFault } from "../../core/model/errors.ts";
import { SYNC_STAGE } from "../../io/disk_fault.ts";
import type { ForeignSegment } from "../segment/foreign_segment.ts";

/** Fsyncs what a reader finds in another process's log, because the files do not say whether their owner has. */
export class ReadOnlySync {
  readonly #sync: (path: string) => void;
  #durableEnd: number;
  /** A second fsync would succeed without having written anything. */
  #fault: DiskFault | null = null;

  constructor(sync: (path: string) => void, recoveryPoint: number) {
    this.#sync = sync;
    this.#durableEnd = recoveryPoint;
  }

  /** The journal has the records below `journaledEnd`. Throws DiskFault. */
  cover(segments: readonly ForeignSegment[], directories: readonly string[], journaledEnd: number): void {
    if (this.#fault !== null) throw this.#fault;
    const from = Math.max(this.#durableEnd, journaledEnd);
    const end = segments.at(-1)!.readableEnd;
    const unsynced = end > from ? segments.filter(({ readableEnd }) => readableEnd > from) : [];
    try {
      for (const { file } of unsynced) this.#sync(file.path);
      if (unsynced.some(({ baseOffset }) => baseOffset >= from)) for (const dir of directories) this.#sync(dir);
    } catch (error) {
      if (error instanceof DiskFault && error.stage === SYNC_STAGE) this.#fault = error;
      throw error;
    }
    this.#durableEnd = end;
  }
}
