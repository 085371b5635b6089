/** Short loads of each kind on a broker of this process, by number of records and not by time. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BenchSession } from "../../../../engine/tools/bench/bench_session.ts";
import type { SessionOptions } from "../../../../engine/tools/bench/bench_session.ts";
import type { LoadResult } from "../../../../engine/tools/bench/load_result.ts";
import { DEFAULT_PLANS, LOAD_KINDS } from "../../../../engine/tools/bench/plan.ts";
import type { LoadKind, LoadPlan } from "../../../../engine/tools/bench/plan.ts";
import { Cluster } from "../../../../engine/cluster/client/cluster.ts";
import { startBroker } from "../../../../engine/embed/index.ts";
import type { EmbeddedBroker } from "../../../../engine/embed/index.ts";
import { SystemClock } from "../../../../engine/io/clock.ts";
import { SystemMachineWatch, listeningInodes, parseMachineUsage } from "../../../../engine/tools/bench/machine_watch.ts";
import { metadataRequest, metadataResponse } from "../../../../engine/core/wire/api/03_metadata.ts";
import { sessionOptions } from "../../../support/bench/session_options.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-loads-"));
const clock = new SystemClock();
let broker: EmbeddedBroker | null = null;
beforeAll(async () => {
  broker = await startBroker({ dir: join(root, "data"), port: 0, flush: "os" });
});
afterAll(async () => {
  await broker?.close();
  rmSync(root, { recursive: true, force: true });
});

const address = () => `127.0.0.1:${broker!.port}`;

async function run(
  kind: LoadKind,
  changes: Partial<LoadPlan> = {},
  others: Partial<SessionOptions> = {},
): Promise<LoadResult> {
  const plan = { ...DEFAULT_PLANS[kind], warmupMs: 0, recordsMax: 2000, rate: null, fillBytes: 2 ** 20, ...changes };
  const session = await BenchSession.open(plan, address(), sessionOptions(others));
  try {
    return await session.measure();
  } finally {
    await session.close();
  }
}

async function benchTopics(): Promise<string[]> {
  const cluster = await Cluster.connect(address(), "test", clock);
  const answer = await cluster.any({ request: metadataRequest, response: metadataResponse }, { topics: null });
  cluster.close();
  return answer.topics.map((topic) => topic.name!).filter((name) => name.startsWith("millrace-bench-"));
}

describe("each load", () => {
  for (const kind of LOAD_KINDS) {
    test(`${kind}: everything is acknowledged, counted and removed`, async () => {
      const result = await run(kind);
      expect(result.check.problem).toBeNull();
      expect(result.counted.records).toBeGreaterThanOrEqual(2000);
      expect(result.counted.records).toBeLessThan(2000 + 2 * result.batch.records);
      expect(result.counted.requests).toBe(result.check.acknowledgedRequests);
      expect(result.latency!.count).toBe(result.counted.requests);
      expect(result.seconds).toBeGreaterThan(0);
      if (kind !== "fetch") expect(result.check.storedRecords).toBe(result.counted.records);
      expect(await benchTopics()).toEqual([]);
    });
  }

  for (const kind of ["latency", "mixed"] as const) {
    test(`${kind}: a consumer sees every batch, later than it was sent`, async () => {
      const result = await run(kind, { partitions: 3, connections: 2, consumers: 2 });
      expect(result.check.problem).toBeNull();
      expect(result.endToEnd!.count).toBe(result.counted.requests);
      expect(result.endToEnd!.minMs).toBeGreaterThan(0);
    });
  }
});

describe("a load", () => {
  test("spreads over topics, partitions and connections, with any codec", async () => {
    for (const codec of [0, 1, 2, 3, 4] as const) {
      const spread = { codec, topics: 12, partitions: 2, connections: 5, batchBytes: 4096, recordsMax: 300 };
      const result = await run("produce", spread);
      expect(result.check.problem).toBeNull();
      expect(result.batch.bytes < 2800).toBe(codec !== 0);
    }
  });

  test("fetches from several partitions, many requests under way", async () => {
    const result = await run("fetch", { partitions: 3, connections: 4, inFlight: 5, batchBytes: 2048, recordsMax: 9000 });
    expect(result.check.problem).toBeNull();
  });

  test.each(["produce", "fetch"] as const)("%s may have larger records than a topic takes by default", async (kind) => {
    const result = await run(kind, { recordBytes: 3 * 2 ** 20, batchBytes: 1, recordsMax: 5 });
    expect([result.check.problem, result.batch.records]).toEqual([null, 1]);
  });

  test("without answers counts what is there", async () => {
    const result = await run("produce", { acks: 0, batchBytes: 1 });
    expect([result.check.problem, result.check.storedRecords, result.latency]).toEqual([null, 2000, null]);
  });

  test("in an open loop keeps to its rate, and counts latency from when each was due", async () => {
    const result = await run("latency", { rate: 2000, recordsMax: 300, connections: 3 });
    expect(result.check.problem).toBeNull();
    expect(result.seconds).toBeGreaterThan(0.14);
    expect(result.lateness!.count).toBe(result.latency!.count);
    expect(result.latency!.count).toBeGreaterThanOrEqual(299);
  });

  test("in an open loop counts every request that was due, however far the broker is behind", async () => {
    const rate = 400_000;
    const result = await run("latency", { rate, recordsMax: null, durationMs: 200, consumers: 0 });
    expect(result.check.problem).toBeNull();
    expect(result.latency!.count).toBeWithin(rate * result.seconds - 2, rate * result.seconds + 2);
    expect(result.neverSent).toBe(0);
  });

  test("that measures nothing says so", async () => {
    const durationMs = 0.5;
    // This clock ends the window in the turn that begins it, so that no late response falls into it.
    const hasty = new SystemClock();
    hasty.after = (delayMs, action) => {
      if (delayMs !== durationMs) return clock.after(delayMs, action);
      queueMicrotask(action);
      return () => {};
    };
    const { check } = await run("latency", { rate: 1, recordsMax: null, durationMs, warmupMs: 50 }, { clock: hasty });
    expect(check.problem).toContain("give a longer --duration");
  });

  test("leaves its topics there when asked to, and makes them as they are to be", async () => {
    const result = await run("durable", { recordsMax: 10 }, { keep: true });
    expect(result.target.topicConfigs).toEqual({ "flush.mode": "commit" });
    const [name, ...others] = await benchTopics();
    expect([name!.startsWith("millrace-bench-durable-"), others]).toEqual([true, []]);
    expect(result.target).toMatchObject({ nodes: 1, pid: process.pid, produceVersion: 13, fetchVersion: 18 });
  });

  test("ends when it is interrupted, and removes what it made", async () => {
    const before = await benchTopics();
    const controller = new AbortController();
    const interrupted = controller.signal;
    const load = run("produce", { recordsMax: null, durationMs: 60_000 }, {
      interrupted,
      onSample: () => controller.abort(),
    });
    expect(load).rejects.toThrow("interrupted");
    await load.catch(() => {});
    expect(await benchTopics()).toEqual(before);
  });

  test("says what a broker refuses", async () => {
    const refused = run("produce", { batchBytes: 4096 }, { topicConfigs: { "max.message.bytes": "1000" } });
    const { check } = await refused;
    expect(check.problem).toMatch(/^\d+ errors, the first: a batch was refused: MESSAGE_TOO_LARGE$/);
    expect(check.storedRecords).toBe(0);
    expect(run("produce", {}, { topicConfigs: { "retention.ms": "soon" } })).rejects.toThrow("retention.ms");
  });
});

describe("the machine", () => {
  test("tells of this process what the system tells", () => {
    const machine = new SystemMachineWatch();
    const usage = machine.processUsage(process.pid)!;
    expect(usage.residentBytes).toBeGreaterThan(2 ** 20);
    expect(usage.cpuSeconds).toBeCloseTo(machine.ownCpuSeconds(), 0);
    expect(machine.listenerOf("127.0.0.1", broker!.port)).toBe(process.pid);
    expect(machine.listenerOf("192.0.2.1", broker!.port)).toBeNull();
    expect(machine.processUsage(2 ** 30)).toBeNull();
  });

  test("finds a listener although a lower descriptor closes during the search", () => {
    const lower = openSync(import.meta.path, "r");
    using listener = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
    // The listing of this process's descriptors takes the free number, and closes it before the links are read.
    closeSync(lower);
    expect(new SystemMachineWatch().listenerOf("127.0.0.1", listener.port)).toBe(process.pid);
  });

  test("reads the kernel's tables", () => {
    expect(parseMachineUsage("cpu  100 20 30 4000 50 6 7 800 0 0\ncpu0 1\n")).toEqual({ busySeconds: 1.63, stealSeconds: 8 });
    expect(parseMachineUsage("")).toBeNull();
    const table = "  sl  local_address rem_address   st\n" +
      "   0: 0100007F:2384 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 111 1\n" +
      "   1: 0100007F:2384 0100007F:9999 01 00000000:00000000 00:00000000 00000000     0        0 222 1\n";
    expect(listeningInodes(table, 0x2384)).toEqual(["111"]);
    expect(listeningInodes(table, 0x2385)).toEqual([]);
  });
});
