/** Writes that go on until all bytes are written. See DiskFile.write. */
import { errnoName } from "../../../native/errno.ts";
import type { Native } from "../../../native/native.ts";
import { SHORT_WRITE, WriteFault } from "../disk.ts";
import type { FaultLatch } from "../disk_fault.ts";
import type { DiskThreads } from "./disk_threads.ts";

export interface WholeWrite {
  readonly fd: number;
  readonly path: string;
  readonly pieces: readonly Uint8Array[];
  readonly position: number;
}

/** Writes everything and returns where it ends, or throws a WriteFault. */
export function writeWhole(native: Native, latch: FaultLatch, write: WholeWrite): number {
  const { fd, path, pieces, position } = write;
  let total = 0;
  for (const piece of pieces) total += piece.length;
  let written = native.pwritev(fd, pieces, position);
  if (written === total) return position + total;
  let code = errnoName(written);
  if (written >= 0) {
    const more = native.pwritev(fd, piecesAfter(pieces, written), position + written);
    if (written + more === total) return position + total;
    code = more < 0 ? errnoName(more) : SHORT_WRITE;
    if (more > 0) written += more;
  }
  throw latch.latchIfGrave(new WriteFault(path, code, Math.max(written, 0)));
}

/** Like `writeWhole`, on an I/O thread. `done` receives the fault, or null and the end position. */
export function writeWholeOnThread(
  threads: DiskThreads,
  latch: FaultLatch,
  { fd, path, pieces, position }: WholeWrite,
  done: (fault: Error | null, end: number) => void,
): void {
  let total = 0;
  for (const piece of pieces) total += piece.length;
  let written = 0;
  const wrote = (result: number): void => {
    written += Math.max(result, 0);
    if (written === total) return done(null, position + total);
    if (result > 0) return threads.write(fd, piecesAfter(pieces, written), position + written, wrote);
    done(latch.latchIfGrave(new WriteFault(path, result < 0 ? errnoName(result) : SHORT_WRITE, written)), -1);
  };
  threads.write(fd, pieces, position, wrote);
}

/** Returns `pieces` without their first `count` bytes. */
function piecesAfter(pieces: readonly Uint8Array[], count: number): Uint8Array[] {
  const rest: Uint8Array[] = [];
  let skip = count;
  for (const piece of pieces) {
    if (skip < piece.length) rest.push(piece.subarray(skip));
    skip = Math.max(0, skip - piece.length);
  }
  return rest;
}
