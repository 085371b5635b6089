/** What a data directory says of its node's place in a cluster, before it is opened. */
import { resolve } from "node:path";
import type { Uuid } from "../../core/base/uuid.ts";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SystemRandom } from "../../io/random.ts";
import { DEFAULT_DIRECTORY, METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../storage/directory/meta_properties.ts";
import type { MetaProperties } from "../../storage/directory/meta_properties.ts";
import { formatDirectory, formatFurther } from "../../cluster/metadata/log/format.ts";
import { loadMetadata } from "../../cluster/metadata/log/metadata_reader.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { DataDirectoryError } from "../../core/model/errors.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { votersInLog } from "../../cluster/member/first_voters.ts";
import { makeDirectories } from "../../cluster/store/held_directories.ts";

/** The first has the metadata log. */
type Directories = readonly [string, ...string[]];

export function directoriesOf({ dataDirectories }: BrokerConfig): Directories {
  const [first = DEFAULT_DIRECTORY, ...others] = dataDirectories;
  return [resolve(first), ...others.map((dir) => resolve(dir))];
}

interface Identity {
  /** Null: a new cluster. */
  readonly clusterId: string | null;
  readonly nodeId: number;
  /** Of the first directory. Absent: a new one. */
  readonly directoryId?: Uuid;
}

/** Formats those that are not formatted. */
export function takePlace([first, ...others]: Directories, identity: Identity): void {
  const disk = systemDisk({ readOnly: false });
  const parts = { disk, clock: new SystemClock(), random: new SystemRandom(), nodeId: identity.nodeId };
  const make = (dir: string) => {
    makeDirectories(disk, dir);
    return { ...parts, dir };
  };
  const clusterId = (metaOf(first) ?? formatDirectory({ ...make(first), ...identity })).clusterId!;
  for (const dir of others) if (metaOf(dir) === null) formatFurther({ ...make(dir), clusterId });
}

/** Null: it is not formatted. Throws DataDirectoryError. */
export function metaOf(dir: string): MetaProperties | null {
  const path = `${dir}/${META_PROPERTIES_FILE}`;
  const bytes = systemDisk({ readOnly: true }).readAll(path);
  if (bytes === null) return null;
  const parsed = parseMetaProperties(bytes);
  if (parsed.ok) return parsed.value;
  throw new DataDirectoryError("DAMAGED", `${path} is damaged: restore it from a backup`);
}

export interface KnownCluster {
  /** Nothing was ever written, and no voters were named when it was formatted. */
  readonly isBlank: boolean;
  /** The metadata names another broker or voter than this node. */
  readonly hasOthers: boolean;
  readonly controllers: readonly HostAndPort[];
}

/** As far as the metadata was followed in this formatted directory. */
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
