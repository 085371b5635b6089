import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { DiskFault } from "../../core/model/errors.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import type { HoldState } from "../../io/retention_hold.ts";
import { CLOCK_NOTE_FILE, formatClockNote, guessLastRun, readClockNote } from "../../storage/directory/clock_note.ts";
import { firstDirectory } from "../../storage/directory/machine_directory.ts";
import type { DirectoryPlace } from "./several_directories.ts";

/** After a crash this counts as downtime, so it is well below DOWNTIME_MS_MAX. */
const NOTE_AGE_MS_MAX = 600_000;

/** Carries the time for expiry from one run of a node to the next. */
export class ClockMemory {
  readonly #expiry: ExpiryClock;
  readonly #place: DirectoryPlace;
  #noted: HoldState | null;
  #writing: Promise<void> | null = null;

  /** Before anything expires. `logPlace` is one of log.dirs, and `slot` is machine.slot. Throws DiskFault. */
  constructor(expiry: ExpiryClock, place: DirectoryPlace, logPlace: DirectoryPlace, slot: number) {
    this.#expiry = expiry;
    this.#place = place;
    this.#noted = readClockNote(place.disk, place.dir);
    // A broker that `--brokers` has just added gets its partitions from the first, with what that one holds back.
    const ofFirst = (): HoldState | null =>
      slot > FIRST_SLOT ? readClockNote(place.disk, firstDirectory(place.dir, slot)) : null;
    const last =
      this.#noted ?? ofFirst() ?? (logPlace.disk.fault === null ? guessLastRun(logPlace.disk, logPlace.dir) : null);
    if (last !== null) expiry.hold.resume(last);
  }

  /** In the background. */
  save(): void {
    const state = this.#writing === null ? this.#news() : null;
    if (state !== null) this.#writing = this.#write(state, false).finally(() => (this.#writing = null));
  }

  async saveForStop(): Promise<void> {
    await this.#writing;
    const state = this.#news();
    if (state !== null) await this.#write(state, true);
  }

  /** Null: the note is recent, or cannot be written. */
  #news(): HoldState | null {
    const state = this.#expiry.holdState();
    const noted = this.#noted;
    if (state === null || this.#place.disk.fault !== null) return null;
    const isRecent =
      noted?.untilMs === state.untilMs && Math.abs(state.believedMs - noted.believedMs) < NOTE_AGE_MS_MAX;
    return isRecent ? null : state;
  }

  async #write(state: HoldState, mayBlock: boolean): Promise<void> {
    const { dir, disk } = this.#place;
    const path = `${dir}/${CLOCK_NOTE_FILE}`;
    const bytes = formatClockNote(state);
    try {
      if (mayBlock) disk.replaceFile(path, bytes);
      else await disk.replaceFileLater(path, bytes);
      this.#noted = state;
    } catch (error) {
      if (!(error instanceof DiskFault)) throw error; // an older note only holds more back
    }
  }
}
