import type { Uuid } from "../../core/base/uuid.ts";
import type { BrokerImage } from "../metadata/image.ts";

/** Ids that stand for no directory in particular (KIP-858). */
export const MIGRATING_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAA" as Uuid;
export const UNASSIGNED_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAQ" as Uuid;
/** The directory that held the replica is gone. */
export const LOST_DIRECTORY = "AAAAAAAAAAAAAAAAAAAAAg" as Uuid;

/** Whether the replica's directory has not been reported yet. */
export function isUndecidedDirectory(directory: Uuid): boolean {
  return directory === MIGRATING_DIRECTORY || directory === UNASSIGNED_DIRECTORY;
}

/** For a new replica: the broker's only directory; the broker decides when it has several. */
export function directoryFor(broker: BrokerImage | undefined): Uuid {
  const directories = broker?.logDirs ?? [];
  return directories.length === 1 ? directories[0]! : UNASSIGNED_DIRECTORY;
}
