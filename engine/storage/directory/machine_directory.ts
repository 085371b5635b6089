/**
 * The data directory of a machine that runs several brokers. Each of its log.dirs has this layout:
 *
 *   DIR/                          the first broker's data directory, as for a single broker
 *   DIR/millrace.brokers/2/       the second broker's, and so on. Each may be a mount point or a symbolic link
 *   DIR/millrace.brokers/FILE     the supervisor's unfinished work (cli/serve/machine/machine_files.ts)
 */
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { Disk } from "../../io/disk.ts";
import { BROKERS_DIRECTORY, LOCK_FILE, LOST_AND_FOUND } from "../log/directory_names.ts";

export function slotDirectory(dir: string, slot: number): string {
  return slot === FIRST_SLOT ? dir : `${dir}/${BROKERS_DIRECTORY}/${slot}`;
}

/** The first broker's directory, given that of `slot`. */
export function firstDirectory(dir: string, slot: number): string {
  return dir.slice(0, dir.length - slotDirectory("", slot).length);
}

/** The slots after the first whose directory holds anything, in ascending order. Throws DiskFault. */
export function furtherSlots(disk: Disk, dir: string): number[] {
  const parent = `${dir}/${BROKERS_DIRECTORY}`;
  if (!disk.isDirectory(parent)) return [];
  const isUsed = (path: string): boolean =>
    disk.isDirectory(path) && disk.list(path).some((name) => name !== LOST_AND_FOUND && name !== LOCK_FILE);
  return disk
    .list(parent)
    .filter((name) => /^[1-9]\d*$/.test(name) && Number(name) > FIRST_SLOT && isUsed(`${parent}/${name}`))
    .map(Number)
    .sort((one, other) => one - other);
}

export interface SlotDirectories {
  readonly slot: number;
  readonly dirs: readonly string[];
}

/** The directories in use of each broker, given those of the first. Throws DiskFault. */
export function machineDirectories(disk: Disk, dirs: readonly string[]): SlotDirectories[] {
  const found = dirs.flatMap((dir) => furtherSlots(disk, dir).map((slot) => ({ slot, dir: slotDirectory(dir, slot) })));
  const further = Array.from(
    Map.groupBy(found, ({ slot }) => slot),
    ([slot, all]) => ({ slot, dirs: all.map(({ dir }) => dir) }),
  );
  return [{ slot: FIRST_SLOT, dirs }, ...further.sort((one, other) => one.slot - other.slot)];
}

/** For the library, which would see only the first broker's partitions. Throws DataDirectoryError, DiskFault. */
export function refuseMachine(disk: Disk, dir: string): void {
  const { length } = furtherSlots(disk, dir);
  if (length === 0) return;
  const advice = "use the millrace command on it, or connect as a Kafka client";
  throw new DataDirectoryError("FOREIGN", `${dir} has the data of ${length + 1} brokers: ${advice}`);
}
