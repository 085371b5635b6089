import { DiskFault } from "../../../core/model/errors.ts";
import type { Clock } from "../../../io/clock.ts";
import type { FileReader } from "../../../io/disk.ts";
import { rangesOf } from "../../../io/object_store.ts";
import type { ByteSource } from "../../../io/object_store.ts";
import { endOfTick } from "../../../io/async/turn.ts";

const STEP_BYTES = 512 * 1024;

/** Reads in steps, and never waits for the disk on the event loop. Rejects with DiskFault. */
export function fileSource(file: FileReader, sizeBytes: number, clock: Clock): ByteSource {
  return {
    sizeBytes,
    async read({ length, position }, spare) {
      const isReused = spare !== undefined && spare.length >= length;
      const bytes = isReused ? spare.subarray(0, length) : Buffer.allocUnsafeSlow(length);
      for (const step of rangesOf(length, STEP_BYTES)) {
        const at = position + step.position;
        if (step.position > 0) await endOfTick(clock);
        if (!file.isResident(at, step.length)) await file.warm(at, step.length);
        if (file.read(bytes, step.position, step.length, at) < step.length) {
          throw new DiskFault("read", file.path, "ENODATA");
        }
      }
      return bytes;
    },
  };
}
