import type {
  Encoding,
  MessageApi,
  MessagePlace,
  NewHeader,
  Original,
  PurgeRange,
  SearchRange,
} from "./browser/message_api.ts";
import { findDeleted } from "./deleted_messages.ts";
import { exportMessages } from "./export.ts";
import { PATH_BYTES_MAX } from "./field_paths.ts";
import { suggestFields } from "./field_samples.ts";
import { findTopic } from "./find_topic.ts";
import { ROWS_MAX } from "./listing.ts";
import { produce } from "./produce.ts";
import { planPurge, purge } from "./purge.ts";
import { wholeMessage } from "./records.ts";
import { PARTITIONS_MAX, count, list, name, partition, topic } from "./route.ts";
import type { Routes } from "./route.ts";
import { findMessages } from "./search.ts";
import { listOf, oneOf, orNull, record, text, truth, whole } from "./shapes.ts";
import { checkSubjects, listSubjects, showSubject } from "./subjects.ts";

const COLUMNS_MAX = 20;
/** In base64. */
const KEY_LENGTH_MAX = 8 * 1024;
const content = text(2 * 1024 * 1024);
/** Producers can set arbitrary timestamps. */
const time = orNull(whole(-(2 ** 63), 2 ** 63));
const stretch = record<SearchRange>({ partition, from: count, to: count, time, step: whole(1) });
const columns = listOf(text(PATH_BYTES_MAX), COLUMNS_MAX);
const decodesKeys = orNull(truth);
const search = {
  topic,
  partition: orNull(partition),
  start: oneOf("newest", "oldest", "offset", "time"),
  at: count,
  key: orNull(text(KEY_LENGTH_MAX)),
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

export const MESSAGE_ROUTES: Routes<keyof MessageApi> = {
  findTopic: { kind: "look", serve: findTopic, fields: { topic: name } },
  deleted: {
    kind: "records",
    serve: findDeleted,
    fields: { topic, places: listOf(record<MessagePlace>({ partition, offset: count }), 2 * ROWS_MAX) },
  },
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
  message: {
    kind: "records",
    serve: wholeMessage,
    fields: { topic, partition, offset: count, committed: orNull(truth), decodesKeys },
  },
  export: {
    kind: "records",
    serve: exportMessages,
    fields: { ...search, rowsMax: whole(1), format: oneOf("raw", "decoded", "csv"), columns },
  },
  fields: { kind: "records", serve: suggestFields, fields: { topic, decodesKeys } },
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
  topicSubjects: { kind: "schemas", serve: checkSubjects, fields: { topic } },
  subjects: { kind: "schemas", serve: listSubjects, fields: { ...list, sort: oneOf("name") } },
  subject: { kind: "schemas", serve: showSubject, fields: { subject: name, version } },
};
