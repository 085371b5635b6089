/** `GET /metrics` reports client activity under the metric names that existing dashboards use. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort, hasProgram } from "../../support/programs/process.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-metrics-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

async function scrape(port: number): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port}/metrics`);
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toStartWith("text/plain; version=0.0.4");
  return response.text();
}

test("records, offsets and lag are on the page", async () => {
  const port = freePort();
  const healthPort = freePort();
  const broker = Program.start([
    process.execPath,
    MAIN,
    "serve",
    "--dir",
    join(root, "data"),
    "--port",
    String(port),
    "--health-port",
    String(healthPort),
  ]);
  await broker.waitFor(/^millrace ready/m, 60_000);
  expect(await scrape(healthPort)).toContain("\nkafka_brokers 1\n");

  const at = ["--bootstrap-server", `127.0.0.1:${port}`];
  await printed(["topics", ...at, "--create", "--topic", "orders", "--partitions", "2"]);
  await printed(["produce", ...at, "--topic", "orders", "--partition", "1"], "one\ntwo\nthree\n");
  const reader = ["consume", ...at, "--topic", "orders", "--group", 'the "first"', "--from-beginning", "--exit-at-end"];
  expect(await printed(reader)).toBe("one\ntwo\nthree\n");
  await printed(["produce", ...at, "--topic", "orders", "--partition", "1"], "four\n");
  const page = await scrape(healthPort);
  const lines = page.split("\n");
  const group = 'consumergroup="the \\"first\\"",topic="orders"';
  for (const line of [
    'kafka_topic_partitions{topic="orders"} 2',
    'kafka_topic_partition_current_offset{partition="1",topic="orders"} 4',
    'kafka_topic_partition_oldest_offset{partition="1",topic="orders"} 0',
    'kafka_topic_partition_under_replicated_partition{partition="0",topic="orders"} 0',
    'kafka_server_brokertopicmetrics_messagesin_total{topic="orders"} 4',
    `kafka_consumergroup_current_offset{partition="1",${group}} 3`,
    `kafka_consumergroup_lag{partition="1",${group}} 1`,
    `kafka_consumergroup_lag_sum{${group}} 1`,
    'kafka_consumergroup_members{consumergroup="the \\"first\\""} 0',
    "kafka_server_replicamanager_underreplicatedpartitions 0",
    "millrace_disk_failed 0",
    'kafka_network_requestmetrics_requests_total{request="Produce"} 2',
  ])
    expect(lines).toContain(line);
  const bytes = (name: string) =>
    Number(lines.find((line) => line.startsWith(`${name}{topic="orders"} `))!.split(" ")[1]);
  expect(bytes("kafka_server_brokertopicmetrics_bytesin_total")).toBeGreaterThan(100);
  expect(bytes("kafka_server_brokertopicmetrics_bytesout_total")).toBeGreaterThan(60);
  const seconds = (name: string) => Number(lines.find((line) => line.startsWith(`${name} `))!.split(" ")[1]);
  expect(seconds("millrace_event_loop_cpu_seconds_total")).toBeGreaterThan(0);
  expect(seconds("millrace_event_loop_cpu_seconds_total")).toBeLessThan(seconds("process_cpu_seconds_total"));
  // Each metric family is contiguous and declared once.
  const declared = lines.filter((line) => line.startsWith("# TYPE ")).map((line) => line.split(" ")[2]!);
  expect(new Set(declared).size).toBe(declared.length);
  if (hasProgram("promtool")) {
    const checked = Bun.spawnSync(["promtool", "check", "metrics"], { stdin: Buffer.from(page) });
    expect(checked.stderr.toString()).not.toContain("error");
  } else {
    console.error("skipped: promtool's check of the metrics: no promtool on this machine");
  }
  expect((await fetch(`http://127.0.0.1:${healthPort}/health`)).status).toBe(200);
  expect((await fetch(`http://127.0.0.1:${healthPort}/else`)).status).toBe(404);
  expect(await broker.stop()).toBe(0);
}, 180_000);
