/** A topic that validates schema ids. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { CompressionTypes } from "kafkajs";
import type { Message, Producer } from "kafkajs";
import { Client } from "../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../engine/embed/testing/index.ts";
import { framed } from "../../../engine/registry/formats/framing.ts";
import { printed } from "../../support/cli/harness.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { until } from "../../support/programs/until.ts";
import { Rest, avroRecord } from "../../support/registry/rest.ts";
import { producerAt } from "../../support/testing/clients.ts";

const VALUES = { "confluent.value.schema.validation": true };
const STRATEGY = "confluent.value.subject.name.strategy";

let cluster: TestBroker;
let rest: Rest;
let producer: Producer & AsyncDisposable;

beforeAll(async () => {
  cluster = await testBroker({
    brokers: 2,
    registry: true,
    topics: {
      values: { partitions: 2, config: VALUES },
      ordered: { config: VALUES },
      deleted: { config: VALUES },
      keys: {
        config: {
          "confluent.key.schema.validation": true,
          "confluent.key.subject.name.strategy": "RecordNameStrategy",
        },
      },
      records: { config: { ...VALUES, [STRATEGY]: "io.confluent.kafka.serializers.subject.RecordNameStrategy" } },
      both: { config: { ...VALUES, [STRATEGY]: "TopicRecordNameStrategy" } },
    },
  });
  rest = new Rest(cluster.registryUrl!);
  producer = await producerAt(cluster.brokers, { retry: { retries: 0 } });
});
afterAll(async () => {
  await producer.disconnect();
  await cluster.close();
});

const withId = (id: number, payload = 0) => Buffer.from(framed(id, Uint8Array.of(payload)));
const outcomeOf = (topic: string, messages: Message[], compression = CompressionTypes.None, by = producer) =>
  by.send({ topic, messages, compression }).then(
    () => "accepted",
    (error: { type?: string }) => error.type,
  );

test("one bad record refuses its batch, on either broker and also when compressed", async () => {
  const id = await rest.register("values-value", '"int"');
  const foreign = await rest.register("other-value", '"long"');
  for (const partition of [0, 1]) {
    for (const compression of [CompressionTypes.None, CompressionTypes.GZIP]) {
      const send = (value: Buffer | string | null) =>
        outcomeOf(
          "values",
          [
            { partition, value: withId(id) },
            { partition, value },
          ],
          compression,
        );
      for (const bad of ["text", "", withId(9_999), withId(foreign)]) expect(await send(bad)).toBe("INVALID_RECORD");
      expect(await send(null)).toBe("accepted");
    }
  }
  expect(await cluster.records("values")).toHaveLength(8);
});

test("keys are validated on their own", async () => {
  const id = await rest.register("Key", avroRecord("Key"));
  expect(await outcomeOf("keys", [{ key: "text", value: withId(id) }])).toBe("INVALID_RECORD");
  expect(await outcomeOf("keys", [{ key: withId(id), value: "text" }, { value: "no key" }])).toBe("accepted");
});

test("the record name strategies need the subject of the schema's name", async () => {
  const value = withId(await rest.register("records-value", avroRecord("Paid")));
  const outcomes = () => Promise.all(["records", "both"].map((topic) => outcomeOf(topic, [{ value }])));
  expect(await outcomes()).toEqual(["INVALID_RECORD", "INVALID_RECORD"]);
  await rest.register("Paid", avroRecord("Paid"));
  expect(await outcomes()).toEqual(["accepted", "INVALID_RECORD"]);
  await rest.register("both-Paid", avroRecord("Paid"));
  expect(await outcomes()).toEqual(["accepted", "accepted"]);
});

test("a batch with a known id does not overtake one whose id is being looked up", async () => {
  await cluster.moveLeader("ordered", 0, (cluster.leaderOf("_schemas") % 2) + 1);
  const ids: number[] = [];
  for (let at = 0; at < 10; at++) ids.push(await rest.register("ordered-value", avroRecord("O", `f${at}`)));
  const port = Number(cluster.brokers[cluster.leaderOf("ordered") - 1]!.split(":")[1]);
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  const send = async (value: Uint8Array) => {
    // Retention would delete a batch with the default timestamp within a second.
    const records = [makeBatch([{ key: null, value }], { nowMs: Date.now() })];
    const topicData = [{ name: "ordered", partitionData: [{ index: 0, records }] }];
    const { responses } = await client.call(
      { request: produceRequest, response: produceResponse },
      { acks: -1, timeoutMs: 60_000, topicData },
      12,
    );
    return responses[0]!.partitionResponses[0]!;
  };
  expect(await send(withId(ids[0]!))).toMatchObject({ errorCode: 0, errorMessage: null });
  const values = ids.flatMap((id, at) => [withId(id, at), withId(ids[0]!, at)]);
  const results = await Promise.all(values.map(send));
  expect(results.map(({ baseOffset }) => Number(baseOffset))).toEqual(values.map((_, at) => at + 1));
  client.close();
  const stored = await cluster.records("ordered", { encoding: "hex" });
  expect(stored.slice(1).map(({ value }) => value)).toEqual(values.map((value) => value.toString("hex")));
});

test("a permanently deleted id stops being accepted", async () => {
  const value = withId(await rest.register("deleted-value", avroRecord("D")));
  expect(await outcomeOf("deleted", [{ value }])).toBe("accepted");
  await rest.deletePermanently("/subjects/deleted-value");
  await cluster.clock.advance(31_000);
  await until("the refusal", async () => (await outcomeOf("deleted", [{ value }])) === "INVALID_RECORD");
});

test("while the registry is unavailable, known ids pass and producers may retry the others", async () => {
  await using broker = await testBroker({ registry: true, topics: { t: { config: VALUES } } });
  await using own = await producerAt(broker.brokers, { retry: { retries: 0 } });
  const send = (id: number) => outcomeOf("t", [{ value: withId(id) }], CompressionTypes.None, own);
  const id = await new Rest(broker.registryUrl!).register("t-value", '"int"');
  expect(await send(id)).toBe("accepted");
  const release = ["--alter", "--topic", "_schemas", "--delete-config", "schema.registry.managed"];
  await printed(["configs", "--bootstrap-server", broker.bootstrapServers, ...release]);
  await broker.clock.advance(31_000);
  expect(await send(id)).toBe("accepted");
  await expect(own.send({ topic: "t", messages: [{ value: withId(id + 1) }] })).rejects.toThrow(
    "fewer in-sync replicas",
  );
  expect(await broker.records("t")).toHaveLength(2);
});

test("without a registry the setting is not ignored", async () => {
  await using broker = await testBroker({ topics: { t: { config: VALUES } } });
  await using own = await producerAt(broker.brokers, { retry: { retries: 0 } });
  expect(await outcomeOf("t", [{ value: withId(1) }], CompressionTypes.None, own)).toBe("INVALID_RECORD");
});

test("a GUID in a header is validated in place of the prefix", async () => {
  const send = async (subject: string, schema: string) => {
    const { guid } = await rest.ok("POST", `/subjects/${subject}/versions`, { schema });
    const headers = { __value_schema_id: Buffer.from(`01${guid.replaceAll("-", "")}`, "hex") };
    return outcomeOf("values", [{ value: "x", headers }]);
  };
  expect([await send("values-value", '"int"'), await send("other-value", '"long"')]).toEqual([
    "accepted",
    "INVALID_RECORD",
  ]);
});
