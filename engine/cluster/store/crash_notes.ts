import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import { CRASH_NOTE_FILE } from "../../storage/log/directory_names.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import { DiskFault } from "../../core/model/errors.ts";

/**
 * CrashNotes: let a broker that was killed register as after a clean shutdown, and so stay an eligible leader
 * (KIP-966). While the broker fsyncs all that it acknowledges, each of its directories has one line:
 *
 *   page cache, number of directories, broker epoch
 *
 * The page cache (DiskLock) differs for a copy or a restored snapshot, which may lack acknowledged records,
 * and after a disk fault. It also differs after a reboot, which cannot be told from a restore. The epoch
 * differs from the controller's once any other process has registered, so a stale note claims nothing.
 *
 * Owner: one Store of a cluster. Errors: none; a missing note only makes the next start an unclean one.
 */
export class CrashNotes {
  readonly #directories: readonly MemberDirectory[];
  /** The epoch in the files, once this run has changed them. */
  #epoch: number | null = null;

  constructor(directories: readonly MemberDirectory[]) {
    this.#directories = directories;
  }

  /** The epoch of the run that was killed, if all directories are as it left them; else -1. */
  read(): number {
    const [epoch, ...others] = this.#directories.map((member) => {
      const start = this.#startOfLine(member);
      const bytes = attempt(() => member.disk.readAll(pathOf(member)));
      if (start === null || bytes === null || member.directory.lacksFolders) return NO_BROKER_EPOCH;
      const line = new TextDecoder().decode(bytes);
      const rest = line.slice(start.length);
      return line.startsWith(start) && /^\d+\n$/.test(rest) ? Number(rest) : NO_BROKER_EPOCH;
    });
    return others.every((other) => other === epoch) ? epoch! : NO_BROKER_EPOCH;
  }

  /** The notes need no fsync, because they are valid only with this page cache. -1 removes them. */
  write(epoch: number): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    for (const member of this.#directories) {
      const start = this.#startOfLine(member);
      attempt(() => member.disk.remove(pathOf(member)));
      if (start !== null && epoch !== NO_BROKER_EPOCH) attempt(() => create(member, `${start}${epoch}\n`));
    }
  }

  #startOfLine({ directory: { pageCache } }: MemberDirectory): string | null {
    return pageCache === null ? null : `${pageCache} ${this.#directories.length} `;
  }
}

function pathOf({ directory }: MemberDirectory): string {
  return `${directory.dir}/${CRASH_NOTE_FILE}`;
}

function create(member: MemberDirectory, line: string): void {
  const file = member.disk.file(pathOf(member));
  try {
    file.create("keep");
    file.write([new TextEncoder().encode(line)], 0);
  } finally {
    file.close();
  }
}

function attempt<Result>(work: () => Result): Result | null {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    return null;
  }
}
