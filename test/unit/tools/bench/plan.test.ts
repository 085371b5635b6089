import { describe, expect, test } from "bun:test";
import { DEFAULT_PLANS, LOAD_KINDS, recordsOfBatch } from "../../../../engine/tools/bench/plan.ts";
import type { LoadKind } from "../../../../engine/tools/bench/plan.ts";
import { bytesText, millisText, parseBytes, parseDurationMs, shortNumber } from "../../../../engine/tools/shell/units.ts";
import { WORKLOADS } from "../../../../engine/tools/bench/workloads.ts";
import { benchCommand } from "../../../../engine/tools/bench/bench.ts";
import { planOf } from "../../../../engine/tools/bench/bench_flags.ts";
import { parseCommand } from "../../../../engine/tools/shell/command.ts";

function plan(kind: LoadKind, ...args: string[]) {
  return planOf(kind, parseCommand(benchCommand, args).flags);
}

describe("options", () => {
  test("without any, each load has its defaults", () => {
    for (const kind of LOAD_KINDS) expect(plan(kind)).toEqual(DEFAULT_PLANS[kind]);
  });

  test("each changes its part of the plan", () => {
    const args = "--topics 2 -p 3 --record-size 100 --batch-size 16k -z lz4 --acks all -c 4 --consumers 2 " +
      "--in-flight 7 --rate 500 --flush os --fill 1m --warm-up 500ms -d 2m --seed 9 --records 1000";
    expect(plan("mixed", ...args.split(" "))).toEqual({
      kind: "mixed", topics: 2, partitions: 3, recordBytes: 100, batchBytes: 16_384, codec: 3, acks: -1,
      connections: 4, consumers: 2, inFlight: 7, rate: 500, flush: "os", fillBytes: 2 ** 20, warmupMs: 500,
      durationMs: 120_000, seed: 9, recordsMax: 1000,
    });
  });

  test("a batch holds as many records as fit, at least one, and stays within its size", () => {
    expect(recordsOfBatch(plan("produce", "--batch-size", "1m", "--record-size", "1k"))).toBe(1012);
    expect(recordsOfBatch(plan("produce", "--batch-size", "10"))).toBe(1);
  });

  test("sizes and times are written as people write them", () => {
    expect(["100", "16k", "1MiB", "1.5kb", "2g"].map((text) => parseBytes("x", text)))
      .toEqual([100, 16_384, 2 ** 20, 1536, 2 ** 31]);
    expect(["2", "500ms", "1.5s", "2m"].map((text) => parseDurationMs("x", text))).toEqual([2000, 500, 1500, 120_000]);
    for (const text of ["", "k", "-1", "0", "1x", "1 000"]) expect(() => parseBytes("fill", text)).toThrow("--fill");
    expect(() => parseDurationMs("duration", "soon")).toThrow("--duration soon: give a time such as 10s");
    expect([1_234_567, 123.4, 45.67, 0.0789, 0, NaN].map(shortNumber)).toEqual(
      ["1,234,567", "123", "45.7", "0.0789", "0", "-"]);
    expect([millisText(0.0421), millisText(12.34), millisText(4200)]).toEqual(["42.1 us", "12.3 ms", "4.2 s"]);
    expect([bytesText(100), bytesText(16_384), bytesText(2 ** 31)]).toEqual(["100 B", "16 KiB", "2 GiB"]);
  });
});

describe("workloads", () => {
  test("their names say what they are", () => {
    for (const [name, { topics, partitions, recordBytes }] of Object.entries(WORKLOADS)) {
      expect(Number(/(?:^|-)(\d+)-topics?/.exec(name)![1]), name).toBe(topics);
      expect(Number(/(\d+)-partitions?/.exec(name)![1]), name).toBe(partitions);
      const [, count, unit] = /(\d+)(kb?|b)(?:-|$)/.exec(name.replace(/^\d+[km]-/, ""))!;
      expect(Number(count) * (unit === "b" ? 1 : 1024), name).toBe(recordBytes);
    }
  });

  test("give the plan their figures, and flags win", () => {
    const name = "1-topic-100-partitions-1kb-4p-4c-200k";
    expect(plan("produce", "-w", name)).toMatchObject({ partitions: 100, connections: 4, rate: null, consumers: 0 });
    expect(plan("mixed", "-w", name, "-p", "5")).toMatchObject({ partitions: 5, consumers: 1, rate: 200_000 });
    expect(plan("latency", "-w", name)).toMatchObject({ rate: 200_000, connections: 4, batchBytes: 16_384 });
    expect(plan("mixed", "-w", "100-topics-1-partitions-1kb")).toMatchObject({ connections: 100, consumers: 3 });
    expect(plan("latency", "-w", name, "--rate", "10").rate).toBe(10);
  });
});

describe("refused:", () => {
  const refusals: [LoadKind, string, string][] = [
    ["produce", "--workload none", "`millrace bench --help` lists the names"],
    ["produce", "--workload constructor", "`millrace bench --help` lists the names"],
    ["produce", "-z rar", "give none, gzip, snappy, lz4 or zstd"],
    ["produce", "--acks 2", "give all, 1 or 0"],
    ["produce", "--flush never", "give broker, os or commit"],
    ["produce", "--connections 0", "--connections 0: give a whole number of at least 1"],
    ["produce", "--connections 9999", "--connections: give at most"],
    ["produce", "--record-size 200m", "--record-size: give at most 64MiB"],
    ["produce", "--topics 1000 --partitions 1000", "give at most 10000"],
    ["produce", "--duration 0", "--duration 0: give more"],
    ["fetch", "--rate 10", "as fast as it goes"],
    ["fetch", "--consumers 3", "--connections"],
    ["latency", "--acks 0", "give 1 or all"],
    ["mixed", "--acks 0", "give 1 or all"],
    ["mixed", "--partitions 3000", "which makes 3000"],
  ];
  for (const [kind, args, reason] of refusals) {
    test(`${kind} ${args}`, () => expect(() => plan(kind, ...args.split(" "))).toThrow(reason));
  }
});
