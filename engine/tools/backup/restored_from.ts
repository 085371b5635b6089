/** A standalone restore gets a new directory ID, so a line in its meta.properties says whose data it continues. */
import type { DiskLookup } from "../../io/disk.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";

export interface RestoredFrom {
  readonly directoryId: string;
  /** The restore point. */
  readonly timeMs: number;
}

/** Apache Kafka and earlier releases ignore the property. */
export function restoredFromLine({ directoryId, timeMs }: RestoredFrom): Uint8Array {
  return Buffer.from(`millrace.restored.from=${directoryId}@${timeMs}\n`);
}

/** Throws DiskFault. */
export function readRestoredFrom(disk: DiskLookup, dir: string): RestoredFrom | null {
  const text = Buffer.from(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? []).toString();
  const found = /^millrace\.restored\.from=(\S+)@(\d+)$/m.exec(text);
  return found && { directoryId: found[1]!, timeMs: Number(found[2]) };
}
