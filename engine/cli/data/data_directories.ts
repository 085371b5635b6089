import { resolve } from "node:path";
import type { Disk } from "../../io/disk.ts";
import { machineDirectories } from "../../storage/directory/machine_directory.ts";
import { UsageError } from "../../core/model/errors.ts";
import { withMetadataDirectory } from "../../core/config/metadata_directory.ts";
import type { Flag, Flags } from "../../tools/shell/command.ts";
import { readPropertiesFile } from "../../tools/shell/properties_file.ts";

export const DIRECTORIES = "DIR...";

export const DIRECTORIES_FLAG: Readonly<Record<string, Flag>> = {
  config: { kind: "text", value: "FILE", help: "use log.dirs and metadata.log.dir from this server.properties" },
};

/** Returns a command's data directories as the user wrote them. Throws UsageError if there are none. */
export function namedDirectories(command: string, flags: Flags, positionals: readonly string[]): readonly string[] {
  const path = flags.text("config");
  if (path === undefined) {
    if (positionals.length > 0 && positionals.every((given) => given !== "")) return positionals;
    throw new UsageError(`${command}: name one data directory, several, or --config FILE`);
  }
  if (positionals.length > 0) throw new UsageError(`${command}: name directories or --config, not both`);
  // Only the directories are parsed, because a Kafka config may have properties that Millrace rejects.
  const { properties } = readPropertiesFile("config", path);
  const directories = directoriesIn(properties.get("log.dirs")) ?? directoriesIn(properties.get("log.dir"));
  const all = withMetadataDirectory(directories ?? [], properties.get("metadata.log.dir")?.trim() ?? null);
  if (all.length > 0) return all;
  throw new UsageError(`--config ${path}: it has no log.dirs: name the data directory itself`);
}

/** The directories of each broker, the first's as the user wrote them. A further broker's may be among those. */
export function brokerDirectories(disk: Disk, named: readonly string[]): (readonly string[])[] {
  const further = machineDirectories(
    disk,
    named.map((given) => given.replace(/(?<=.)\/+$/, "")),
  ).slice(1);
  const covered = further.flatMap(({ dirs }) => dirs).map((dir) => resolve(dir));
  return [named.filter((given) => !covered.includes(resolve(given))), ...further.map(({ dirs }) => dirs)];
}

function directoriesIn(list: string | undefined): readonly string[] | null {
  const directories = (list ?? "")
    .split(",")
    .map((one) => one.trim())
    .filter((one) => one !== "");
  return directories.length === 0 ? null : directories;
}
