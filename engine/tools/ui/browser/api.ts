/** The requests and responses of `POST api/NAME`. Contains only types, because browser and server both import it. */
export interface Api {
  session(request: Nothing): Session;
  /** With an empty mechanism, the server tries each one that the listener offers. */
  login(request: { user: string; password: string; mechanism: string }): { token: string };
  logout(request: Nothing): Nothing;
  overview(request: { since: number }): Overview;
  cluster(request: Nothing): ClusterView;
  leaders(request: ListQuery): Listed<{ name: string; count: number; partitions: readonly Placement[] }>;
  topics(request: ListQuery & { internal: boolean }): Listed<TopicRow> & { partitions: number };
  topic(request: { topic: string }): TopicRow;
  partitions(request: { topic: string; skip: number }): Listed<PartitionRow>;
  createTopic(request: { topic: string; partitions: number; replicas: number; policy: string }): Nothing;
  deleteTopic(request: { topic: string }): Nothing;
  messages(request: MessageQuery): Found;
  message(
    request: { topic: string; partition: number; offset: number; committed?: boolean | null } & KeyChoice,
  ): WholeMessage;
  fields(request: { topic: string } & KeyChoice): TopicFields;
  export(request: ExportQuery): Exported;
  planPurge(request: { topic: string; partition: number | null }): PurgePlan;
  purge(request: PurgePlan & { topic: string }): Nothing;
  subjects(request: ListQuery): Listed<SubjectRow>;
  /** Whether TOPIC-key and TOPIC-value exist. */
  topicSubjects(request: { topic: string }): { key: SubjectCheck; value: SubjectCheck };
  /** A null version is the latest. */
  subject(request: { subject: string; version: number | null }): SubjectView;
  /** An empty type selects all. Each word of the filter must occur in the ACL. */
  acls(request: { filter: string; type: string; skip: number }): Listed<AclRow> & { hasAuthorizer: boolean };
  /** Warns if the user could not manage ACLs after the change. */
  planAcls(request: AclChange): { warning: string | null };
  changeAcls(request: AclChange & { acceptsLockout: boolean }): Nothing;
  produce(request: NewMessage): { partition: number; offset: number };
  groups(request: ListQuery & { topic: string | null }): Listed<GroupRow> & { unheard: readonly number[] };
  group(request: { group: string }): GroupView;
  planReset(request: { group: string; topic: string | null; way: ResetWay; value: number }): readonly Move[];
  reset(request: { group: string; moves: readonly Move[] }): Nothing;
  deleteGroup(request: { group: string }): Nothing;
  settings(request: Resource): readonly Setting[];
  /** A null value deletes the setting. */
  set(request: Resource & { setting: string; value: string | null }): Nothing;
}

export type ApiRequest<Name extends keyof Api> = Parameters<Api[Name]>[0];
export type ApiResponse<Name extends keyof Api> = ReturnType<Api[Name]>;
export type Nothing = Record<never, never>;

export interface Session {
  /** How users authenticate. "none" means that the broker requires a method that the web UI cannot relay. */
  readonly entry: "token" | "password" | "none";
  readonly mechanisms: readonly string[];
  readonly user: string | null;
  readonly mayChange: boolean;
  /** Null if the user must log in first. */
  readonly node: {
    readonly id: number;
    readonly version: string;
    readonly brokers: readonly number[];
    readonly seesCluster: boolean;
    readonly hasRegistry: boolean;
  } | null;
}

export interface ListQuery {
  readonly filter: string;
  /** The row field to sort by. */
  readonly sort: string;
  readonly descending: boolean;
  readonly skip: number;
}

export interface Listed<Row> {
  readonly total: number;
  readonly skip: number;
  readonly rowsMax: number;
  readonly rows: readonly Row[];
}

/** This node's metrics for one second. */
export interface Sample {
  readonly time: number;
  readonly messagesIn: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  readonly connections: number;
  readonly memoryBytes: number;
  readonly cpuPercent: number;
}

export interface Overview {
  /** Counts what the list of topics shows: no internal topics, and none that the user may not see. */
  readonly topics: number;
  readonly partitions: number;
  readonly brokers: number;
  readonly brokersInService: number;
  readonly upMs: number;
  readonly freeBytes: number;
  readonly problems: readonly string[];
  readonly samples: readonly Sample[];
  readonly busiest: readonly BusyTopic[];
  /** Of this node's data directories that have not failed. */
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
  /** Disk and log problems of the responding node. */
  readonly problems: readonly string[];
  readonly risks: readonly { readonly kind: string; readonly what: string; readonly advice: string }[];
  readonly nodes: readonly {
    readonly id: number;
    readonly address: string | null;
    /** Absent if the addresses tell the machines. */
    readonly machine?: string;
    readonly isInService: boolean | null;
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
  readonly state: "healthy" | "under-replicated" | "offline";
}

export interface PartitionRow extends Placement {
  readonly partition: number;
  readonly start: number | null;
  readonly end: number | null;
  readonly bytes: number | null;
}

/** The offsets [from, to) of one partition that a search has yet to read. */
export interface SearchRange {
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  /** The timestamp at which reading resumes, or null if not yet known. */
  readonly time: number | null;
  /** The number of offsets in one backward step. */
  readonly step: number;
}

export interface KeyChoice {
  /** Whether to decode keys even without the subject TOPIC-key. */
  readonly decodesKeys?: boolean | null;
}

export interface MessageQuery extends KeyChoice {
  readonly topic: string;
  readonly partition: number | null;
  /** "newest" reads backwards, the others forwards. */
  readonly start: "newest" | "oldest" | "offset" | "time";
  readonly at: number;
  readonly text: string;
  readonly committed: boolean;
  readonly rowsMax: number;
  /** Pass `rest` from the previous response to continue a search. */
  readonly rest: readonly SearchRange[] | null;
  /** Pass `ends` from an earlier response to get only newer messages. */
  readonly after: readonly (number | null)[] | null;
  /** Field paths, whose values become the `cells` of each row. */
  readonly columns?: readonly string[] | null;
}

export interface TopicFields {
  /** The field paths of the newest messages. Those whose values differ come first. */
  readonly fields: readonly string[];
  /** The columns for a user who has chosen none. */
  readonly columns: readonly string[];
}

export interface ExportQuery extends Omit<MessageQuery, "after" | "columns"> {
  /** "raw" and "decoded" are the lines of `consume --json`, without and with `--registry`. */
  readonly format: "raw" | "decoded" | "csv";
  readonly columns: readonly string[];
}

export interface Exported extends Pick<Found, "rest" | "passed" | "notes"> {
  /** What the file starts with. */
  readonly head: string;
  readonly text: string;
  readonly count: number;
}

export interface Found {
  readonly rows: readonly MessageRow[];
  readonly rest: readonly SearchRange[];
  /** The number of offsets by which this call advanced the search. */
  readonly passed: number;
  /** End offsets, indexed by partition. */
  readonly ends: readonly (number | null)[];
  /** Warnings about data that could not be read. */
  readonly notes: readonly string[];
}

export interface MessageRow {
  readonly partition: number;
  readonly offset: number;
  readonly time: number;
  readonly key: Excerpt | null;
  readonly value: Excerpt | null;
  readonly cells?: readonly (Excerpt | null)[];
  readonly bytes: number;
}

export interface Excerpt {
  readonly text: string;
  readonly isHex: boolean;
  /** What the search matched: [from, to) of `text`. */
  readonly hit?: { readonly from: number; readonly to: number };
  /** Why bytes that name a schema are not decoded. */
  readonly problem?: string;
}

export type SubjectCheck = { readonly exists: boolean } | { readonly problem: string };

export interface SchemaOrigin {
  /** The versions that have the schema. Absent if the registry did not say. */
  readonly registrations?: readonly { readonly subject: string; readonly version: number }[];
  /** The topic's own subject, if that exists and does not have the schema. */
  readonly foreignTo?: string;
}

export interface Decoded extends SchemaOrigin {
  readonly json: string;
  readonly schema: {
    readonly type: string;
    readonly id?: number;
    readonly guid?: string;
    readonly message?: string;
    /** Protobuf fields that the schema lacks, and so does the JSON. */
    readonly unknownFields?: readonly string[];
  };
}

export type Decoding = Decoded | { readonly problem: string };

/** Bytes in base64. */
export interface WholeMessage {
  readonly time: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly { readonly key: string; readonly value: string | null }[];
  readonly headerCount: number;
  readonly keyDecoding?: Decoding;
  readonly valueDecoding?: Decoding;
}

export interface NewMessage {
  readonly topic: string;
  readonly partition: number | null;
  /** Places a key if there is no partition: as Java does, which is the default, or as librdkafka does. */
  readonly partitioner?: "murmur2" | "crc32" | null;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly NewHeader[];
  /** Without an encoding, the text is sent as UTF-8. */
  readonly keyEncoding?: Encoding | null;
  readonly valueEncoding?: Encoding | null;
  readonly original?: Original | null;
}

export interface NewHeader {
  readonly key: string;
  readonly value: string | null;
  readonly isBase64?: boolean | null;
}

export interface Encoding {
  /** "original" encodes JSON by the schema of the original message. */
  readonly kind: "base64" | "subject" | "original";
  readonly subject: string;
  readonly version: number | null;
  /** A Protobuf message, or empty for the first. */
  readonly message: string;
}

/** A message that is produced again. */
export interface Original {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly time: number;
  /** These parts are copied byte for byte. */
  readonly keeps: readonly ("key" | "value" | "headers")[];
}

export interface PurgePlan {
  readonly topicId: string;
  readonly ranges: readonly PurgeRange[];
}

/** The offsets [start, end) are deleted. */
export interface PurgeRange {
  readonly partition: number;
  readonly start: number;
  readonly end: number;
}

export interface SubjectRow {
  readonly name: string;
  /** Null if the registry is slow or has just deleted the subject. */
  readonly latest: Pick<SubjectView, "id" | "type" | "version"> | null;
}

export interface SubjectView {
  readonly id: number;
  readonly type: string;
  readonly version: number;
  readonly text: string;
  readonly references: readonly { readonly name: string; readonly subject: string; readonly version: number }[];
  readonly versions: readonly number[];
  readonly compatibility: string | null;
}

/** The enums are Kafka's, in lower case. "subject" is an additional type. */
export interface AclRow {
  readonly type: string;
  readonly name: string;
  readonly pattern: string;
  readonly principal: string;
  readonly host: string;
  readonly operation: string;
  readonly permission: string;
}

export interface AclChange extends Omit<AclRow, "operation"> {
  readonly action: "add" | "remove";
  readonly operations: readonly string[];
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
  readonly partition: number;
  readonly from: number;
  readonly to: number;
  readonly end: number;
}

export interface Resource {
  readonly kind: "topic" | "broker";
  readonly name: string;
}

export interface Setting {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
  readonly isReadOnly: boolean;
  readonly isSensitive: boolean;
  readonly help: string | null;
}
