import type { AccessApi } from "./access_api.ts";
import type { ListQuery, Listed, Nothing } from "./list_api.ts";
import type { MessageApi } from "./message_api.ts";
import type { QueueApi } from "./queue_api.ts";
import type { SettingsApi } from "./settings_api.ts";

/** The requests and responses of `POST api/NAME`. Contains only types, because browser and server both import it. */
export interface Api extends AccessApi, MessageApi, QueueApi, SettingsApi {
  overview(request: { since: number }): Overview;
  cluster(request: Nothing): ClusterView;
  leaders(request: ListQuery): Listed<{ name: string; count: number; partitions: readonly Placement[] }> & Visibility;
  topics(request: ListQuery & { internal: boolean }): Listed<TopicRow> & Visibility & { partitions: number };
  topic(request: { topic: string }): TopicRow;
  partitions(request: { topic: string; skip: number }): Listed<PartitionRow>;
  createTopic(request: { topic: string; partitions: number; replicas: number; policy: string }): Nothing;
  deleteTopic(request: { topic: string }): Nothing;
  groups(request: ListQuery & { topic: string | null }): GroupList;
  group(request: { group: string }): GroupDetails;
  planReset(request: { group: string; topic: string | null; way: ResetWay; value: number }): ResetPlan;
  reset(request: { group: string; moves: readonly Move[] }): Nothing;
  deleteGroup(request: { group: string }): Nothing;
}

export type ApiRequest<Name extends keyof Api> = Parameters<Api[Name]>[0];
export type ApiResponse<Name extends keyof Api> = ReturnType<Api[Name]>;

export interface Visibility {
  /** The user may not describe some topics, so they are left out. */
  readonly hasHiddenTopics: boolean;
}

/** This machine's metrics for one second. */
export interface Sample {
  readonly time: number;
  readonly messagesIn: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly connections: number;
  readonly memoryBytes: number;
  readonly cpuPercent: number;
}

export interface Overview extends Visibility {
  /** Counts what the list of topics shows: no internal topics, and none that the user may not see. */
  readonly topics: number;
  readonly partitions: number;
  /** The brokers of this machine, to which all that follows applies. */
  readonly nodes: readonly number[];
  readonly upMs: number;
  readonly freeBytes: number;
  readonly problems: readonly string[];
  readonly samples: readonly Sample[];
  /** Null until it is measured. */
  readonly busiest: readonly BusyTopic[] | null;
  /** Of the data directories that have not failed. */
  readonly volumes: readonly VolumeRow[];
}

/** Null: not measured. */
export interface VolumeRow {
  readonly dir: string;
  /** Null: it has room. */
  readonly bound: "bytes" | "requests" | "latency" | null;
  readonly latencyMs: number | null;
  readonly bytesPerSecond: number;
  readonly requestsPerSecond: number;
  readonly bytesPerSecondMax: number | null;
  readonly requestsPerSecondMax: number | null;
}

export interface BusyTopic extends Pick<Sample, "messagesIn" | "bytesIn" | "bytesOut"> {
  readonly name: string;
}

export interface ClusterView {
  readonly clusterId: string | null;
  /** Disk and log problems of the responding machine, and what could not be checked. */
  readonly problems: readonly string[];
  readonly risks: readonly { readonly kind: string; readonly what: string; readonly advice: string }[];
  readonly nodes: readonly {
    readonly id: number;
    readonly address: string | null;
    /** Absent if the addresses tell the machines. */
    readonly machine?: string;
    /** Null for a node that is only a controller. */
    readonly status: "in service" | "draining" | "drained" | "no response" | "not there" | null;
    readonly controller: string | null;
    readonly leads: number;
    readonly replicas: number;
    readonly inSync: number;
  }[];
}

export interface Placement {
  /** -1 if there is no leader. */
  readonly leader: number;
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
}

/** A value is null if a leader does not respond or the user lacks permission. */
export interface TopicFigures {
  readonly messages: number | null;
  readonly bytes: number | null;
  /** Offsets per second. */
  readonly rate: number | null;
}

export interface TopicRow extends TopicFigures {
  readonly name: string;
  readonly partitions: number;
  readonly replicas: number;
  readonly state: "healthy" | "under-replicated" | "offline" | "no response";
}

export interface PartitionRow extends Placement {
  readonly partition: number;
  readonly start: number | null;
  readonly end: number | null;
  readonly bytes: number | null;
}

export interface GroupFigures {
  readonly members: number | null;
  readonly topics: readonly string[];
  readonly lag: number | null;
}

export interface GroupRow extends GroupFigures {
  readonly name: string;
  readonly type: string;
  readonly state: string;
}

export interface GroupList extends Listed<GroupRow>, Visibility {
  /** Why groups may be missing, apart from permissions. */
  readonly gaps: readonly string[];
  readonly mayHideGroups: boolean;
}

export interface GroupView {
  readonly type: string;
  readonly state: string;
  readonly coordinator: string;
  /** The dead-letter topic of a share group. */
  readonly deadLetters?: string;
  readonly lag: number | null;
  readonly members: readonly {
    readonly id: string;
    readonly client: string;
    readonly host: string;
    readonly partitions: number;
  }[];
  readonly offsets: readonly GroupOffset[];
}

export interface GroupDetails extends GroupView, Visibility {
  /** How many partitions of its topics have neither a commit nor a consumer. */
  readonly uncounted: number;
}

export interface GroupOffset {
  readonly topic: string;
  readonly partition: number;
  readonly committed: number | null;
  readonly end: number | null;
  readonly lag: number | null;
  readonly client: string | null;
}

export type ResetWay = "earliest" | "latest" | "time" | "offset" | "shift";

export interface Move {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** Null if the group has no commit there. */
  readonly from: number | null;
  readonly to: number;
}

export interface ResetPlan {
  /** With the range of each log. */
  readonly moves: readonly (Move & { readonly start: number; readonly end: number })[];
  readonly warning: string | null;
}
