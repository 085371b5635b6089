import { assert } from "../../core/base/assert.ts";
import { probe } from "../../core/base/probes.ts";
import { allOf, ignore } from "../../io/async/wait.ts";
import type { Disk } from "../../io/disk.ts";
import type { Random } from "../../io/random.ts";
import { JOURNAL_DIRECTORY } from "../log/directory_names.ts";
import { JournalFile } from "./journal_file.ts";
import { JOURNAL_FILES } from "./journal_format.ts";

/** Logs that catch up with one commit of the file system. A block may have to wait behind their bytes. */
const CHECKPOINTS_AT_ONCE = 8;

/**
 * JournalPair: the two files of a journal. While one is written, the logs in the other are checkpointed, and then it is
 * void.
 *
 * Owner: one Journal, which has no block in flight while it calls `makeRoom`, `turn`, `shrinkTo` or `remove`.
 * Errors: KafkaError, after which each call may be repeated.
 */
export class JournalPair {
  current: JournalFile;
  #other: JournalFile;
  readonly #bytesMax: number;
  #checkpointing: Promise<void> | null = null;
  /** While `#checkpointing` is that of `prefill`; it ends early when somebody waits for the file. */
  #isPrefilling = false;
  #isOtherPrefilled = false;
  #isStopped = false;

  private constructor(current: JournalFile, other: JournalFile, bytesMax: number) {
    this.current = current;
    this.#other = other;
    this.#bytesMax = bytesMax;
  }

  /** `dir` is the data directory. All names are durable afterwards. */
  static async create(disk: Disk, dir: string, random: Random, bytesMax: number): Promise<JournalPair> {
    const journalDir = `${dir}/${JOURNAL_DIRECTORY}`;
    await disk.makeDirectorySoon(journalDir);
    const key = random.uuid();
    const files = JOURNAL_FILES.map(
      (name, index) => new JournalFile(disk, `${journalDir}/${name}`, { generation: index + 1, key }, bytesMax),
    );
    for (const file of files) await file.create();
    await disk.syncDirectoryLater(journalDir);
    await disk.syncDirectoryLater(dir);
    // Not earlier: without the name of its receipts, a torn page would look like a lost block.
    await files[0]!.timeWrite();
    return new JournalPair(files[0]!, files[1]!, bytesMax);
  }

  get isVoid(): boolean {
    return this.current.isVoid && this.#other.isVoid;
  }

  /** Whether an entry names this partition directory. */
  names(dir: string): boolean {
    return this.current.dirs.has(dir) || this.#other.dirs.has(dir);
  }

  /** A file's turn ends at `fileBytes`, but it may grow further until the logs in the other have caught up. */
  takes(bytes: number, fileBytes: number): boolean {
    if (this.#isOtherPrefilled && !this.current.isVoid && this.current.growsWith(bytes)) return false;
    if (this.current.hasRoomFor(bytes, fileBytes)) return true;
    if (this.#other.isVoid || !this.current.hasRoomFor(bytes, this.#bytesMax)) return false;
    probe("journal file outgrows its size");
    this.checkpointOther().catch(ignore); // once more, if it failed
    return true;
  }

  /** The other file is written from now on, and the logs of this one are checkpointed. */
  async turn(): Promise<void> {
    // A prefill may begin while this waits.
    do await this.checkpointOther();
    while (this.#checkpointing !== null);
    const current = this.current;
    const other = this.#other;
    assert(other.isVoid && other.use.generation === current.use.generation + 1, "a journal file is used out of turn");
    [this.current, this.#other] = [other, current];
    this.#isOtherPrefilled = false;
    this.checkpointOther().catch(ignore);
  }

  /** Resolves when the other file is void. */
  checkpointOther(): Promise<void> {
    this.#isPrefilling = false;
    return (this.#checkpointing ??= this.#checkpoint(this.#other).finally(() => (this.#checkpointing = null)));
  }

  /** Writes the other file up to `bytes`, if it is void and while `hasRoom`. Then it takes over from one that grows. */
  prefill(bytes: number, hasRoom: () => boolean): void {
    const file = this.#other;
    if (this.#checkpointing !== null || !file.isVoid || file.writtenBytes >= bytes) return;
    const fill = async (): Promise<void> => {
      while (this.#isPrefilling && !this.#isStopped && file.writtenBytes < bytes && hasRoom()) await file.grow();
      this.#isOtherPrefilled = file.writtenBytes >= bytes;
      if (this.#isOtherPrefilled) probe("journal file is prefilled");
    };
    this.#isPrefilling = true;
    this.#checkpointing = fill()
      .catch(ignore)
      .finally(() => (this.#checkpointing = null));
  }

  async shrinkTo(bytes: number): Promise<void> {
    await this.checkpointOther();
    for (const file of [this.current, this.#other]) await file.shrinkTo(bytes);
  }

  async wipeWhenVoid(): Promise<void> {
    await this.checkpointOther();
    this.#isOtherPrefilled = false;
    for (const file of [this.current, this.#other]) if (!this.#isStopped) await file.wipeWhenVoid();
  }

  async remove(): Promise<void> {
    await this.checkpointOther();
    for (const file of [this.current, this.#other]) await file.remove();
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #checkpoint(file: JournalFile): Promise<void> {
    const logs = file.logs.values();
    const checkpointNext = async (): Promise<void> => {
      for (const log of logs) {
        await log.settle();
        file.logs.delete(log);
      }
    };
    // All of them: one left behind would strike logs off the next use of the file.
    await allOf(Array.from({ length: CHECKPOINTS_AT_ONCE }, checkpointNext));
    if (!this.#isStopped) await file.void();
  }
}
