/** `millrace cluster compare` on a real cluster, and the remedy that docs/operate/repair-data.md gives. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { ATTRIBUTES_AT, CRC_AT } from "../../../engine/core/model/record_batch.ts";
import { scans } from "../../../engine/io/scans.ts";
import type { PartitionComparison } from "../../../engine/tools/client/compare/compare_partition.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import type { Outcome } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { Writer } from "../../support/node/writer.ts";
import { TieredTopic, linesOf } from "../../support/objects/tiered_topic.ts";
import { Program } from "../../support/programs/process.ts";
import { PREVIOUS_RELEASE, hasRelease, unpackRelease } from "../../support/programs/release.ts";

const remote = mkdtempSync(join(tmpdir(), "millrace-compare-"));
const FLAGS = ["--remote", remote];
// Long timeouts, so that a busy machine does not take a replica out of the comparison. Node 4 is for the previous release.
const nodes = new Nodes(["broker,controller", "broker", "broker", "broker"], {
  "broker.session.timeout.ms": "30000",
  "replica.lag.time.max.ms": "30000",
  "default.replication.factor": "3",
  "log.initial.task.delay.ms": "0",
  "log.retention.check.interval.ms": "200",
  "remote.log.manager.task.interval.ms": "200",
  "rlmm.config.remote.log.metadata.topic.num.partitions": "1",
});
const address = `127.0.0.1:${nodes.node(1).port}`;
const at = ["-b", address];

beforeAll(async () => {
  await Promise.all(nodes.all.slice(0, 3).map((node) => node.start(FLAGS)));
  await printed(["topics", ...at, "--create", "--topic", "orders", "--replica-assignment", "3:1:2"]);
  expect((await millrace(["produce", ...at, "--topic", "orders"], "a\nright\nright\nb\n")).code).toBe(0);
});

afterAll(async () => {
  await nodes.remove();
  rmSync(remote, { recursive: true, force: true });
});

function compare(...flags: string[]): Promise<Outcome> {
  return millrace(["cluster", "compare", ...at, ...flags]);
}

async function expectEqual(topic: string): Promise<PartitionComparison["compared"]> {
  const { code, out } = await compare("--topic", topic, "--json");
  const { partitions } = JSON.parse(out) as { partitions: PartitionComparison[] };
  expect([code, partitions]).toMatchObject([0, [{ verdict: "equal", differences: [], notCompared: [] }]]);
  return partitions[0]!.compared;
}

async function untilInSync(topic: string): Promise<void> {
  await eventually(
    () => printed(["topics", ...at, "--describe", "--topic", topic]),
    (out) => /Isr: \d,\d,\d/.test(out),
  );
}

async function reassign(replicas: readonly number[]): Promise<void> {
  const plan = join(nodes.root, "plan.json");
  writeFileSync(plan, JSON.stringify({ version: 1, partitions: [{ topic: "orders", partition: 0, replicas }] }));
  await printed(["reassign", ...at, "--execute", "--reassignment-json-file", plan]);
}

/** Changes records and gives their batches valid checksums. */
function falsify(segment: string): void {
  const bytes = Buffer.from(readFileSync(segment, "latin1").replaceAll("right", "wrong"), "latin1");
  for (const { end, start } of batchesIn(bytes, 0, bytes.length)) {
    bytes.writeUInt32BE(scans().crc32c(bytes, start + ATTRIBUTES_AT, end), start + CRC_AT);
  }
  writeFileSync(segment, bytes);
}

test("a tiered topic under load is equal from its local start on", async () => {
  const topic = await new TieredTopic({ address }).create();
  await topic.produce(linesOf(0, 2_500));
  await topic.untilLocalFrom(1);
  const writer = new Writer(
    nodes.all.slice(0, 3).map(({ port }) => port),
    "t",
    0,
  );
  try {
    for (let round = 0, end = 2_500; round < 3;) {
      const { from, to } = (await expectEqual("t"))!;
      if (from > 0 && to > end) round++;
      end = to;
    }
  } finally {
    await writer.stop();
  }
});

test.each([
  ["--topic absent", "topic absent"],
  ["--topic orders --partition 1", "has no partition 1"],
  ["--partition 0", "needs --topic"],
  ["orders", "select a topic with --topic"],
])("compare %s is refused", async (line, message) => {
  const { code, error, out } = await compare(...line.split(" "));
  expect([code, out]).toEqual([1, ""]);
  expect(error).toContain(message);
});

test("a leader with other records is found, and two reassignments repair it", async () => {
  expect(await expectEqual("orders")).toEqual({ from: 0, to: 4 });
  await nodes.node(3).stop();
  const down = await compare("--topic", "orders");
  expect(down.out).toStartWith("not compared: orders-0 on broker 3: ");
  expect(down.code).toBe(1);

  falsify(join(nodes.node(3).dir, "orders-0/00000000000000000000.log"));
  await nodes.node(3).start(FLAGS);
  await untilInSync("orders");
  await printed(["elect-leaders", ...at, "--election-type", "preferred", "--topic", "orders", "--partition", "0"]);
  const { code, out } = await compare();
  expect(out).toStartWith(
    "different: orders-0 at 2 offsets from 1 to 2: brokers 1, 2 have one version; broker 3 has another\n",
  );
  expect(code).toBe(2);

  await reassign([1, 2]);
  await eventually(
    () => printed(["log-dirs", ...at, "--describe", "--broker-list", "3"]),
    (text) => !text.includes("orders"),
  );
  await reassign([1, 2, 3]);
  await untilInSync("orders");
  expect(await expectEqual("orders")).toEqual({ from: 0, to: 4 });
  expect(readFileSync(join(nodes.node(3).dir, "orders-0/00000000000000000000.log"), "latin1")).toContain("right");
});

test.skipIf(!hasRelease(PREVIOUS_RELEASE))("a broker of the previous release is compared", async () => {
  const main = await unpackRelease(PREVIOUS_RELEASE, join(nodes.root, "release"));
  const old = Program.start([process.execPath, main, "serve", "--config", nodes.node(4).config, ...FLAGS]);
  try {
    await old.waitFor(/^millrace ready/m, 120_000);
    await printed(["topics", ...at, "--create", "--topic", "mixed", "--replica-assignment", "1:2:4"]);
    await printed(["produce", ...at, "--topic", "mixed"], "a\nb\n");
    await untilInSync("mixed");
    expect(await expectEqual("mixed")).toEqual({ from: 0, to: 2 });
  } finally {
    await old.kill();
  }
});
