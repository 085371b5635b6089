import { ACCESS_ROUTES } from "./access_routes.ts";
import type { Api, Move } from "./browser/api.ts";
import { createTopic, deleteGroup, deleteTopic } from "./changes.ts";
import { previewReset, reset } from "./group_reset.ts";
import { findGroups, showGroup } from "./groups.ts";
import { MESSAGE_ROUTES } from "./message_routes.ts";
import { describeCluster, overview } from "./nodes.ts";
import { QUEUE_ROUTES } from "./queue_routes.ts";
import { PARTITIONS_MAX, count, list, name, partition, topic } from "./route.ts";
import type { Routes, SessionCall } from "./route.ts";
import { changeSetting, listSettings, planSetting } from "./settings.ts";
import { listOf, oneOf, orNull, record, truth, whole } from "./shapes.ts";
import { describeTopic, listLeaders, listPartitions, listTopics } from "./topics.ts";

const resource = { kind: oneOf("topic", "broker", "cluster"), name: topic };
const settingChange = { ...resource, setting: name, value: orNull(name) };
const move = record<Move>({ topic, topicId: name, partition, from: orNull(whole(0, 2 ** 63)), to: count });

export const ROUTES: Routes<Exclude<keyof Api, SessionCall>> = {
  ...ACCESS_ROUTES,
  ...MESSAGE_ROUTES,
  ...QUEUE_ROUTES,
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
    serve: previewReset,
    fields: {
      group: name,
      topic: orNull(topic),
      way: oneOf("earliest", "latest", "time", "offset", "shift"),
      value: whole(Number.MIN_SAFE_INTEGER),
    },
  },
  settings: { kind: "look", serve: listSettings, fields: resource },
  createTopic: {
    kind: "change",
    serve: createTopic,
    fields: { topic, partitions: whole(-1, PARTITIONS_MAX), replicas: whole(-1, 32_767), policy: name },
  },
  deleteTopic: { kind: "change", serve: deleteTopic, fields: { topic } },
  deleteGroup: { kind: "change", serve: deleteGroup, fields: { group: name } },
  reset: { kind: "change", serve: reset, fields: { group: name, moves: listOf(move, PARTITIONS_MAX) } },
  planSet: { kind: "look", serve: planSetting, fields: settingChange },
  set: {
    kind: "change",
    serve: changeSetting,
    fields: { ...settingChange, acceptsRisks: orNull(truth), stamp: orNull(name) },
  },
};
