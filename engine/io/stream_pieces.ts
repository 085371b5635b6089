import type { Transform } from "node:stream";
import type { TakePiece } from "../core/model/compression.ts";

/** Most batches fit in one chunk of this size. */
export const PIECE_BYTES = 1024 * 1024;
const PIECE_BYTES_MIN = 16 * 1024;

/** Decompresses `bytes` with a node:zlib stream, expecting `size` output bytes. Rejects with the stream's error. */
export function inflateInPieces(
  create: (options: { chunkSize: number }) => Transform,
  bytes: Uint8Array,
  size: number,
  take: TakePiece,
): Promise<void> {
  const chunkSize = Math.min(Math.max(size + 1, PIECE_BYTES_MIN), PIECE_BYTES);
  return new Promise((resolve, reject) => {
    const stream = create({ chunkSize });
    stream.on("data", (piece: Uint8Array) => {
      if (take(piece)) return;
      stream.destroy();
      resolve();
    });
    stream.on("end", resolve);
    stream.on("error", reject);
    stream.end(bytes);
  });
}
