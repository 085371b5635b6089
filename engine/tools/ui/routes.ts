import type { ApiResponse, Api, ApiRequest, Move, SearchRange } from "./browser/api.ts";
import { createTopic, deleteGroup, deleteTopic, produce } from "./changes.ts";
import { findGroups, planReset, reset, showGroup } from "./groups.ts";
import { ROWS_MAX } from "./listing.ts";
import { describeCluster, overview } from "./nodes.ts";
import { wholeMessage } from "./records.ts";
import { findMessages } from "./search.ts";
import { changeSetting, listSettings } from "./settings.ts";
import { listOf, oneOf, orNull, record, text, truth, whole } from "./shapes.ts";
import type { Fields } from "./shapes.ts";
import { describeTopic, listLeaders, listPartitions, listTopics } from "./topics.ts";
import type { RequestContext } from "./request_context.ts";

/** Calls of one kind share a concurrency limit. A "change" needs the token or a login, and is logged. */
export type Kind = "look" | "records" | "change";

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
      topic,
      partition: orNull(partition),
      start: oneOf("newest", "oldest", "offset", "time"),
      at: count,
      text: text(256),
      committed: truth,
      rowsMax: whole(1, ROWS_MAX),
      rest: orNull(listOf(stretch, PARTITIONS_MAX)),
      after: orNull(listOf(orNull(count), PARTITIONS_MAX)),
    },
  },
  message: { kind: "records", serve: wholeMessage, fields: { topic, partition, offset: count } },
  produce: {
    kind: "change",
    serve: produce,
    fields: {
      topic,
      partition: orNull(partition),
      key: orNull(content),
      value: orNull(content),
      headers: listOf(record({ key: name, value: orNull(content) }), 1_000),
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
