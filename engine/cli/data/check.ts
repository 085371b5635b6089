import { resolve } from "node:path";
import { isTiered } from "../../cluster/metadata/tiered_topics.ts";
import { printable } from "../../core/base/printable.ts";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import type { Disk } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import { checkDirectory } from "../../storage/inspect/check.ts";
import type { Problem } from "../../storage/inspect/check_report.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { loadMetadata } from "../../cluster/metadata/metadata_reader.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import {
  LOST_METADATA_ADVICE, hasMetadataFiles, topicsWithoutMetadata,
} from "../../cluster/store/lost_metadata.ts";
import { ENSEMBLE_ID } from "../../zookeeper/stored_znodes.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { DIRECTORIES, DIRECTORIES_FLAG, namedDirectories } from "./data_directories.ts";
import { Progress } from "../shell/progress.ts";

/** `millrace check`: everything in a data directory read and verified. */
export const checkCommand: Command = {
  name: "check",
  summary: "Verify the batches, indexes and checkpoints in a data directory.",
  positionals: DIRECTORIES,
  flags: {
    ...DIRECTORIES_FLAG,
    json: { kind: "switch", help: "one JSON object per problem: severity, path, position, message" },
    strict: { kind: "switch", help: "treat warnings as errors" },
  },
  notes: `
Read-only, and takes no lock: a directory in use is read up to the last complete batch.
Exits with code 1 if it finds errors. Warnings are harmless: they concern files that the next start
removes or rebuilds.`,
  run: check,
};

function check(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const named = namedDirectories("check", flags, positionals);
  const disk = systemDisk({ readOnly: true });
  for (const given of named) {
    if (!disk.isDirectory(resolve(given))) throw new UsageError(`${given}: there is no such directory`);
  }
  const dirs = named.map((given) => resolve(given));
  // One of them has the metadata log.
  const hasMetadata = (dir: string) => hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`);
  const metadataDir = dirs.find(hasMetadata) ?? null;
  const areSound = named.map((given) => checkOne(disk, given, metadataDir, flags, terminal));
  return Promise.resolve(areSound.every((isSound) => isSound) ? 0 : 1);
}

/** Whether nothing is wrong that counts. */
function checkOne(
  disk: Disk,
  given: string,
  metadataDir: string | null,
  flags: Flags,
  terminal: Terminal,
): boolean {
  const dir = resolve(given);
  const progress = new Progress(`checking ${given}`, terminal, new SystemClock());
  const topics = new TopicIds(disk, metadataDir ?? dir);
  const meta = parseMetaProperties(disk.readAll(`${dir}/${META_PROPERTIES_FILE}`) ?? new Uint8Array(0));
  const problems = checkDirectory(disk, dir, {
    codecs: new NativeCodecs(),
    onProgress: ({ bytesDone, bytesTotal }) => progress.update(bytesDone, bytesTotal, "bytes"),
    isTiered: (topic) => topics.isTiered(topic),
    isMetadataUnused: meta.ok && meta.value.clusterId === ENSEMBLE_ID,
    isOfCluster: topics.areOfCluster,
    ...(topics.areKnown ? { topicIdOf: (topic: string) => topics.of(topic) } : {}),
  });
  progress.end();
  if (metadataDir === null && topicsWithoutMetadata(disk, dir).length > 0) {
    const elsewhere = "unless another directory in log.dirs has it";
    const message = `missing, so that no broker knows the topics, ${elsewhere}: ${LOST_METADATA_ADVICE}`;
    problems.push({ severity: "warning", path: `${dir}/${METADATA_LOG_DIRECTORY}`, message });
  }
  // Without waiting for a reader, who may leave as `head` does: the exit code is told all the same.
  for (const problem of problems) {
    terminal.out(`${flags.switch("json") ? JSON.stringify(problem) : lineOf(problem)}\n`);
  }
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const warnings = problems.length - errors;
  if (!flags.switch("json")) terminal.out(summary(given, errors, warnings));
  return errors === 0 && (warnings === 0 || !flags.switch("strict"));
}

function lineOf({ severity, path, position, message }: Problem): string {
  const where = position === undefined ? "" : ` at byte ${position.start}`;
  return printable(`${severity}: ${path}${where}: ${message}`);
}

function summary(dir: string, errors: number, warnings: number): string {
  const found = [
    errors === 0 ? "no problems" : errors === 1 ? "1 problem" : `${errors} problems`,
    ...(warnings === 0 ? [] : [warnings === 1 ? "1 warning" : `${warnings} warnings`]),
  ];
  return `${dir}: ${found.join(", ")}\n`;
}

/** The ids of topics as the metadata has them. */
class TopicIds {
  readonly #disk: Disk;
  readonly #metadataDir: string;
  #image: MetadataImage | null;

  constructor(disk: Disk, dir: string) {
    this.#disk = disk;
    this.#metadataDir = `${dir}/${METADATA_LOG_DIRECTORY}`;
    this.#image = this.#load();
  }

  /** False where the metadata cannot be read: the check of its log says why. */
  get areKnown(): boolean {
    return this.#image !== null && this.#image.topicCount > 0;
  }

  /** Also where nothing tells: the metadata may be in another directory. */
  get areOfCluster(): boolean {
    return !this.areKnown || this.#image!.brokers.size > 1;
  }

  isTiered(topic: string): boolean {
    return this.#image !== null && isTiered(this.#image, topic);
  }

  /** Looks again for one that is not there: a broker may have created it since. */
  of(topic: string) {
    const known = this.#image?.topic(topic);
    if (known !== undefined) return known.id;
    this.#image = this.#load();
    return this.#image?.topic(topic)?.id;
  }

  #load(): MetadataImage | null {
    try {
      return loadMetadata(this.#disk, this.#metadataDir, null).image;
    } catch (error) {
      if (error instanceof DataDirectoryError) return null;
      throw error;
    }
  }
}
