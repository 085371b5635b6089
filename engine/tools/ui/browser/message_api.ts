import type { ListQuery, Listed, Nothing } from "./list_api.ts";

/** The calls for messages and their schemas. */
export interface MessageApi {
  /** Gives the id, or why there is none. A topic that is created again has another id. */
  findTopic(request: { topic: string }): { id: string | null; problem: string | null; queue: string | null };
  /** Returns those of these messages that no longer exist. */
  deleted(request: { topic: string; places: readonly MessagePlace[] }): readonly MessagePlace[];
  messages(request: MessageQuery): Found;
  message(
    request: { topic: string; partition: number; offset: number; committed?: boolean | null } & KeyChoice,
  ): WholeMessage;
  fields(request: { topic: string } & KeyChoice): TopicFields;
  export(request: ExportQuery): Exported;
  produce(request: NewMessage): { partition: number; offset: number };
  planPurge(request: { topic: string; partition: number | null }): PurgePlan;
  purge(request: PurgePlan & { topic: string }): Nothing;
  subjects(request: ListQuery): Listed<SubjectRow>;
  /** Whether TOPIC-key and TOPIC-value exist. */
  topicSubjects(request: { topic: string }): { key: SubjectCheck; value: SubjectCheck };
  /** A null version is the latest. */
  subject(request: { subject: string; version: number | null }): SubjectView;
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
  /** Only the messages with exactly this key, in base64. */
  readonly key?: string | null;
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
  readonly topicId: string;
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

export interface Exported extends Omit<Found, "rows" | "ends"> {
  /** What the file starts with. */
  readonly head: string;
  readonly text: string;
  readonly count: number;
}

export interface Found {
  readonly topicId: string;
  readonly rows: readonly MessageRow[];
  readonly rest: readonly SearchRange[];
  /** The number of offsets by which this call advanced the search. */
  readonly passed: number;
  /** End offsets, indexed by partition. */
  readonly ends: readonly (number | null)[];
  /** The partitions that are left out, also of `rest`, because no leader responds. */
  readonly skipped: readonly number[];
  /** Warnings about other data that could not be read. */
  readonly notes: readonly string[];
}

export interface MessagePlace {
  readonly partition: number;
  readonly offset: number;
}

export interface MessageRow extends MessagePlace {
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
