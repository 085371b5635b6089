/** The only ways from a plan to its bytes, besides sendfile. Each throws DiskFault. */
import { READ_LATER_BYTES } from "../../io/disk.ts";
import type { Soon } from "../../io/disk.ts";
import type { FileRange } from "../segment/read_plan.ts";

/** Copies as much as is in memory to `target` from `at` on, and returns how much that was. */
export function copyCached(ranges: readonly FileRange[], target: Uint8Array, at: number): number {
  let done = 0;
  for (const { file, length, loaded, position } of ranges) {
    const bytes = loaded?.take();
    if (bytes != null) target.set(bytes, at + done);
    const count = bytes?.length ?? Math.max(0, file.readCached(target, at + done, length, position));
    done += count;
    if (count < length) break;
  }
  return done;
}

/** Fills `target`, which is as long as the ranges, and returns what it has filled: less if a file ends early. */
export function copyRanges(ranges: readonly FileRange[], target: Uint8Array): Soon<Uint8Array> {
  const count = copyCached(ranges, target, 0);
  return count === target.length ? target : copyCold(ranges, target, count);
}

async function copyCold(ranges: readonly FileRange[], target: Uint8Array, cachedBytes: number): Promise<Uint8Array> {
  let start = 0;
  let done = cachedBytes;
  const keep = (piece: Uint8Array): void => {
    target.set(piece, done);
    done += piece.length;
  };
  for (const { file, length, position } of ranges) {
    while (done < start + length) {
      const end = Math.min(start + length, done + READ_LATER_BYTES);
      await file.readLater(position + done - start, end - done, keep);
      if (done < end) return target.subarray(0, done);
    }
    start += length;
  }
  return target;
}

/** Waits for the disk on the caller's time. */
export function copyBlocking(plan: { readonly ranges: readonly FileRange[]; readonly byteCount: number }): Uint8Array {
  const bytes = new Uint8Array(plan.byteCount);
  let done = 0;
  for (const { file, length, position } of plan.ranges) {
    const count = file.read(bytes, done, length, position);
    done += count;
    if (count < length) break;
  }
  return bytes.subarray(0, done);
}
