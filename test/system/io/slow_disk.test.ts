/** The event loop of a serving broker does not wait for its disk. strace shows, and delays, the system calls. */
import { afterEach, beforeEach, describe, expect, setDefaultTimeout, test } from "bun:test";
import { closeSync, fsyncSync, mkdtempSync, openSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { METADATA_TOPIC_ID } from "../../../engine/core/base/uuid.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { listOffsetsRequest, listOffsetsResponse } from "../../../engine/core/wire/api/02_list_offsets.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { replicaDigestsRequest, replicaDigestsResponse } from "../../../engine/core/wire/api/1001_replica_digests.ts";
import { connect } from "../../../engine/embed/index.ts";
import { FADVISE_DONTNEED } from "../../../native/native.ts";
import { batchOf, native, until } from "../../support/broker/harness.ts";
import { commit, deleteTopic, fetch as fetchOffsets, findGroup } from "../../support/group/wire_groups.ts";
import { Millrace, millrace, problemsIn } from "../../support/programs/millrace.ts";
import { freePort } from "../../support/programs/process.ts";
import { REJECT, ShareMemberClient } from "../../support/share/wire_shares.ts";

setDefaultTimeout(240_000);

/** The system calls that can block on a disk. Cached reads use non-blocking preadv2, and sendfile. */
const CALLS =
  "%file,%fstat,fstatfs,getdents64,pread64,pwrite64,pwritev,ftruncate,fallocate,fsync,fdatasync,syncfs,sync_file_range";
const MIB = 1 << 20;
const BUSY = {
  "log.retention.check.interval.ms": 100,
  "log.initial.task.delay.ms": 0,
  "log.segment.delete.delay.ms": 100,
  "log.cleaner.backoff.ms": 100,
  "log.flush.offset.checkpoint.interval.ms": 200,
  "log.flush.start.offset.checkpoint.interval.ms": 200,
  "replica.high.watermark.checkpoint.interval.ms": 200,
};

const canRun = native.capabilities.threads && Bun.which("strace") !== null;
if (!canRun) console.error("skipped: a slow disk: it needs strace and the native build with threads");

describe.skipIf(!canRun)("the event loop", () => {
  let root: string;
  let broker: Millrace;
  let producer: Client;
  let reader: Client;
  beforeEach(() => void (root = mkdtempSync(join(tmpdir(), "millrace-slow-"))));
  afterEach(async () => {
    producer.close();
    reader.close();
    await broker.stop();
    expect(await problemsIn(broker.dataDir)).toBe("");
    rmSync(root, { recursive: true });
  });

  async function start(properties: object, wrapper: string[] = []) {
    const args = Object.entries({ ...BUSY, ...properties }).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
    broker = await Millrace.start({
      dataDir: join(root, "data"),
      args,
      wrapper,
      hasListeners: "listeners" in properties,
    });
    const dial = () => Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "test" });
    [producer, reader] = [await dial(), await dial()];
  }

  /** Also fetches from each partition, because the first request opens a log on the event loop. */
  async function create(name: string, numPartitions: number, configs: object = {}) {
    const listed = Object.entries({ "segment.bytes": MIB, ...configs }).map(([name, value]) => ({
      name,
      value: `${value}`,
    }));
    const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: listed }];
    const created = await producer.call(
      { request: createTopicsRequest, response: createTopicsResponse },
      { topics, timeoutMs: 60_000 },
    );
    expect(created.topics[0]!.errorCode).toBe(0);
    for (let partition = 0; partition < numPartitions; partition++) await fetched(name, partition);
    return created.topics[0]!.topicId;
  }

  async function produce(name: string, bytes: number, partitions = 1) {
    const records = () => batchOf([{ key: Buffer.from("key"), value: new Uint8Array(bytes) }]);
    const partitionData = Array.from({ length: partitions }, (_, index) => ({ index, records: records() }));
    const request = { acks: -1, timeoutMs: 200_000, topicData: [{ name, partitionData }] };
    const { responses } = await producer.call({ request: produceRequest, response: produceResponse }, request, 9);
    for (const { errorCode } of responses[0]!.partitionResponses) expect(errorCode).toBe(0);
  }

  async function fetched(topic: string, partition = 0) {
    const partitions = [{ partition, fetchOffset: 0, partitionMaxBytes: MIB }];
    const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic, partitions }], forgottenTopicsData: [] };
    return (await reader.call({ request: fetchRequest, response: fetchResponse }, request, 12)).responses[0]!
      .partitions[0]!;
  }

  /** Returns how many segments of the topic "old" still begin in the page cache. */
  function evictAll(pattern = /\.log$/) {
    let count = 0;
    const names = readdirSync(broker.dataDir, { recursive: true }) as string[];
    for (const name of names.filter((each) => pattern.test(each))) {
      const fd = openSync(join(broker.dataDir, name), "r");
      fsyncSync(fd);
      native.fadvise(fd, 0, 0, FADVISE_DONTNEED);
      if (name.startsWith("old-0") && native.isResident(fd, 0, 1, true) === true) count++;
      closeSync(fd);
    }
    return count;
  }

  const has = (partition: string, name: string) => readdirSync(join(broker.dataDir, partition)).includes(name);
  const FIRST_LOG = `${"0".repeat(20)}.log`;

  /** Returns the system calls on the data directory during `work`, each as "thread call(arguments". */
  async function traced(options: string[], work: () => Promise<void>) {
    const output = join(root, "trace");
    const command = [
      "strace",
      "-f",
      "-y",
      "-s",
      "200",
      "-o",
      output,
      "-e",
      `trace=${CALLS}`,
      ...options,
      "-p",
      `${broker.pid}`,
    ];
    const strace = Bun.spawn(command, { stderr: "pipe" });
    try {
      expect(Buffer.from((await strace.stderr.getReader().read()).value!).toString()).toContain("attached");
      await work();
    } finally {
      strace.kill("SIGINT");
      await strace.exited;
    }
    const calls = readFileSync(output, "utf8")
      .split("\n")
      .filter((line) => line.includes(broker.dataDir));
    return {
      calls,
      ofLoop: calls.filter((line) => line.startsWith(`${broker.pid} `)).map((line) => line.slice(0, 200)),
    };
  }

  /** Options for `traced`: the first read of this file that does not wait finds nothing in the page cache. */
  function missing(name: string): string[] {
    return [
      "-e",
      "trace=pread64,preadv2",
      "-e",
      "inject=preadv2:error=EAGAIN:when=1",
      "-P",
      join(broker.dataDir, name),
    ];
  }

  const isBlockingRead = (line: string) => line.includes("pread64(");

  test.each(["commit", "os"])("with num.io.threads makes no call on the data directory, in mode %s", async (mode) => {
    await start({ "num.io.threads": 3, "flush.mode": mode });
    await create("kept", 6);
    await create("short", 1, { "retention.bytes": MIB });
    await create("compacted", 1, { "cleanup.policy": "compact" });
    await create("doomed", 2);
    const { calls, ofLoop } = await traced([], async () => {
      for (let round = 0; round < 40; round++) await produce("kept", 30_000, 6);
      for (const topic of ["short", "compacted", "doomed"]) {
        for (let round = 0; round < 12; round++) await produce(topic, 300_000);
      }
      expect((await fetched("kept")).records!.length).toBe(MIB);
      expect(await deleteTopic(producer, "doomed")).toBe(0);
      await until(() => !has("short-0", FIRST_LOG) && !has("short-0", `${FIRST_LOG}.deleted`), "retention has deleted");
      await until(
        async () => Buffer.from((await fetched("compacted")).records as Uint8Array).readBigInt64BE() > 0n,
        "compaction has run",
      );
      await until(() => !readdirSync(broker.dataDir).some((name) => name.startsWith("doomed")), "the topic is gone");
    });
    expect(ofLoop).toEqual([]);
    for (const seen of [
      /mkdirat/,
      /rename.*\.deleted/,
      /\.cleaned/,
      /\.snapshot/,
      /recovery-point-offset-checkpoint/,
    ]) {
      expect(
        calls.some((line) => seen.test(line)),
        `${seen}`,
      ).toBe(true);
    }
    const names = readdirSync(`/proc/${broker.pid}/task`).map((id) =>
      readFileSync(`/proc/${broker.pid}/task/${id}/comm`, "utf8"),
    );
    expect(names.filter((name) => name === "io\n").length).toBe(3);
  });

  test("reads nothing itself for any request whose records have left the page cache", async () => {
    const properties = {
      "num.io.threads": 3,
      "offsets.topic.num.partitions": 1,
      "offsets.topic.segment.bytes": MIB,
      "share.coordinator.state.topic.num.partitions": 1,
      "log.cleaner.enable": false,
    };
    await start(properties);
    const upgrade = ["features", "upgrade", "--feature", "share.version=2", "-b", broker.address];
    expect((await millrace(upgrade)).stderr).toBe("");
    const topicId = await create("old", 1);
    await create("dlq.letters", 1, { "errors.deadletterqueue.group.enable": true });
    for (let round = 0; round < 12; round++) await produce("old", 300_000);
    const configs = Object.entries({
      "share.auto.offset.reset": "earliest",
      "errors.deadletterqueue.topic.name": "dlq.letters",
      "errors.deadletterqueue.copy.record.enable": "true",
    }).map(([name, value]) => ({ name, value, configOperation: 0 }));
    const altered = await producer.call(
      { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
      { resources: [{ resourceType: 32, resourceName: "queue", configs }], validateOnly: false },
    );
    expect(altered.responses[0]!.errorMessage).toBeNull();
    await findGroup(producer, "readers");
    await until(async () => (await commit(producer, "readers", "old", { 0: 7 }))[0] === 0, "an offset is committed");
    const metadata = "m".repeat(4_000);
    while (
      readdirSync(join(broker.dataDir, "__consumer_offsets-0")).filter((name) => name.endsWith(".log")).length < 2
    ) {
      await commit(producer, "readers", "old", { 0: 7 }, { metadata });
    }
    await new ShareMemberClient(reader, "queue", "first").join("old");
    producer.close();
    reader.close();
    await broker.stop();

    evictAll();
    await start(properties, ["strace", "-D", "-f", "-y", "-e", "trace=pread64", "-o", join(root, "from-start")]);
    const listed = async (timestamp: number) => {
      const request = { replicaId: -1, topics: [{ name: "old", partitions: [{ partitionIndex: 0, timestamp }] }] };
      const { topics } = await reader.call({ request: listOffsetsRequest, response: listOffsetsResponse }, request);
      return topics[0]!.partitions[0]!.offset;
    };
    const member = new ShareMemberClient(reader, "queue", "second");
    const requests: Record<string, () => Promise<unknown>> = {
      OffsetFetch: () => until(async () => (await fetchOffsets(reader, "readers", "old", [0]))[0] === 7, "it loads"),
      Fetch: async () => expect((await fetched("old")).records!.length).toBe(MIB),
      "ListOffsets by time": async () => expect(await listed(1)).toBe(0),
      "ListOffsets of the largest time": async () => expect(await listed(-3)).toBeGreaterThan(0),
      ShareFetch: async () => {
        await member.join("old");
        const [got] = await member.fetch(topicId, { 0: [] }, { maxWaitMs: 60_000 });
        expect(got!.offsets[0]).toBe(0);
      },
      "a dead letter": async () => {
        await member.fetch(topicId, { 0: [[0, 0, REJECT]] }, { maxRecords: 0 });
        await until(async () => (await fetched("dlq.letters")).records!.length > 300_000, "the letter is written");
      },
      ReplicaDigests: async () => {
        const request = { topic: "old", topicId, partition: 0, from: 0, to: 12, perRecord: false };
        const digests = await reader.call(
          { request: replicaDigestsRequest, response: replicaDigestsResponse },
          request,
          0,
        );
        expect([digests.errorCode, digests.nextOffset]).toEqual([0, 12]);
      },
    };
    const reads = () => readFileSync(join(root, "from-start"), "utf8").split("\n");
    // The loop still opens a log, for which it reads the last batch of each segment.
    const isOfOpening = /offsets.*, 10\d{5}\) = /;
    const ofRecords = (lines: string[]) =>
      lines.filter((line) => /(old-0\/\d+|offsets-0\/0{20})\.log/.test(line) && !isOfOpening.test(line));
    for (const [name, ask] of Object.entries(requests)) {
      const before = name === "OffsetFetch" ? 0 : reads().length - 1;
      if (before > 0) await until(() => evictAll() === 0, "the old records are evicted");
      await ask();
      const lines = ofRecords(reads().slice(before));
      const ofLoop = lines.filter((line) => line.startsWith(`${broker.pid} `));
      expect({ name, ofLoop }).toEqual({ name, ofLoop: [] });
      // The others may get their pages from a fast device by reads that do not wait.
      if (name === "Fetch" || name === "ShareFetch") expect(lines.length).toBeGreaterThan(0);
      expect(await listed(-1)).toBe(12);
    }
  });

  test("makes no disk call for a key index, whether it builds, merges, loads or drops one", async () => {
    const properties = { "num.io.threads": 3, "flush.mode": "os", "offsets.topic.num.partitions": 1 };
    const opened = async () => {
      const db = await connect(`kafka://${broker.address}`);
      const topic = await db.topic<number>("keyed");
      // The first request opens a log on the event loop.
      await topic.append({ value: -1 });
      await (await topic.position("p")).reset();
      return { db, topic };
    };
    const indexFiles = () => readdirSync(join(broker.dataDir, "keyed-0")).filter((name) => name.includes(".keys"));
    await start(properties);
    let { db, topic } = await opened();
    const fill = async (from: number, to: number) => {
      for (let first = from; first < to; first += 10_000) {
        await topic.append(Array.from({ length: 10_000 }, (_, at) => ({ key: `k${first + at}`, value: first + at })));
      }
    };
    await fill(0, 40_000);
    const building = await traced([], async () => {
      expect((await topic.get("k7"))?.value).toBe(7);
      await fill(40_000, 80_000);
      expect((await topic.get("k79999"))?.value).toBe(79_999);
      await until(() => indexFiles().length === 2, "the runs are merged into one");
    });
    expect(building.ofLoop).toEqual([]);
    expect(building.calls.some((line) => /unlink.*keys-/.test(line))).toBe(true);
    await db.close();
    producer.close();
    reader.close();
    await broker.stop();

    await start(properties);
    ({ db, topic } = await opened());
    const stored = indexFiles();
    const loading = await traced([], async () => {
      evictAll(/\.log$|\.keys/);
      expect((await topic.get("k8"))?.value).toBe(8);
      expect(indexFiles()).toEqual(stored);
      evictAll(/\.log$|\.keys/);
      expect((await topic.get("k30000"))?.value).toBe(30_000);
      evictAll(/\.log$|\.keys/);
      const { offset } = await topic.append({ key: "k50000", value: 0 }, { ifLastOffset: 50_001 });
      evictAll(/\.log$|\.keys/);
      expect(await Array.fromAsync(topic.keys({ prefix: "k6000" }))).toHaveLength(11);
      const from = await topic.position("p");
      await from.reset({ to: offset - 10 });
      await topic.deleteBefore(offset);
      expect(await Array.fromAsync(topic.read({ key: "k9", from }))).toEqual([]);
      await topic.dropIndex();
    });
    await db.close();
    expect(loading.ofLoop).toEqual([]);
    expect(indexFiles()).toEqual([]);
  });

  test.each(["index", "timeindex"])("leaves an evicted page of a mapped %s to a thread", async (suffix) => {
    await start({ "num.io.threads": 3 });
    await create("old", 1);
    for (let round = 0; round < 5; round++) await produce("old", 300_000);
    const listed = async () => {
      const request = { replicaId: -1, topics: [{ name: "old", partitions: [{ partitionIndex: 0, timestamp: 1 }] }] };
      const { topics } = await reader.call({ request: listOffsetsRequest, response: listOffsetsResponse }, request);
      expect(topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, offset: 0 });
    };
    await listed();
    // Only memory pressure evicts a mapped page, so strace gives the answer that the kernel would give then.
    const { calls, ofLoop } = await traced(missing(`old-0/${FIRST_LOG.replace("log", suffix)}`), () =>
      until(async () => {
        await listed();
        return readFileSync(join(root, "trace"), "utf8").includes("INJECTED");
      }, "the page is checked again"),
    );
    expect([calls.some(isBlockingRead), ofLoop.filter(isBlockingRead)]).toEqual([true, []]);
  });

  test("leaves the cold metadata log to a thread when another node fetches it", async () => {
    const port = freePort();
    await start({
      "num.io.threads": 3,
      "process.roles": "broker,controller",
      "node.id": 1,
      listeners: `PLAINTEXT://127.0.0.1:${freePort()},CONTROLLER://127.0.0.1:${port}`,
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": `1@127.0.0.1:${port}`,
    });
    const fetchMetadata = async (currentLeaderEpoch: number) => {
      const observer = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
      using _ = { [Symbol.dispose]: () => observer.close() };
      const partitions = [
        { partition: 0, currentLeaderEpoch, fetchOffset: 0, lastFetchedEpoch: 0, partitionMaxBytes: MIB },
      ];
      const topics = [{ topicId: METADATA_TOPIC_ID, partitions }];
      const request = { maxWaitMs: 60_000, minBytes: 0, maxBytes: MIB, topics, forgottenTopicsData: [] };
      const { responses } = await observer.call({ request: fetchRequest, response: fetchResponse }, request, 17);
      return responses[0]!.partitions[0]!;
    };
    // At the first fetch, the node closes its connections and reopens its data as a cluster member.
    await fetchMetadata(0).catch(() => {});
    await until(() => broker.log.split("millrace ready").length === 3, "it is a cluster member");
    const { leaderEpoch } = (await fetchMetadata(0)).currentLeader;
    // A fast device may deliver a page to a read that does not wait, so strace makes the first one miss.
    const { calls, ofLoop } = await traced(missing(`__cluster_metadata-0/${FIRST_LOG}`), async () => {
      expect((await fetchMetadata(leaderEpoch)).records!.length).toBeGreaterThan(0);
    });
    expect([calls.some(isBlockingRead), ofLoop.filter(isBlockingRead)]).toEqual([true, []]);
  });

  test("by default answers Metadata and cached fetches while every call takes a second", async () => {
    await start({ "log.flush.stall.timeout.ms": 600_000, "log.flush.offset.checkpoint.interval.ms": 5_000 });
    await create("read", 1);
    await create("short", 1, { "retention.bytes": 1 << 19 });
    await produce("read", 100_000);
    await produce("short", 700_000);
    // strace delays only these paths, because the runtime's garbage collector reads /proc on the event loop.
    // They include every file yet to be created: one fast write tells the broker that the loop may append again.
    const ofSegments = ["short-0", "read-0", "__cluster_metadata-0"]
      .flatMap((folder) => [0, 1, 2].map((offset) => `${folder}/${`${offset}`.padStart(20, "0")}`))
      .flatMap((stem) => ["log", "index", "timeindex", "snapshot"].map((suffix) => `${stem}.${suffix}`));
    const checkpoints = ["recovery-point", "log-start", "replication"].map((kind) => `${kind}-offset-checkpoint`);
    const names = [...readdirSync(broker.dataDir, { recursive: true }), ...ofSegments, ...checkpoints];
    const paths = ["", ...names.flatMap((name) => [`/${name}`, `/${name}.tmp`, `/${name}.deleted`])];
    const delay = ["-e", `inject=${CALLS}:delay_enter=1s`, ...paths.flatMap((path) => ["-P", broker.dataDir + path])];
    let responses = 0;
    const { calls, ofLoop } = await traced(delay, async () => {
      let isOver = false;
      const asking = (async () => {
        for (; !isOver; responses++) {
          await reader.call({ request: metadataRequest, response: metadataResponse }, { topics: [{ name: "read" }] });
          expect((await fetched("read")).records!.length).toBeGreaterThan(100_000);
          await Bun.sleep(10);
        }
      })();
      await until(() => readFileSync(join(root, "trace"), "utf8").includes("DELAYED"), "the disk is slow");
      await produce("short", 700_000);
      while (has("short-0", FIRST_LOG)) await Bun.sleep(50);
      isOver = true;
      await asking;
    });
    expect(ofLoop).toEqual([]);
    // A blocked event loop would respond at most once per system call.
    expect(responses).toBeGreaterThan(3 * calls.length);
  });
});
