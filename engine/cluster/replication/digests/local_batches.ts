/** Reads a replica's local batches while appends, retention and compaction continue. */
import type { Codecs } from "../../../core/model/compression.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import type { Turn } from "../../../io/async/turn.ts";
import type { Log } from "../../../storage/log/log.ts";
import { LogCursor } from "../../../storage/read/log_cursor.ts";
import { localSource } from "../../../storage/read/log_source.ts";

const READ_BYTES = 512 * 1024;
export const DECOMPRESSED_BYTES_MAX = 64 * 1024 * 1024;

export interface LogScan {
  readonly log: Log;
  readonly codecs: Codecs;
  readonly turn: Turn;
  readonly from: number;
  readonly to: number;
}

/**
 * Yields the verified batches that overlap [from, to), in format 2. Ends early if the local log start passes the scan.
 * Throws KafkaError.
 */
export async function* localBatches(scan: LogScan): AsyncGenerator<Uint8Array, void, undefined> {
  const { codecs, from, log, to, turn } = scan;
  const cursor = new LogCursor(localSource(log), from as Offset, "written", "replica");
  const upgrade = { codecs, unpackedBytesMax: DECOMPRESSED_BYTES_MAX, keepsCodec: true, giveWay: () => turn.next() };
  while (cursor.offset < to) {
    const run = await cursor.read({ ...upgrade, maxBytes: READ_BYTES, end: to as Offset, onOutOfRange: "end" });
    if (run === null) return;
    for (const { end, start } of run.spans) {
      yield run.bytes.subarray(start, end);
      if (turn.isOver) await turn.next();
    }
  }
}
