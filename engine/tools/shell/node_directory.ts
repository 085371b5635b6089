/** Reads a node's identity and cluster membership from its data directory before the store is opened. */
import { resolve } from "node:path";
import type { Uuid } from "../../core/base/uuid.ts";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SystemRandom } from "../../io/random.ts";
import { DEFAULT_DIRECTORY, METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import { formatDirectory, formatFurther } from "../../cluster/metadata/log/format.ts";
import type { FormatOptions } from "../../cluster/metadata/log/format.ts";
import { loadMetadata } from "../../cluster/metadata/log/metadata_reader.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { votersInLog } from "../../cluster/member/first_voters.ts";
import { makeDirectories } from "../../cluster/store/held_directories.ts";

/** The first directory holds the metadata log. */
type Directories = readonly [string, ...string[]];

export function directoriesOf({ dataDirectories }: BrokerConfig): Directories {
  const [first = DEFAULT_DIRECTORY, ...others] = dataDirectories;
  return [resolve(first), ...others.map((dir) => resolve(dir))];
}

interface Identity extends Pick<FormatOptions, "records" | "controls"> {
  /** Null creates a new cluster. */
  readonly clusterId: string | null;
  readonly nodeId: number;
  /** The id of the first directory, generated if absent. */
  readonly directoryId?: Uuid;
}

/** Formats any directories that are not formatted yet. */
export function ensureFormatted([first, ...others]: Directories, identity: Identity): void {
  const disk = systemDisk({ readOnly: false });
  const parts = { disk, clock: new SystemClock(), random: new SystemRandom(), nodeId: identity.nodeId };
  const make = (dir: string) => {
    makeDirectories(disk, dir);
    return { ...parts, dir };
  };
  const clusterId = (metaOf(first) ?? formatDirectory({ ...make(first), ...identity })).clusterId!;
  for (const dir of others) if (metaOf(dir) === null) formatFurther({ ...make(dir), clusterId });
}

/** Returns null if the directory is not formatted. Throws DataDirectoryError. */
export function metaOf(dir: string): MetaProperties | null {
  const path = `${dir}/${META_PROPERTIES_FILE}`;
  const bytes = systemDisk({ readOnly: true }).readAll(path);
  if (bytes === null) return null;
  const parsed = parseMetaProperties(bytes);
  if (parsed.ok) return parsed.value;
  const advice = "restore a backup, or in a cluster move this directory away and add --join HOST:PORT --replace ID";
  throw new DataDirectoryError("DAMAGED", `${path} is damaged: ${advice}`);
}

export interface KnownCluster {
  /** The metadata log is empty, and the directory was formatted without initial voters. */
  readonly isBlank: boolean;
  /** The metadata names a broker or voter other than this node. */
  readonly hasOthers: boolean;
  readonly controllers: readonly HostAndPort[];
}

/** Describes the cluster from the metadata replicated to this formatted directory, which may be stale. */
export function knownCluster(dir: string, nodeId: number): KnownCluster {
  const disk = systemDisk({ readOnly: true });
  const path = `${dir}/${METADATA_LOG_DIRECTORY}`;
  if (!disk.exists(path)) return { isBlank: true, hasOthers: false, controllers: [] };
  const { controls, endOffset, image } = loadMetadata(disk, path, null);
  const voters = votersInLog(controls);
  return {
    isBlank: endOffset === 0 && voters.length === 0,
    hasOthers: [...image.brokers.keys(), ...voters.map(({ key }) => key.id)].some((id) => id !== nodeId),
    controllers: [...image.controllers.values()].flatMap(({ endpoints }) => endpoints.slice(0, 1)),
  };
}
