import * as fs from "node:fs";
import { alignedBytes } from "../../../native/builtins.ts";
import { FADVISE_DONTNEED, FADVISE_RANDOM } from "../../../native/native.ts";
import type { Native } from "../../../native/native.ts";
import { DiskFault } from "../../core/model/errors.ts";
import { DIRECT_BLOCK_BYTES } from "../disk.ts";
import type { DirectReader } from "../disk.ts";
import { codeOf } from "../disk_fault.ts";
import { openDataFile } from "./open_data_file.ts";
import { IS_WINDOWS } from "./windows_paths.ts";

/** Absent on macOS. */
const O_DIRECT = (fs.constants as { readonly O_DIRECT?: number }).O_DIRECT ?? 0;

/**
 * Reads with O_DIRECT. Where the file system has no direct I/O it reads through the page cache, without
 * readahead, and drops the pages that it brought in.
 */
export class NodeDirectReader implements DirectReader {
  readonly #native: Native;
  readonly #path: string;
  #fd = -1;
  #isDirect = O_DIRECT !== 0;
  #buffer: Uint8Array = new Uint8Array(0);

  constructor(native: Native, path: string) {
    this.#native = native;
    this.#path = path;
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    const start = position - (position % DIRECT_BLOCK_BYTES);
    const size = Math.ceil((position + length - start) / DIRECT_BLOCK_BYTES) * DIRECT_BLOCK_BYTES;
    if (this.#buffer.length < size) this.#buffer = alignedBytes(size, DIRECT_BLOCK_BYTES);
    try {
      const count = await this.#readBlocks(start, size);
      return this.#buffer.subarray(position - start, Math.min(count, position - start + length));
    } catch (error) {
      const code = codeOf(error);
      if (code === null) throw error;
      if (code !== "EINVAL" || !this.#isDirect) throw new DiskFault("read", this.#path, code, error);
      this.close();
      this.#isDirect = false;
      return this.read(position, length);
    }
  }

  close(): void {
    // Off the event loop: the last descriptor of a deleted segment frees its blocks.
    if (this.#fd >= 0) fs.close(this.#fd, () => {});
    this.#fd = -1;
  }

  async #readBlocks(start: number, size: number): Promise<number> {
    if (this.#fd < 0) {
      this.#fd = openDataFile(this.#path, fs.constants.O_RDONLY | (this.#isDirect ? O_DIRECT : 0));
      if (!this.#isDirect) this.#native.fadvise(this.#fd, 0, 0, FADVISE_RANDOM);
    }
    const fd = this.#fd;
    const mustDrop = !this.#isDirect && this.#native.isResident(fd, start, size) === false;
    const count = await new Promise<number>((resolve, reject) => {
      fs.read(fd, this.#buffer, 0, size, start, (error, read) => (error ? reject(error) : resolve(read)));
    });
    if (mustDrop) this.#native.fadvise(fd, start, size, FADVISE_DONTNEED);
    // Between two reads, the open file would keep its folder from being renamed.
    if (IS_WINDOWS) this.close();
    return count;
  }
}
