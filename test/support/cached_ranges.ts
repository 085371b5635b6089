/** For tests of the transport, whose files hold any bytes instead of batches. */
import type { DiskFile } from "../../engine/io/disk.ts";
import type { RangeLoader } from "../../engine/server/net/sender.ts";
import type { FileRange } from "../../engine/storage/segment/read_plan.ts";
import { TailedFile } from "../../engine/storage/segment/segment_file.ts";

export const CACHED_RANGES: RangeLoader = {
  isReady: ({ file }, position, length) => file.isResident(position, length),
  load: ({ file, position }, end) => file.warm(position, end - position),
};

export function rangeIn(file: DiskFile, position: number, length: number): FileRange {
  return { file: new TailedFile(file), position, length } as unknown as FileRange;
}
