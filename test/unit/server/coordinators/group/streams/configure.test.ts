/** Partition counts of internal topics, and validation of existing topics. */
import { describe, expect, test } from "bun:test";
import { Status, configureTopology } from "../../../../../../engine/server/coordinators/group/streams/configure.ts";
import { inJavaOrder } from "../../../../../../engine/server/coordinators/group/streams/java_order.ts";
import {
  SUBTOPOLOGIES_MAX,
  checkTopology,
} from "../../../../../../engine/server/coordinators/group/streams/topology.ts";
import type { Topology } from "../../../../../../engine/server/coordinators/group/streams/topology.ts";
import { WORD_COUNT, topologyOf } from "../../../../../support/group/streams/topologies.ts";

const configure = (topology: Topology, existing: Readonly<Record<string, number>>) =>
  configureTopology(topology, (name) => existing[name]);

/** Returns the partition counts of the topics to create, by name, or the status code of the problem. */
function outcome(topology: Topology, existing: Readonly<Record<string, number>>) {
  const { missing, problem } = configure(topology, existing);
  if (problem !== null && problem.statusCode !== Status.MISSING_INTERNAL_TOPICS) return problem.statusCode;
  return Object.fromEntries(missing.map(({ name, partitions }) => [name, partitions]));
}

describe("partition counts", () => {
  test("are those of the largest input, through a repartition topic to the changelog behind it", () => {
    expect(outcome(WORD_COUNT, { lines: 3 })).toEqual({ words: 3, "word-counts": 3 });
    const two = topologyOf({ reads: ["a", "b"], keeps: ["state"] });
    const { missing, subtopologies } = configure(two, { a: 2, b: 5 });
    expect([missing[0]!.partitions, subtopologies.get("0")!.taskCount]).toEqual([5, 5]);
  });

  test("are found in several rounds where the writer comes later", () => {
    const chain = topologyOf(
      { shuffled: { second: 0 }, keeps: ["end"] },
      { shuffled: { first: 0 }, writes: ["second"] },
      { reads: ["in"], writes: ["first"] },
    );
    expect(outcome(chain, { in: 7 })).toEqual({ end: 7, first: 7, second: 7 });
  });

  test("are what the application says", () => {
    const fixed = topologyOf({ reads: ["lines"], writes: ["words"] }, { shuffled: { words: 6 }, keeps: ["counts"] });
    expect(outcome(fixed, { lines: 3 })).toEqual({ words: 6, counts: 6 });
  });

  test("of topics that are read together are those of the external ones, else the largest", () => {
    const joined = (topics: string[]) =>
      topologyOf(
        { reads: ["small"], writes: ["left"] },
        { reads: ["large"], writes: ["right"] },
        { reads: ["table"], shuffled: { left: 0, right: 0 }, together: [topics] },
      );
    const existing = { small: 2, large: 8, table: 4 };
    expect(outcome(joined(["left", "right"]), existing)).toEqual({ left: 8, right: 8 });
    expect(outcome(joined(["left", "table"]), existing)).toEqual({ left: 4, right: 8 });
  });
});

describe("problems", () => {
  test("external topics that do not exist are named, up to three", () => {
    const { problem } = configure(topologyOf({ reads: ["e", "d", "c", "b", "a"] }), { e: 1 });
    expect(problem).toEqual({
      statusCode: Status.MISSING_SOURCE_TOPICS,
      statusDetail: "Source topics a, b, c and 1 more are missing.",
    });
  });

  test("topics that are read together and differ", () => {
    const joined = topologyOf({ reads: ["a", "b"], together: [["a", "b"]] });
    expect(outcome(joined, { a: 2, b: 2 })).toEqual({});
    const { problem } = configure(joined, { a: 2, b: 3 });
    expect(problem!.statusCode).toBe(Status.INCORRECTLY_PARTITIONED_TOPICS);
    expect(problem!.statusDetail).toContain("a has 2, b has 3");
    const fixed = topologyOf(
      { reads: ["a"], writes: ["shuffled"] },
      { reads: ["b"], shuffled: { shuffled: 5 }, together: [["b", "shuffled"]] },
    );
    expect(outcome(fixed, { a: 2, b: 3 })).toBe(Status.INCORRECTLY_PARTITIONED_TOPICS);
  });

  test("an internal topic that exists with another count", () => {
    expect(outcome(WORD_COUNT, { lines: 3, words: 3, "word-counts": 3 })).toEqual({});
    expect(outcome(WORD_COUNT, { lines: 3, words: 3, "word-counts": 2 })).toBe(Status.INCORRECTLY_PARTITIONED_TOPICS);
  });

  test("counts that nobody can work out are the application's fault", () => {
    const circle = topologyOf({ shuffled: { a: 0 }, writes: ["b"] }, { shuffled: { b: 0 }, writes: ["a"] });
    expect(() => configure(circle, {})).toThrow("circle");
    expect(() => configure(topologyOf({ shuffled: { a: 0 } }), {})).toThrow("No subtopology writes");
  });

  test("a topology that makes no sense is refused before", () => {
    const wrong = (topology: Topology) => () => checkTopology(topology);
    expect(wrong(WORD_COUNT)).not.toThrow();
    const [first, second] = WORD_COUNT.subtopologies;
    expect(wrong({ epoch: -1, subtopologies: [first!] })).toThrow("negative");
    expect(wrong({ epoch: 0, subtopologies: [first!, first!] })).toThrow("two subtopologies 0");
    expect(wrong(topologyOf({ writes: ["a"] }))).toThrow("no source topics");
    expect(wrong(topologyOf({ shuffled: { a: -2 } }))).toThrow("negative partition count");
    const counted = { ...second!, stateChangelogTopics: [{ ...second!.stateChangelogTopics[0]!, partitions: 3 }] };
    expect(wrong({ epoch: 0, subtopologies: [counted] })).toThrow("must not have a partition count");
    const group = { sourceTopics: [4], sourceTopicRegex: [], repartitionSourceTopics: [] };
    expect(wrong({ epoch: 0, subtopologies: [{ ...first!, copartitionGroups: [group] }] })).toThrow("not there");
    const many = Array.from({ length: SUBTOPOLOGIES_MAX + 1 }, () => ({ reads: ["a"] }));
    expect(wrong(topologyOf(...many))).toThrow(`more than the ${SUBTOPOLOGIES_MAX}`);
  });
});

test("keys come in the order of Java's hash map", () => {
  const ids = Array.from({ length: 13 }, (_, index) => String(index));
  const order = (count: number) => inJavaOrder(ids.slice(0, count), (id) => id).join(" ");
  // This is the iteration order of `new HashMap` in OpenJDK 17.
  expect(order(11)).toBe("0 1 2 3 4 5 6 7 8 9 10");
  expect(order(12)).toBe("0 11 1 2 3 4 5 6 7 8 9 10");
  expect(order(13)).toBe("11 12 0 1 2 3 4 5 6 7 8 9 10");
});
