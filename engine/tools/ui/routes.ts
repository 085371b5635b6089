import { changeAcls, listAcls, planAcls } from "./acls.ts";
import type {
  ApiResponse,
  Api,
  ApiRequest,
  Encoding,
  Move,
  NewHeader,
  Original,
  PurgeRange,
  SearchRange,
} from "./browser/api.ts";
import { createTopic, deleteGroup, deleteTopic } from "./changes.ts";
import { exportMessages } from "./export.ts";
import { PATH_BYTES_MAX } from "./field_paths.ts";
import { suggestFields } from "./field_samples.ts";
import { findGroups, planReset, reset, showGroup } from "./groups.ts";
import { ROWS_MAX } from "./listing.ts";
import { describeCluster, overview } from "./nodes.ts";
import { produce } from "./produce.ts";
import { planPurge, purge } from "./purge.ts";
import { wholeMessage } from "./records.ts";
import { findMessages } from "./search.ts";
import { changeSetting, listSettings } from "./settings.ts";
import { listOf, oneOf, orNull, record, text, truth, whole } from "./shapes.ts";
import type { Fields } from "./shapes.ts";
import { checkSubjects, listSubjects, showSubject } from "./subjects.ts";
import { describeTopic, listLeaders, listPartitions, listTopics } from "./topics.ts";
import type { RequestContext } from "./request_context.ts";

/** Calls of one kind share a concurrency limit. A "change" needs the token or a login, and is logged. */
export type Kind = "look" | "records" | "schemas" | "change";

export interface Route<Given = unknown, Result = unknown> {
  readonly kind: Kind;
  readonly fields: Fields<Given>;
  serve(context: RequestContext, request: Given): Result | Promise<Result>;
}

type Routes = {
  readonly [Name in Exclude<keyof Api, "session" | "login" | "logout">]: Route<
    ApiRequest<Name>,
    keyof ApiResponse<Name> extends never ? void : ApiResponse<Name>
  >;
};

const PARTITIONS_MAX = 100_000;
const COLUMNS_MAX = 20;
/** The longest string of Kafka's protocol. */
const name = text(32_767);
const topic = text(249);
const content = text(2 * 1024 * 1024);
const partition = whole(0, 2 ** 31 - 1);
const count = whole(0);
const list = { filter: name, descending: truth, skip: count };
const resource = { kind: oneOf("topic", "broker"), name: topic };
/** Producers can set arbitrary timestamps. */
const time = orNull(whole(-(2 ** 63), 2 ** 63));
const stretch = record<SearchRange>({ partition, from: count, to: count, time, step: whole(1) });
const move = record<Move>({ topic, partition, from: whole(0, 2 ** 63), to: count, end: count });
const columns = listOf(text(PATH_BYTES_MAX), COLUMNS_MAX);
const decodesKeys = orNull(truth);
const search = {
  topic,
  partition: orNull(partition),
  start: oneOf("newest", "oldest", "offset", "time"),
  at: count,
  text: text(256),
  committed: truth,
  decodesKeys,
  rest: orNull(listOf(stretch, PARTITIONS_MAX)),
};
const version = orNull(whole(1, 2 ** 31 - 1));
const encoding = orNull(
  record<Encoding>({ kind: oneOf("base64", "subject", "original"), subject: name, version, message: name }),
);
const keeps = listOf(oneOf("key", "value", "headers"), 3);
const word = text(32);
const aclChange = {
  action: oneOf("add", "remove"),
  type: word,
  name,
  pattern: word,
  principal: name,
  host: name,
  operations: listOf(word, 16),
  permission: word,
};

export const LOGIN = record<ApiRequest<"login">>({ user: text(1024), password: text(1024), mechanism: text(64) });

export const ROUTES: Routes = {
  overview: { kind: "look", serve: overview, fields: { since: count } },
  cluster: { kind: "look", serve: describeCluster, fields: {} },
  leaders: { kind: "look", serve: listLeaders, fields: { ...list, sort: oneOf("name", "partitions") } },
  topics: {
    kind: "look",
    serve: listTopics,
    fields: { ...list, internal: truth, sort: oneOf("name", "partitions", "messages", "bytes", "rate") },
  },
  topic: { kind: "look", serve: describeTopic, fields: { topic } },
  partitions: { kind: "look", serve: listPartitions, fields: { topic, skip: count } },
  groups: {
    kind: "look",
    serve: findGroups,
    fields: { ...list, topic: orNull(topic), sort: oneOf("name", "members", "lag") },
  },
  group: { kind: "look", serve: showGroup, fields: { group: name } },
  planReset: {
    kind: "look",
    serve: planReset,
    fields: {
      group: name,
      topic: orNull(topic),
      way: oneOf("earliest", "latest", "time", "offset", "shift"),
      value: whole(Number.MIN_SAFE_INTEGER),
    },
  },
  settings: { kind: "look", serve: listSettings, fields: resource },
  messages: {
    kind: "records",
    serve: findMessages,
    fields: {
      ...search,
      rowsMax: whole(1, ROWS_MAX),
      columns: orNull(columns),
      after: orNull(listOf(orNull(count), PARTITIONS_MAX)),
    },
  },
  export: {
    kind: "records",
    serve: exportMessages,
    fields: { ...search, rowsMax: whole(1), format: oneOf("raw", "decoded", "csv"), columns },
  },
  fields: { kind: "records", serve: suggestFields, fields: { topic, decodesKeys } },
  topicSubjects: { kind: "schemas", serve: checkSubjects, fields: { topic } },
  subjects: { kind: "schemas", serve: listSubjects, fields: { ...list, sort: oneOf("name") } },
  subject: { kind: "schemas", serve: showSubject, fields: { subject: name, version } },
  acls: { kind: "look", serve: listAcls, fields: { filter: name, type: word, skip: count } },
  planAcls: { kind: "look", serve: planAcls, fields: aclChange },
  changeAcls: { kind: "change", serve: changeAcls, fields: { ...aclChange, acceptsLockout: truth } },
  planPurge: { kind: "look", serve: planPurge, fields: { topic, partition: orNull(partition) } },
  purge: {
    kind: "change",
    serve: purge,
    fields: {
      topic,
      topicId: text(64),
      ranges: listOf(record<PurgeRange>({ partition, start: count, end: count }), PARTITIONS_MAX),
    },
  },
  message: {
    kind: "records",
    serve: wholeMessage,
    fields: { topic, partition, offset: count, committed: orNull(truth), decodesKeys },
  },
  produce: {
    kind: "change",
    serve: produce,
    fields: {
      topic,
      partition: orNull(partition),
      partitioner: orNull(oneOf("murmur2", "crc32")),
      key: orNull(content),
      value: orNull(content),
      headers: listOf(record<NewHeader>({ key: name, value: orNull(content), isBase64: orNull(truth) }), 1_000),
      keyEncoding: encoding,
      valueEncoding: encoding,
      original: orNull(record<Original>({ topic, partition, offset: count, time: whole(-(2 ** 63), 2 ** 63), keeps })),
    },
  },
  createTopic: {
    kind: "change",
    serve: createTopic,
    fields: { topic, partitions: whole(-1, PARTITIONS_MAX), replicas: whole(-1, 32_767), policy: name },
  },
  deleteTopic: { kind: "change", serve: deleteTopic, fields: { topic } },
  deleteGroup: { kind: "change", serve: deleteGroup, fields: { group: name } },
  reset: { kind: "change", serve: reset, fields: { group: name, moves: listOf(move, PARTITIONS_MAX) } },
  set: { kind: "change", serve: changeSetting, fields: { ...resource, setting: name, value: orNull(name) } },
};
