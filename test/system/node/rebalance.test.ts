/** A cluster grows from 3 to 5 nodes and shrinks again while producers write. The tests must run in order. */
import { afterAll, expect, test } from "bun:test";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { RebalanceReport } from "../../../engine/tools/admin/replicas/rebalance_report.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { batchOf } from "../../support/broker/harness.ts";
import { MAIN, millrace } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { Writer } from "../../support/node/writer.ts";
import { Program } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";

const TIMEOUT_MS = 300_000;
const PARTITIONS = 30;
const BOTH = "broker,controller";
const THROTTLED = "follower.replication.throttled.replicas";
// With flush.mode=os, segment files have no padding, so their sizes are those of their records.
const nodes = new Nodes([BOTH, BOTH, BOTH, "broker", "broker"], {
  "min.insync.replicas": "2",
  "flush.mode": "os",
  "broker.session.timeout.ms": "9000",
  "replica.lag.time.max.ms": "10000",
  "replica.fetch.max.bytes": "200000",
});
const argsOf = (line: string): string[] => [...line.split(" "), "-b", `127.0.0.1:${nodes.node(1).port}`];
let writers: Writer[] = [];
let interrupted: Program | undefined;
afterAll(async () => {
  await interrupted?.kill();
  await nodes.remove();
});

async function says(line: string): Promise<string> {
  const { code, error, out } = await millrace(argsOf(line));
  if (code !== 0) throw new Error(`millrace ${line}: exit ${code}\n${error}`);
  return out;
}

async function refusal(line: string): Promise<string> {
  const { code, error } = await millrace(argsOf(line));
  expect(code).toBe(1);
  return error;
}

async function topicOf(name: string) {
  return (await nodes.node(1).ask(metadataRequest, metadataResponse, { topics: [{ name }] })).topics[0]!;
}

/** The bytes in a node's segment files, by partition directory. */
function onDisk(id: number): Map<string, number> {
  const { dir } = nodes.node(id);
  const bytesIn = (folder: string): number =>
    sum(
      readdirSync(folder)
        .filter((name) => name.endsWith(".log"))
        .map((name) => statSync(join(folder, name)).size),
    );
  return new Map(
    readdirSync(dir)
      .filter((name) => /^t-\d+$/.test(name))
      .map((name) => [name, bytesIn(join(dir, name))]),
  );
}

function sum(values: Iterable<number>): number {
  return [...values].reduce((total, value) => total + value, 0);
}

async function fill(): Promise<void> {
  const { partitions, topicId } = await topicOf("t");
  for (const { leaderId, partitionIndex: index } of partitions) {
    const partitionData = [{ index, records: batchOf(["x".repeat(100_000)]) }];
    const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: "t", topicId, partitionData }] };
    for (let count = 0; count < 3 + (index % 7); count++) {
      await eventually(
        () => nodes.node(leaderId).ask(produceRequest, produceResponse, request),
        ({ responses }) => responses[0]!.partitionResponses[0]!.errorCode === 0,
      );
    }
  }
}

test(
  "from 3 to 5 nodes, sizes end within 10 % of the mean and little more than the minimum moves",
  async () => {
    await Promise.all([1, 2, 3].map((id) => nodes.node(id).start()));
    await says(`topics --create --topic t --partitions ${PARTITIONS} --replication-factor 3 --config ${THROTTLED}=0:1`);
    await fill();
    writers = [0, 1].map(
      (partition) =>
        new Writer(
          [1, 2, 3].map((id) => nodes.node(id).port),
          "t",
          partition,
        ),
    );
    expect(await says("rebalance --drain 4..")).toContain("nothing was changed");
    expect(await refusal("rebalance --drain 3")).toContain("add a node, or lower the topic's replication factor");
    expect(await refusal("rebalance --wait-for-brokers 5 --timeout 100ms")).toContain("only 3 of 5 brokers");
    const before = nodes.all.map(({ id }) => onDisk(id));

    interrupted = Program.start([
      process.execPath,
      MAIN,
      ...argsOf("rebalance --wait-for-brokers 5 --throttle 200k --max-moves 4"),
    ]);
    await Promise.all([4, 5].map((id) => nodes.node(id).start()));
    await until("a move has started", () => onDisk(4).size + onDisk(5).size > 0);
    await interrupted.kill();
    expect(interrupted.output).toMatch(/^5 +- +-{12} 0 B +#+-* [\d.]+ MiB +0 -> \d+/m);
    expect(await says("configs --describe --entity-type topics --entity-name t")).toContain("=0:1,");
    await says("rebalance --undrain 1..5");

    const after = nodes.all.map(({ id }) => onDisk(id));
    const sizes = after.map((folders) => sum(folders.values()));
    const mean = sum(sizes) / 5;
    for (const size of sizes) expect(Math.abs(size / mean - 1)).toBeLessThan(0.1);
    const moved = sum(
      after.flatMap((folders, at) => [...folders].filter(([name]) => !before[at]!.has(name)).map(([, bytes]) => bytes)),
    );
    expect(moved).toBeLessThanOrEqual(1.2 * 2 * mean);
    expect(
      (await topicOf("t")).partitions.filter(({ leaderId, replicaNodes }) => leaderId !== replicaNodes[0]),
    ).toEqual([]);
    expect(await says("configs --describe --entity-type topics --entity-name t")).toContain(`${THROTTLED}=0:1 `);
    expect(await says("configs --describe --entity-type brokers")).not.toContain("throttled");
    expect((JSON.parse(await says("rebalance --dry-run --json")) as RebalanceReport).moves).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "drained nodes get no replicas, also after a restart, until they are undrained",
  async () => {
    await says("rebalance --drain 4..");
    expect([onDisk(4).size, onDisk(5).size]).toEqual([0, 0]);
    await nodes.node(5).stop();
    expect(await refusal("rebalance")).toContain("broker 5 is down");
    await nodes.node(5).start();
    expect(await says("cluster")).toMatch(/^4 .* drained .*\n5 .* drained /m);
    await says("topics --create --topic later --partitions 10 --replication-factor 3");
    expect(new Set((await topicOf("later")).partitions.flatMap(({ replicaNodes }) => replicaNodes))).toEqual(
      new Set([1, 2, 3]),
    );
    expect(await refusal("topics --alter --topic later --replication-factor 4")).toContain("not drained");
    await says("rebalance --undrain 0..4 --wait-for-brokers 5");
    expect([onDisk(4).size > 0, onDisk(5).size > 0]).toEqual([true, false]);
  },
  TIMEOUT_MS,
);

test(
  "removed nodes get replicas again when they return, and no acknowledged record is lost",
  async () => {
    await nodes.node(5).stop();
    expect(await says("cluster remove 4..")).toMatch(/^removed node 4, 5; partitions that were moved: [1-9]/);
    expect(await says("cluster remove 4..")).toContain("nothing was removed");
    await Promise.all(writers.map((writer) => writer.goesOn()));
    await nodes.node(5).start();
    await says("rebalance --wait-for-brokers 4");
    expect(onDisk(5).size).toBeGreaterThan(0);
    await Promise.all(writers.map((writer) => writer.stop()));
    expect(await Promise.all(writers.map((writer) => writer.lost()))).toEqual([[], []]);
  },
  TIMEOUT_MS,
);
