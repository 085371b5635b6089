import type { FileReader } from "./disk.ts";
import { FILE_TOO_SHORT } from "./net.ts";

/** Data to send on a socket: header bytes followed by a file range. */
export interface HeaderAndRange {
  readonly head: Uint8Array;
  readonly headBytes: number;
  readonly file: FileReader;
  readonly position: number;
  readonly length: number;
}

/** Implements `Socket.sendFile` by copying through `buffer`, without sendfile. `write` behaves like `Socket.write`. */
export function sendCopied(
  { file, head, headBytes, length, position }: HeaderAndRange,
  buffer: Uint8Array,
  write: (bytes: Uint8Array, start: number, end: number) => number,
): number {
  let taken = headBytes === 0 ? 0 : write(head, 0, headBytes);
  if (taken < headBytes) return taken;
  for (let done = 0; done < length;) {
    const wanted = Math.min(buffer.length, length - done);
    if (file.read(buffer, 0, wanted, position + done) < wanted) return FILE_TOO_SHORT;
    const written = write(buffer, 0, wanted);
    if (written < 0) return written;
    done += written;
    taken += written;
    if (written < wanted) break;
  }
  return taken;
}
