import type { Uuid } from "../../core/base/uuid.ts";
import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { ExpiryClock } from "../../io/expiry_clock.ts";
import type { Logger } from "../../io/logger.ts";
import type { ObjectStore } from "../../io/object_store.ts";
import type { Random } from "../../io/random.ts";
import type { LogDirectories } from "../../storage/directory/log_directories.ts";
import type { LogEnvironment } from "../../storage/segment/log_environment.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Codecs } from "../../core/model/compression.ts";
import type { AppendStart } from "./adoption.ts";
import type { Peers } from "./peers.ts";
import type { RemoteController } from "./remote_controller.ts";
import type { ReplicasAtStart, ServedTopicsOptions } from "./served_topics.ts";
import type { BrokerDirectories, DirectoryPlace } from "./several_directories.ts";
import type { StoreMetadata } from "./store_metadata.ts";
import type { Tuning } from "./tuning.ts";

export interface StoreOptions {
  readonly dir: string;
  readonly config: BrokerConfig;
  readonly clock: Clock;
  /** Absent: data expires by `clock` alone. */
  readonly expiry?: ExpiryClock;
  readonly random: Random;
  readonly codecs: Codecs;
  readonly logger: Logger;
  readonly disk: Disk;
  /** More data directories of this node (log.dirs). `dir` has the metadata log. */
  readonly others?: readonly DirectoryPlace[];
  /** Creates topics for folders that are missing from the metadata. If absent, they are set aside. */
  readonly adopt?: AppendStart;
  /** See Platform. */
  readonly objects?: ObjectStore;
  readonly tuning?: Tuning | undefined;
}

/** The opened resources that a Store is built from. */
export interface StoreParts {
  readonly options: StoreOptions;
  readonly environment: LogEnvironment;
  readonly directory: LogDirectories;
  readonly places: readonly DirectoryPlace[];
  readonly metadata: StoreMetadata;
  readonly clusterId: string;
  readonly directoryId: Uuid;
  readonly config: BrokerConfig;
  readonly roles: ServedTopicsOptions["roles"];
  readonly peers: Peers | null;
  readonly controller?: RemoteController;
  readonly replicaMoved?: (topicId: Uuid) => void;
  /** Absent on a single node, which opens nothing before it is asked for. */
  readonly atStart?: ReplicasAtStart;
  /** The broker started without a metadata log, so nothing ties its partitions to this metadata. */
  readonly isMetadataNew?: boolean;
  /** A single node has just begun its metadata log, without earlier data. */
  readonly isClusterNew?: boolean;
  /** Returns the broker epoch that the marker of a clean shutdown may vouch for. Absent: the current one. */
  readonly vouchForStop?: (brokerEpoch: number | undefined) => number | undefined;
}

/** What a joining broker knows from its data directories. */
export interface Joining {
  readonly directoryId: Uuid;
  /** The broker epoch of the previous run if it lost no acknowledged record; otherwise -1. */
  readonly previousEpoch: number;
  /** See BrokerRegistration. */
  readonly fsyncedEpoch: number;
  /** See BrokerRegistration. */
  readonly forgottenEpoch: number;
  readonly directory: LogDirectories;
  /** The environment of the first directory, which has the metadata log. */
  readonly environment: LogEnvironment;
  readonly directories: BrokerDirectories;
}

/** What a broker gets once it has joined a cluster. */
export interface Joined {
  readonly metadata: StoreMetadata;
  readonly roles: NonNullable<ServedTopicsOptions["roles"]>;
  readonly peers: Peers;
  /**
   * Recovery has disproved `previousEpoch` and, unless the broker `isWitness`, `fsyncedEpoch`. Returns the broker epoch
   * that was registered with them.
   */
  readonly retractCleanShutdown: (isWitness: boolean) => number;
  /** Absent: the controller plans what it is sent. */
  readonly controller?: RemoteController;
  /** Called when a replica of the topic has changed directories. */
  readonly replicaMoved?: (topicId: Uuid) => void;
}
