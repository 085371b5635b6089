/** What is known about a disk, and how reports say it. */
import { millisText, shortNumber } from "../shell/units.ts";

/** Null where the system does not tell, which is anywhere but on Linux. */
export interface Mount {
  readonly fileSystem: string | null;
  readonly device: string | null;
}

export interface DiskFacts extends Mount {
  /** Of an fdatasync after a small append, one at a time. */
  readonly fsyncP50Ms: number;
  readonly fsyncP99Ms: number;
  readonly fsyncsPerSecond: number;
  /** Of large sequential writes, each followed by an fdatasync. */
  readonly megabytesPerSecond: number;
}

const IN_MEMORY = ["tmpfs", "ramfs", "devtmpfs"];

/** `path` has no symbolic links, and `mountInfo` is the text of /proc/self/mountinfo. */
export function mountOf(path: string, mountInfo: string): Mount {
  let found: Mount = { fileSystem: null, device: null };
  let foundLength = 0;
  for (const [, point, fileSystem, device] of mountInfo.matchAll(/^(?:\S+ ){4}(\S+) .*? - (\S+) (\S+)/gm)) {
    const prefix = `${unescaped(point!)}/`.replace(/^\/\/$/, "/");
    // A later mount at the same point hides the earlier one.
    if (!`${path}/`.startsWith(prefix) || prefix.length < foundLength) continue;
    found = { fileSystem: fileSystem!, device: unescaped(device!) };
    foundLength = prefix.length;
  }
  return found;
}

function unescaped(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

export function mountText({ device, fileSystem }: Mount): string {
  if (fileSystem === null) return "an unknown file system";
  return device === fileSystem ? fileSystem : `${fileSystem} on ${device}`;
}

export function diskWarnings({ fileSystem }: Mount): string[] {
  if (!IN_MEMORY.includes(fileSystem ?? "")) return [];
  return [`The directory is a ${fileSystem}, where fsync means nothing. Point TMPDIR or --dir at a disk.`];
}

export function diskLine(disk: DiskFacts): string {
  return (
    `Disk: ${mountText(disk)}; fsync p50 ${millisText(disk.fsyncP50Ms)}, p99 ${millisText(disk.fsyncP99Ms)}, ` +
    `${shortNumber(disk.fsyncsPerSecond)} fsyncs/s; ${shortNumber(disk.megabytesPerSecond)} MB/s sequential and durable`
  );
}

/** The line and its warnings. Empty if no disk was measured. */
export function diskLines(disk: DiskFacts | null | undefined): string[] {
  return disk ? [diskLine(disk), ...diskWarnings(disk).map((warning) => `Warning: ${warning}`)] : [];
}
