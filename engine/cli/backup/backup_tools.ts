import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { Repository } from "../../tools/backup/repository.ts";
import type { Tools } from "../../tools/backup/tools.ts";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { isInside, realPathOf } from "../../io/system/local_paths.ts";
import { keepProcessAlive } from "../../io/keep_alive.ts";
import { SystemRandom } from "../../io/random.ts";
import { UsageError } from "../../core/model/errors.ts";
import { scans } from "../../io/scans.ts";
import type { Flags, Terminal } from "../../tools/shell/command.ts";
import { namedDirectories } from "../data/data_directories.ts";
import { Progress } from "../../tools/shell/progress.ts";
import { counted } from "../../tools/shell/units.ts";
import { checkLocalPath } from "../../tools/shell/local_path.ts";
import { defaultBucket, parseS3Url } from "../../core/config/remote_settings.ts";
import { openObjects, storeSetup } from "../../io/objects/open_objects.ts";
import { BackupPace } from "../../tools/backup/backup_pace.ts";
import type { BackupPlace } from "../../tools/backup/backup_place.ts";
import { BucketPlace } from "../../tools/backup/bucket_place.ts";
import { FolderPlace } from "../../tools/backup/folder_place.ts";

/** Does `work` on the backups in `folder`, with a progress bar for each of its steps. */
export async function withBackups<Result>(
  folder: string,
  access: "read" | "write",
  terminal: Terminal,
  work: (tools: Tools) => Result | Promise<Result>,
  dataDirs: readonly string[] = [],
): Promise<Result> {
  const clock = new SystemClock();
  const place = openPlace(folder, access, clock, dataDirs);
  const repository = new Repository(place);
  const bars = new Map<string, Progress>();
  const mayEnd = keepProcessAlive();
  try {
    if (access === "read" && (await repository.ids()).length === 0) {
      throw new UsageError(`${folder} has no backups: name the TARGET of \`millrace backup\``);
    }
    return await work({
      repository,
      clock,
      random: new SystemRandom(),
      codecs: new NativeCodecs(),
      crc32c: scans().crc32c,
      onProgress(step, done, total) {
        if (!bars.has(step)) bars.set(step, new Progress(step, terminal, clock));
        bars.get(step)!.update(done, total, "bytes");
      },
    });
  } finally {
    for (const bar of bars.values()) bar.end();
    place.close();
    mayEnd();
  }
}

function openPlace(
  folder: string,
  access: "read" | "write",
  clock: SystemClock,
  dataDirs: readonly string[],
): BackupPlace {
  const url = parseS3Url(folder);
  const random = new SystemRandom();
  if (url !== null) {
    const objects = openObjects(storeSetup(defaultBucket(url.bucket)), clock, random);
    return new BucketPlace(objects, url.prefix, clock, random);
  }
  if (access === "write") requireWritable(resolve(folder));
  const disk = systemDisk({ readOnly: access === "read" });
  return new FolderPlace(
    disk,
    resolve(folder),
    dataDirs.map((dir) => new BackupPace(disk, dir, clock)),
  );
}

/** Returns the real paths of a node's data directories. Throws UsageError if they overlap each other or `folder`. */
export function nodeDirectories(
  command: string,
  flags: Flags,
  positionals: readonly string[],
  folder: string,
): string[] {
  const named = namedDirectories(command, flags, positionals);
  for (const path of named) if (parseS3Url(path) !== null) checkLocalPath("data directory ", path, () => {});
  const dirs = [...new Set(named.map(realPathOf))];
  const all = parseS3Url(folder) === null ? [...dirs, realPathOf(folder)] : dirs;
  for (const [at, outer] of all.entries()) {
    const inner = all.find((path, other) => other !== at && isInside(path, outer));
    if (inner !== undefined) throw new UsageError(`${inner} is inside ${outer}: name separate directories`);
  }
  return dirs;
}

/** Throws UsageError unless this process can create the directory or write to it. */
export function requireWritable(path: string): void {
  const disk = systemDisk({ readOnly: false });
  if (!existsSync(path)) return requireWritable(dirname(path));
  if (disk.isDirectory(path) && disk.isWritable(path)) return;
  throw new UsageError(`${path} is not a directory that this user can write to: name another place`);
}

export interface BrokerSummary {
  readonly slot: number;
  readonly nodeId: number;
  readonly directories: readonly string[];
  readonly partitions: number;
}

/** One line for each broker of a machine. */
export function brokerLines(brokers: readonly BrokerSummary[] = []): string {
  return brokers
    .map(
      ({ directories, nodeId, partitions }) =>
        `  node ${nodeId}: ${counted(partitions, "replica")} in ${directories.join(", ")}\n`,
    )
    .join("");
}
