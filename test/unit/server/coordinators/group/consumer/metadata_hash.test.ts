/** The hash is Kafka's: what hash4j 0.22 gives for the same fields, as Kafka's coordinator puts them in. */
import { expect, test } from "bun:test";
import type { Uuid } from "../../../../../../engine/core/base/uuid.ts";
import { NO_HASH, hashNumber, metadataHash } from "../../../../../../engine/server/coordinators/group/consumer/metadata_hash.ts";
import type { Topics } from "../../../../../../engine/server/coordinators/group/consumer/topics.ts";

const ID = Buffer.from("0123456789abcdeffedcba9876543210", "hex").toString("base64url") as Uuid;

function topicsOf(topic: { name: string; partitions: { replicas: number[] }[] }, racks: (string | null)[]): Topics {
  const brokers = new Map(racks.map((rack, id) => [id, { id, rack }]));
  return { brokers, topic: (name: string) => name === topic.name ? { ...topic, id: ID } : undefined } as unknown as Topics;
}

// Of one topic: the topic's hash, hashed again.
test("of partitions with racks", () => {
  const partitions = [{ replicas: [0] }, { replicas: [1] }];
  const topics = topicsOf({ name: "töpic", partitions }, ["rack0", "rack1"]);
  expect(metadataHash(["töpic", "absent"], topics)).toBe(7020253366774642452n);
});

test("of a topic with many partitions, without racks", () => {
  const partitions = Array.from({ length: 200 }, () => ({ replicas: [0] }));
  expect(metadataHash(["big"], topicsOf({ name: "big", partitions }, [null]))).toBe(403744463680544131n);
});

test("of the same topics in any order", () => {
  const image = { brokers: new Map(), topic: (name: string) => ({ name, id: ID, partitions: [] }) };
  const topics = image as unknown as Topics;
  expect(metadataHash(["b", "a"], topics)).toBe(metadataHash(["a", "b"], topics));
});

test("of nothing that exists", () => {
  expect(metadataHash(["absent"], topicsOf({ name: "here", partitions: [] }, []))).toBe(NO_HASH);
  expect(hashNumber(NO_HASH)).toBe(0);
});
