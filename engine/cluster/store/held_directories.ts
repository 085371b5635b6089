import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { Logger } from "../../io/logger.ts";
import type { Random } from "../../io/random.ts";
import type { ExpectedIdentity } from "../../storage/directory/directory_state.ts";
import { Journal } from "../../storage/journal/journal.ts";
import { LogDirectories, abandonAll } from "../../storage/directory/log_directories.ts";
import type { LeftOut, MemberDirectory } from "../../storage/directory/log_directories.ts";
import { parentFolder } from "../../io/system/windows_paths.ts";
import { LogDirectory } from "../../storage/directory/log_directory.ts";
import { createLogEnvironment } from "../../storage/segment/log_environment.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Codecs } from "../../core/model/compression.ts";
import { DataDirectoryError, DiskFault } from "../../core/model/errors.ts";
import { firstMeta, refuseMisplaced, refuseNewFirst } from "./several_directories.ts";
import type { DirectoryPlace } from "./several_directories.ts";
import { directorySettings } from "./store_settings.ts";
import type { Tuning } from "./tuning.ts";
import { ExpiryClock } from "../../io/expiry_clock.ts";
import { memoryBudget, stateBytes } from "../../io/memory_budget.ts";
import { StateMemory, stateLimits } from "../../io/state_memory.ts";

/** A node's data directories, locked by this process. */
export interface Held {
  /** The combined view of all directories. */
  readonly directory: LogDirectories;
  readonly first: LogDirectory;
  /** The environment of the first directory, which has the metadata log. */
  readonly environment: LogEnvironment;
  readonly others: readonly MemberDirectory[];
  /** All configured directories. The disk of a skipped one has a fault. */
  readonly places: readonly DirectoryPlace[];
}

/**
 * Opens all directories or none, but skips one with a disk fault unless it is the first. Throws as LogDirectory.open.
 */
export function holdAll(options: Holding): Held {
  const limits = stateLimits(() => stateBytes(options.configNow()));
  const stateMemory = new StateMemory(limits, options.clock, options.logger);
  const holding = { ...options, stateMemory, expiry: options.expiry ?? new ExpiryClock(options.clock) };
  const nodeDirs = [holding, ...(holding.others ?? [])].map(({ dir }) => dir);
  const { directory: first, environment } = holdDirectory(holding, nodeDirs);
  const places: DirectoryPlace[] = [{ dir: first.dir, disk: holding.disk }];
  const others: MemberDirectory[] = [];
  const leftOut: LeftOut[] = [];
  const environments = new Map([[first.dir, environment]]);
  try {
    for (const { dir: path, disk } of holding.others ?? []) {
      const { clusterId, nodeId } = first.meta ?? firstMeta(others) ?? holding.expected;
      try {
        makeDirectories(disk, path);
        const dir = disk.realPath(path);
        if (places.some((place) => place.dir === dir)) {
          throw new DataDirectoryError("FOREIGN", `log.dirs names ${dir} twice`);
        }
        const held = holdDirectory({ ...holding, dir, disk, expected: { clusterId, nodeId } }, nodeDirs);
        others.push({ directory: held.directory, disk });
        environments.set(dir, held.environment);
        places.push({ dir, disk });
      } catch (error) {
        const reason = whyUnusable(disk, path, error);
        if (reason === null) throw error;
        holding.logger.error("a data directory is offline: it cannot be opened", { dir: path, reason });
        leftOut.push({ dir: path, reason });
        places.push({ dir: path, disk });
      }
    }
    if (environments.size > 1) linkStallWatches(environments);
    refuseMisplaced(first.dir, places.slice(1));
    if (holding.expected.mayAdopt !== true) refuseNewFirst(first, others);
    const members = [{ directory: first, disk: holding.disk }, ...others];
    const isFirstApart = holding.config.isMetadataApart && places.length > 1;
    const directory = new LogDirectories(members, leftOut, isFirstApart);
    return { directory, first, environment, others, places };
  } catch (error) {
    abandonAll([first, ...others.map((other) => other.directory)], true);
    throw error;
  }
}

function linkStallWatches(byDir: ReadonlyMap<string, LogEnvironment>): void {
  const all = Array.from(byDir, ([dir, environment]) => ({
    environment,
    fileSystem: environment.disk.fileSystemOf?.(dir) ?? null,
  }));
  for (const { environment, fileSystem } of all) {
    if (fileSystem === null) continue;
    const others = all.filter((other) => other.environment !== environment && other.fileSystem === fileSystem);
    environment.stall.sharesFileSystemWith(others.map((other) => other.environment.disk));
  }
}

/**
 * Why the disk cannot open an existing directory, or null for other errors. The disk stays latched, as after a fault at
 * run time.
 */
function whyUnusable(disk: Disk, dir: string, error: unknown): string | null {
  if (error instanceof DataDirectoryError && error.code === "READ_ONLY" && disk.isDirectory(dir)) {
    disk.report(new DiskFault("open", dir, "EROFS", error));
    return error.message;
  }
  return error instanceof DiskFault && disk.fault !== null ? error.message : null;
}

export interface Holding {
  readonly dir: string;
  readonly disk: Disk;
  /** See StoreOptions. */
  readonly others?: readonly DirectoryPlace[];
  readonly config: BrokerConfig;
  readonly clock: Clock;
  /** See StoreOptions. */
  readonly expiry?: ExpiryClock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly expected: ExpectedIdentity;
  /** The configuration, including dynamic values once the metadata is loaded. */
  readonly configNow: () => BrokerConfig;
  /** Absent: false. */
  readonly hasPeers?: boolean;
  readonly tuning?: Tuning | undefined;
}

/** Locks the directory and creates the environment that its logs share. */
function holdDirectory(
  holding: Holding & { readonly expiry: ExpiryClock; readonly stateMemory: StateMemory },
  nodeDirs: readonly string[],
): { directory: LogDirectory; environment: LogEnvironment } {
  const { clock, codecs, config, configNow, dir, disk, expected, hasPeers = false, logger, random } = holding;
  const { tailBytes, unpackedBytes } = memoryBudget(config);
  const heldBytesMax = tailBytes / nodeDirs.length;
  const { journal, logs } = holding.tuning ?? {};
  const sharedSyncMin = logs?.thresholds?.sharedSyncMin;
  const limits = { heldBytesMax, pinnedBytesMax: heldBytesMax / 2, ...journal };
  const syncer = new Journal({ disk, dir, clock, random, sharedSyncMin, settings: limits });
  const producerExpirationMs = () => configNow().number("producer.id.expiration.ms");
  const environment = createLogEnvironment({
    disk,
    clock,
    expiry: holding.expiry,
    stateMemory: holding.stateMemory,
    random,
    codecs,
    syncer,
    producerExpirationMs,
    hasPeers,
    unpackedBytesMax: unpackedBytes,
    ...logs,
  });
  const settings = directorySettings(config);
  const directory = LogDirectory.open({ dir, environment, logger, settings, expected, nodeDirs });
  return { environment, directory };
}

/** Creates the directory and its parents. */
export function makeDirectories(disk: Disk, dir: string): void {
  if (dir === "") return;
  const parent = parentFolder(dir);
  makeDirectories(disk, parent);
  if (disk.isDirectory(dir)) return;
  if (disk.exists(dir)) {
    throw new DataDirectoryError("FOREIGN", `${dir} is a file, not a directory: choose another with --dir`);
  }
  try {
    disk.makeDirectory(dir);
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
    const why = `${dir} could not be created (${error.systemCode})`;
    const advice = "choose another place with --dir, or create it for the user that runs Millrace";
    throw new DataDirectoryError("READ_ONLY", `${why}: ${advice}`, error);
  }
  disk.syncDirectory(parent === "" ? "/" : parent);
}
