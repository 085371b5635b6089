/**
 * Sends batches with inconsistent headers, records or compressed streams to Apache Kafka and Millrace, in every codec.
 * Both must accept the same batches and store the same headers, except for the deliberate differences in REFUSED_HERE.
 * A Java consumer then reads everything that Millrace accepted.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { Codec } from "../../../../engine/core/model/compression.ts";
import type { CodecName } from "../../../../engine/core/model/compression.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import * as batch from "../../../../engine/core/model/record_batch.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../../engine/core/wire/api/02_list_offsets.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { BASE_TIME, ODD_BATCHES, oddBatch } from "../../../support/odd_batches.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { formatKafka, Kafka, kafkaTool, TOOLS, whyNoKafka } from "../../../support/kafka/kafka.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: odd batches beside Kafka's: ${WHY_NOT}`);

const CODECS = Object.keys(Codec) as CodecName[];
const TOPICS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  plain: {},
  compact: { "cleanup.policy": "compact" },
  stamped: { "message.timestamp.type": "LogAppendTime" },
};

const UNREADABLE = "Kafka keeps what no consumer can pass";
const NO_PLACE = "Kafka keeps offsets that belong to the next batches: consumers lose those";
const JAVA_ONLY = "only Java's consumers pass it: librdkafka stops";
/** Batches that Kafka accepts and Millrace rejects, with the reason and the affected codecs. */
const REFUSED_HERE: Readonly<Record<string, readonly [string, ...CodecName[]]>> = {
  "record length too low": [UNREADABLE, "gzip", "snappy", "lz4", "zstd"],
  "record length too high": [UNREADABLE, "gzip", "snappy", "lz4", "zstd"],
  "record length of the last too high": [UNREADABLE, "gzip", "snappy", "lz4", "zstd"],
  "record length 0": [UNREADABLE, "gzip", "snappy", "lz4", "zstd"],
  "record length negative": [UNREADABLE, "gzip", "snappy", "lz4", "zstd"],
  "offset deltas with a gap": [NO_PLACE, "none"],
  "offset deltas from 1": [NO_PLACE, "none"],
  "offset deltas all 0": [NO_PLACE, "none"],
  "offset deltas going back": [NO_PLACE, "none"],
  "offset deltas negative": [NO_PLACE, "none"],
  "key length -2": [JAVA_ONLY, ...CODECS],
  "value length -2": [JAVA_ONLY, ...CODECS],
  "header value length -2": [JAVA_ONLY, ...CODECS],
  "bytes behind the stream": ["nothing writes it", "gzip"],
};

/** A broker's result for a batch: the error, or fields of the stored header. */
interface Outcome {
  readonly error: string;
  readonly blames?: readonly number[];
  readonly maxTimestamp?: number | "now";
  readonly isAsSent?: boolean;
}

let root: string;
let millrace: Millrace;
let kafka: Kafka;
let clients: { readonly ours: Client; readonly theirs: Client };

beforeAll(async () => {
  if (WHY_NOT !== null) return;
  root = mkdtempSync(join(tmpdir(), "millrace-odd-"));
  const kafkaDir = join(root, "kafka");
  await formatKafka({ dataDir: kafkaDir });
  [kafka, millrace] = await Promise.all([
    Kafka.start({ dataDir: kafkaDir }),
    Millrace.start({ dataDir: join(root, "millrace") }),
  ]);
  const connect = (port: number) => Client.connect({ host: "127.0.0.1", port, clientId: "odd-check" });
  clients = { ours: await connect(millrace.port), theirs: await connect(kafka.port) };
  for (const client of [clients.ours, clients.theirs]) {
    for (const [name, configs] of Object.entries({ ...TOPICS, times: {} })) await createTopic(client, name, configs);
  }
}, TIMEOUT_MS);

afterAll(async () => {
  await Program.killAll();
  if (root !== undefined) rmSync(root, { recursive: true, force: true });
});

async function createTopic(client: Client, name: string, configs: Readonly<Record<string, string>>): Promise<void> {
  const all = Object.entries({ "retention.ms": "-1", ...configs }).map(([config, value]) => ({ name: config, value }));
  const response = await client.call(
    { request: createTopicsRequest, response: createTopicsResponse },
    { topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: all }] },
  );
  expect(response.topics[0]!.errorCode).toBe(0);
}

async function produce(client: Client, topic: string, records: Uint8Array) {
  const request = {
    transactionalId: null,
    acks: -1,
    timeoutMs: 60_000,
    topicData: [{ name: topic, partitionData: [{ index: 0, records }] }],
  };
  for (;;) {
    const response = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
    const [partition] = response.responses[0]!.partitionResponses;
    // Kafka acknowledges topic creation before it leads the partition.
    const isEarly =
      partition!.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
      partition!.errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (!isEarly) return partition!;
  }
}

async function outcomeOf(client: Client, topic: string, sent: Uint8Array): Promise<Outcome> {
  const response = await produce(client, topic, sent);
  if (response.errorCode !== 0) {
    // Kafka has no error code for failed decompression, and reports record errors only for keys and timestamps.
    const isNameless = response.errorCode === ErrorCode.UNKNOWN_SERVER_ERROR;
    const error = isNameless ? ErrorCode.INVALID_RECORD : response.errorCode;
    const blames = response.recordErrors.map(({ batchIndex }) => batchIndex);
    return { error: String(error), ...(error === ErrorCode.INVALID_TIMESTAMP ? { blames } : {}) };
  }
  const fetched = await client.call(
    { request: fetchRequest, response: fetchResponse },
    {
      maxWaitMs: 10_000,
      minBytes: 1,
      topics: [{ topic, partitions: [{ partition: 0, fetchOffset: response.baseOffset, partitionMaxBytes: 1 << 20 }] }],
    },
    11,
  );
  const stored = Buffer.concat([fetched.responses[0]!.partitions[0]!.records as unknown as Uint8Array]);
  const maxTimestamp = batch.maxTimestampOf(stored, 0) as number;
  return {
    error: "none",
    // Kafka stores a maximum timestamp before 1970 as -1.
    maxTimestamp:
      response.logAppendTimeMs > 0 && response.logAppendTimeMs === maxTimestamp ? "now" : Math.max(-1, maxTimestamp),
    isAsSent: stored.subarray(batch.BATCH_HEADER_BYTES).equals(sent.subarray(batch.BATCH_HEADER_BYTES)),
  };
}

describe.skipIf(WHY_NOT !== null)("the same outcome on a topic", () => {
  let producerId = 4000;
  for (const topic of Object.keys(TOPICS)) {
    for (const [what, odd] of Object.entries(ODD_BATCHES)) {
      test(
        `${topic}: ${what}`,
        async () => {
          for (const codec of CODECS) {
            const producer = odd.producer === undefined ? {} : { producer: { ...odd.producer, id: producerId++ } };
            const sent = oddBatch(Codec[codec], { ...odd, ...producer });
            const [theirs, ours] = await Promise.all(
              [clients.theirs, clients.ours].map((client) => outcomeOf(client, topic, sent.slice())),
            );
            const [reason, ...codecs] = REFUSED_HERE[what] ?? [""];
            const expected =
              codecs.includes(codec) && theirs!.error === "none"
                ? { error: String(ErrorCode.INVALID_RECORD) }
                : theirs!;
            expect({ codec, reason, ...ours }).toEqual({ codec, reason, ...expected });
          }
        },
        TIMEOUT_MS,
      );
    }
  }
});

describe.skipIf(WHY_NOT !== null)("afterwards", () => {
  test(
    "a search by time finds the same records, whatever the heads said",
    async () => {
      const oddTimes = Object.entries(ODD_BATCHES).filter(([what]) => what.startsWith("max timestamp"));
      for (const [index, [, odd]] of oddTimes.entries()) {
        for (const codec of CODECS) {
          const sent = oddBatch(Codec[codec], { ...odd, baseTimestamp: BASE_TIME + index * 10_000 });
          for (const client of [clients.ours, clients.theirs]) {
            expect((await produce(client, "times", sent.slice())).errorCode).toBe(0);
          }
        }
      }
      const find = async (client: Client, timestamp: number) => {
        const response = await client.call(
          { request: listOffsetsRequest, response: listOffsetsResponse },
          { replicaId: -1, topics: [{ name: "times", partitions: [{ partitionIndex: 0, timestamp }] }] },
          7,
        );
        const { offset, timestamp: found } = response.topics[0]!.partitions[0]!;
        return { timestamp, offset, found };
      };
      for (let time = BASE_TIME - 6000; time < BASE_TIME + oddTimes.length * 10_000; time += 1000) {
        expect(await find(clients.ours, time)).toEqual(await find(clients.theirs, time));
      }
      expect(await find(clients.ours, -3)).toEqual(await find(clients.theirs, -3));
    },
    TIMEOUT_MS,
  );

  test(
    "a Java consumer reads all that was taken",
    async () => {
      for (const topic of Object.keys(TOPICS)) {
        const end = await clients.ours.call(
          { request: listOffsetsRequest, response: listOffsetsResponse },
          { replicaId: -1, topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] },
          7,
        );
        const count = end.topics[0]!.partitions[0]!.offset;
        const read = await kafkaTool(TOOLS.consoleConsumer, [
          ...["--bootstrap-server", millrace.address, "--topic", topic, "--from-beginning"],
          ...["--max-messages", String(count), "--timeout-ms", "60000"],
        ]);
        expect(read.stderr).toContain(`Processed a total of ${count} messages`);
      }
    },
    TIMEOUT_MS,
  );
});
