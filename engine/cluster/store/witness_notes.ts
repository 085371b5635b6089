import { DiskFault } from "../../core/model/errors.ts";
import { NO_BROKER_EPOCH } from "../../storage/directory/clean_shutdown.ts";
import type { MemberDirectory } from "../../storage/directory/log_directories.ts";
import { withChecksum } from "../../storage/log/checkpoint_checksums.ts";
import { WITNESS_NOTE_FILE } from "../../storage/log/directory_names.ts";

/**
 * WitnessNotes: let a broker say after any crash that it had fsynced all that it acknowledged in a broker epoch. Unlike
 * CrashNotes they outlast a reboot, and so a volume snapshot has them too: the controller believes them only of two
 * machines (controller/witnesses.ts). Backups leave them out. Each directory has one line, and its checksum:
 *
 *   number of directories, broker epoch
 *
 * Owner: one Store of a cluster. Errors: none; without a note the broker is no witness.
 */
export class WitnessNotes {
  readonly #directories: readonly MemberDirectory[];
  #epoch: number | null = null;
  #writing: Promise<unknown> = Promise.resolve();

  constructor(directories: readonly MemberDirectory[]) {
    this.#directories = directories;
  }

  /** The epoch that all directories name; else -1. */
  read(): number {
    const [epoch, ...others] = this.#directories.map((member) => {
      try {
        const bytes = Buffer.from(member.disk.readAll(pathOf(member)) ?? []);
        const noted = Number(/^\d+ (\d+)\n/.exec(bytes.toString())?.[1]);
        return !member.directory.lacksFolders && bytes.equals(this.#format(noted)) ? noted : NO_BROKER_EPOCH;
      } catch (error) {
        ignoreFault(error);
        return NO_BROKER_EPOCH;
      }
    });
    return others.every((other) => other === epoch) ? epoch! : NO_BROKER_EPOCH;
  }

  /** In the background. With -1 the notes are removed at once and durably, before anything goes without an fsync. */
  write(epoch: number): void {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    if (epoch === NO_BROKER_EPOCH) return this.#remove();
    this.#writing = this.#writing.then(() => this.#store(epoch));
  }

  async #store(epoch: number): Promise<void> {
    if (epoch !== this.#epoch) return;
    const store = (member: MemberDirectory): Promise<void> =>
      member.disk.replaceFileLater(pathOf(member), this.#format(epoch)).catch(ignoreFault);
    await Promise.all(this.#directories.map(store));
    if (this.#epoch === NO_BROKER_EPOCH) this.#remove();
  }

  #remove(): void {
    for (const member of this.#directories) {
      try {
        if (member.disk.remove(pathOf(member))) member.disk.syncDirectory(member.directory.dir);
      } catch (error) {
        ignoreFault(error); // a failed disk acknowledges nothing any more
      }
    }
  }

  #format(epoch: number): Uint8Array {
    return withChecksum(`${this.#directories.length} ${epoch}\n`);
  }
}

function pathOf({ directory }: MemberDirectory): string {
  return `${directory.dir}/${WITNESS_NOTE_FILE}`;
}

function ignoreFault(error: unknown): void {
  if (!(error instanceof DiskFault)) throw error;
}
