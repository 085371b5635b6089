import type { Disk } from "../../io/disk.ts";

/**
 * ReplacedFile: a small file that is replaced atomically, off the event loop. Contents that arrive during a write are
 * coalesced, so each must supersede the earlier ones.
 *
 * Errors: `persisted` rejects with a DiskFault from the first failure on.
 */
export class ReplacedFile {
  readonly #disk: Disk;
  readonly #path: string;
  #next: Uint8Array | null = null;
  #writing: Promise<void> | null = null;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  get isWriting(): boolean {
    return this.#writing !== null;
  }

  replace(bytes: Uint8Array): void {
    this.#next = bytes;
    this.#writing ??= this.#write();
    this.#writing.catch(() => {}); // `persisted` reports it
  }

  /** Resolves when the latest contents are durable. */
  async persisted(): Promise<void> {
    await this.#writing;
  }

  async #write(): Promise<void> {
    while (this.#next !== null) {
      const bytes = this.#next;
      this.#next = null;
      await this.#disk.replaceFileLater(this.#path, bytes);
    }
    this.#writing = null;
  }
}
