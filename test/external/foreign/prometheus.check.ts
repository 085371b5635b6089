/**
 * A real Prometheus, configured from deploy/monitoring, scrapes a node under load for MILLRACE_SECONDS. The tests compare
 * its samples with the clients' own counts.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka, Partitioners, logLevel } from "kafkajs";
import { MAIN, printed } from "../../support/cli/harness.ts";
import { eventually } from "../../support/node/nodes.ts";
import { scrape } from "../../support/scrape.ts";
import type { Series } from "../../support/scrape.ts";
import { startPeer } from "../../support/programs/peer.ts";
import { Program, freePort, hasProgram, mustRun, run } from "../../support/programs/process.ts";

const DOCS = join(import.meta.dir, "../../../deploy/monitoring");
const ALERTS = join(DOCS, "alerts.yml");
const SECONDS = Number(process.env["MILLRACE_SECONDS"] ?? 10);
/** The scrape interval also caps the scrape timeout, and the machine may be busy. */
const SCRAPE_SECONDS = 5;
const HAS_PROMETHEUS = hasProgram("prometheus") && hasProgram("promtool");
const HAS_EXPORTER = hasProgram("kafka_exporter");
if (!HAS_PROMETHEUS) console.log("skipped: scraping needs prometheus and promtool");
if (!HAS_EXPORTER) console.log("skipped: the comparison with kafka_exporter needs it in PATH");

const MESSAGES_IN = 'kafka_server_brokertopicmetrics_messagesin_total{topic="orders"}';
const PARTITIONS = 6;

/** For each alert: series, with values minute by minute that keep it quiet, and values that make it fire. */
const ALERT_CASES: Record<string, [series: string, quiet: string, firing: string]> = {
  NodeDown: ["up{}", "1+0x70", "0+0x70"],
  BrokerDown: ['millrace_machine_broker_up{slot="2"}', "1+0x70", "0+0x70"],
  BrokerRestarts: ['millrace_machine_broker_restarts_total{slot="2"}', "0+0x65 1+0x5", "0+1x70"],
  NoActiveController: ["kafka_controller_kafkacontroller_activecontrollercount{}", "1+0x70", "0+0x70"],
  OfflinePartitions: ["kafka_controller_kafkacontroller_offlinepartitionscount{}", "0+0x70", "2+0x70"],
  UnderMinIsr: ["kafka_server_replicamanager_underminisrpartitioncount{}", "0+0x70", "2+0x70"],
  UnderReplicated: ["kafka_server_replicamanager_underreplicatedpartitions{}", "0+0x65 2+0x5", "2+0x70"],
  SickBroker: ["millrace_sick_broker{}", "0+0x70", "1+0x70"],
  UncleanElection: ["kafka_controller_controllerstats_uncleanleaderelections_total{}", "1+0x70", "0+0x65 1+0x5"],
  DiskFailed: ["millrace_disk_failed{}", "0+0x70", "1+0x70"],
  DiskFillsUp: ["millrace_disk_free_bytes{}", "9000-1x70", "9000-50x70"],
  Problem: ['millrace_problems{kind="disk_nearly_full",level="error"}', "0+0x70", "1+0x70"],
  SlowSyncs: ['millrace_sync_seconds{quantile="0.99"}', "0.01+0x70", "2+0x70"],
  VolumeAtLimit: ['millrace_volume_bound{by="bytes"}', "0+0x60 1+0x3 0+0x6", "1+0x70"],
  EventLoopLate: ['millrace_event_loop_delay_seconds{quantile="0.99"}', "0.002+0x70", "1+0x70"],
  EventLoopBusy: ["millrace_event_loop_cpu_seconds_total{}", "0+30x70", "0+55x70"],
  RecordsRefused: ['kafka_server_brokertopicmetrics_failedproducerequests_total{topic="orders"}', "5+0x70", "0+5x70"],
  CompactionBehind: ["millrace_compaction_backlog_bytes{}", "2e9+0x30 0 2e9+0x40", "2e9+0x70"],
  ConsumerLagGrows: ["kafka_consumergroup_lag_sum{}", "9000-10x70", "9000+10x70"],
  DescriptorsRunOut: ["process_open_fds{}", "10+0x70", "99+0x70"],
  MetricsLeftOut: ["millrace_metrics_left_out{}", "0+0x70", "1+0x70"],
};

interface Found {
  readonly metric: Record<string, string>;
  readonly value: [seconds: number, value: string];
  readonly values: [seconds: number, value: string][];
}

interface Dashboard {
  readonly templating: { list: { type: string; query: string }[] };
  readonly panels: { targets?: { expr: string; legendFormat: string }[] }[];
}

const root = mkdtempSync(join(tmpdir(), "millrace-prometheus-"));
const port = freePort();
const metricsPort = freePort();
const prometheusPort = freePort();
/** A second cluster, of one machine with two brokers. It has a Prometheus of its own. */
const machinePrometheusPort = freePort();
const kafka = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING, connectionTimeout: 60_000 });
const admin = kafka.admin();
/** One entry per produce request. Each request has one record per partition. */
const sends: { sentMs: number; answeredMs: number }[] = [];

afterAll(async () => {
  await admin.disconnect();
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

async function query(expression: string, at = prometheusPort): Promise<Found[]> {
  const response = await fetch(`http://127.0.0.1:${at}/api/v1/query?query=${encodeURIComponent(expression)}`);
  if (!response.ok) throw new Error(`${expression}: ${await response.text()}`);
  return ((await response.json()) as { data: { result: Found[] } }).data.result;
}

async function samplesOf(series: string): Promise<Map<number, number>> {
  const [found] = await query(`${series}[1d]`);
  return new Map(found?.values.map(([seconds, value]) => [Math.round(seconds * 1000), Number(value)]));
}

async function startBoth(): Promise<void> {
  await Program.start([
    process.execPath,
    MAIN,
    "serve",
    "--dir",
    join(root, "data"),
    "--port",
    String(port),
    "--metrics-port",
    String(metricsPort),
    "--set",
    "group.initial.rebalance.delay.ms=0",
  ]).waitFor(/^millrace ready/m, 120_000);
  await admin.createTopics({ topics: [{ topic: "orders", numPartitions: PARTITIONS }] });
  // When the node runs from source, it compiles these handlers on first use.
  await Promise.all([scrape(metricsPort), admin.describeGroups(["billing"])]);
  await startPrometheus(prometheusPort, metricsPort);
  await eventually(
    () => samplesOf(MESSAGES_IN),
    (samples) => samples.size > 0,
  );
}

async function startPrometheus(ownPort: number, scrapedPort: number): Promise<void> {
  const file = join(root, `prometheus-${ownPort}.yml`);
  writeFileSync(
    file,
    readFileSync(join(DOCS, "prometheus.yml"), "utf8")
      .replaceAll("15s", `${SCRAPE_SECONDS}s`)
      .replace("9644", String(scrapedPort))
      .replace("alerts.yml", ALERTS),
  );
  await startPeer(
    "Prometheus",
    [
      "prometheus",
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(root, `tsdb-${ownPort}`)}`,
      `--web.listen-address=127.0.0.1:${ownPort}`,
    ],
    { untilReady: (program) => program.waitFor(/Server is ready to receive web requests/, 120_000) },
  );
}

async function startMachine(): Promise<void> {
  const first = freePort();
  const second = freePort();
  const scrapedPort = freePort();
  const low = Math.min(first, second);
  const step = Math.abs(second - first);
  const flags = `--brokers 2 --port ${low} --set machine.port.step=${step} --metrics-port ${scrapedPort}`.split(" ");
  const command = [process.execPath, MAIN, "serve", "--dir", join(root, "machine"), ...flags];
  await Program.start(command).waitFor(/^millrace ready/m, 120_000);
  await printed(["topics", "-b", `127.0.0.1:${low}`, "--create", "--topic", "orders", "--partitions", `${PARTITIONS}`]);
  await startPrometheus(machinePrometheusPort, scrapedPort);
}

function withVariables(expression: string): string {
  return expression
    .replaceAll("$job", "millrace")
    .replaceAll(/\$(instance|topic)/g, ".+")
    .replaceAll("$__rate_interval", "5m");
}

/** Leaves a lagging group, and a partition whose first records are deleted. */
async function load(): Promise<void> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 500, minBytes: 1 << 20 });
  await producer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachBatch: () => Promise.resolve() });
  const messages = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: "x".repeat(1000) }));
  const send = async () => {
    const sentMs = Date.now();
    await producer.send({ topic: "orders", messages });
    sends.push({ sentMs, answeredMs: Date.now() });
  };
  for (const endMs = Date.now() + SECONDS * 1000; Date.now() < endMs; await Bun.sleep(50)) await send();
  await eventually(
    () => samplesOf("kafka_consumergroup_lag_sum"),
    (samples) => samples.size >= 2,
  );
  await consumer.disconnect();
  await send();
  await producer.disconnect();
  await admin.fetchTopicOffsets("orders"); // it deletes only in topics that it has looked at
  await admin.deleteTopicRecords({ topic: "orders", partitions: [{ partition: 1, offset: "1" }] });
  await eventually(
    () => samplesOf(MESSAGES_IN),
    (samples) => Math.max(...samples.keys()) > sends.at(-1)!.answeredMs,
  );
}

/** Computes kafka_exporter's series for one topic by sending the same requests from another client. */
async function askedOverTheWire(): Promise<Series> {
  const series = new Map<string, number>([["kafka_brokers", (await admin.describeCluster()).brokers.length]]);
  const { partitions } = (await admin.fetchTopicMetadata({ topics: ["orders"] })).topics[0]!;
  const ends = await admin.fetchTopicOffsets("orders");
  const [committed] = await admin.fetchOffsets({ groupId: "billing", topics: ["orders"] });
  const add = (key: string, value: number | string | boolean) =>
    series.set(key, (series.get(key) ?? 0) + Number(value));
  add('kafka_topic_partitions{topic="orders"}', partitions.length);
  add(
    'kafka_consumergroup_members{consumergroup="billing"}',
    (await admin.describeGroups(["billing"])).groups[0]!.members.length,
  );
  for (const { isr, leader, partitionId, replicas } of partitions) {
    const labels = `partition="${partitionId}",topic="orders"`;
    const { high, low } = ends.find(({ partition }) => partition === partitionId)!;
    const { offset } = committed!.partitions.find(({ partition }) => partition === partitionId)!;
    for (const [name, value] of Object.entries({
      current_offset: high,
      oldest_offset: low,
      leader,
      replicas: replicas.length,
      in_sync_replica: isr.length,
      leader_is_preferred: leader === replicas[0],
      under_replicated_partition: isr.length < replicas.length,
    }))
      add(`kafka_topic_partition_${name}{${labels}}`, value);
    for (const [name, value] of Object.entries({ current_offset: offset, lag: Number(high) - Number(offset) })) {
      add(`kafka_consumergroup_${name}{consumergroup="billing",${labels}}`, value);
      add(`kafka_consumergroup_${name}_sum{consumergroup="billing",topic="orders"}`, value);
    }
  }
  return series;
}

function ofExporter(series: Series): Record<string, number> {
  return Object.fromEntries([...series].filter(([key]) => /^kafka_(brokers|topic_|consumergroup_)(?!.*"__)/.test(key)));
}

describe.skipIf(!HAS_PROMETHEUS)("Prometheus", () => {
  beforeAll(
    async () => {
      await startBoth();
      await startMachine();
      await load();
    },
    (SECONDS + 600) * 1000,
  );

  test("has every scrape, and in each as many records as the producer counted by then", async () => {
    const counted = await samplesOf(MESSAGES_IN);
    const up = await samplesOf("up");
    const tookSeconds = await samplesOf("scrape_duration_seconds");
    expect(new Set(up.values())).toEqual(new Set([1]));
    expect([...counted.keys()]).toEqual([...up.keys()].slice(0, counted.size));
    expect(counted.size).toBeGreaterThanOrEqual(SECONDS / SCRAPE_SECONDS);
    for (const [atMs, count] of counted) {
      const endMs = atMs + tookSeconds.get(atMs)! * 1000 + SCRAPE_SECONDS * 100; // its stamp is taken a little early
      expect(count).toBeGreaterThanOrEqual(sends.filter(({ answeredMs }) => answeredMs < atMs).length * PARTITIONS);
      expect(count).toBeLessThanOrEqual(sends.filter(({ sentMs }) => sentMs <= endMs).length * PARTITIONS);
    }
    expect([...counted.values()].at(-1)).toBe(sends.length * PARTITIONS);
    const [requests] = await query('kafka_network_requestmetrics_requests_total{request="Produce"}');
    expect(Number(requests!.value[1])).toBe(sends.length);
    const [rate] = await query(`rate(${MESSAGES_IN}[${SECONDS}s] @ ${sends[0]!.sentMs / 1000 + SECONDS})`);
    console.log(
      `${counted.size} scrapes, ${sends.length * PARTITIONS} records; a second: ` +
        `${(((sends.length - 1) * PARTITIONS) / SECONDS).toFixed(2)} by the producer, ${Number(rate?.value[1]).toFixed(2)} by rate()`,
    );
  });

  test("has data for every query of the dashboard, and for what the alerts look at", async () => {
    const { panels, templating } = JSON.parse(readFileSync(join(DOCS, "dashboard.json"), "utf8")) as Dashboard;
    const expressions = [
      ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
      ...templating.list
        .filter(({ type }) => type === "query")
        .map((each) => /^label_values\((.*), \w+\)$/.exec(each.query)![1]!),
      ...Object.values(ALERT_CASES).map(([series]) => series),
    ];
    for (const expression of expressions) {
      const filled = withVariables(expression);
      const at = filled.startsWith("millrace_machine_") ? machinePrometheusPort : prometheusPort;
      expect(
        (await query(filled, at)).some(({ value }) => Number.isFinite(Number(value[1]))),
        filled,
      ).toBe(true);
    }
    console.log(`${expressions.length} queries give data`);
  });

  test("with two brokers behind one instance, totals count each once, and no two lines have one legend", async () => {
    const ofMachine = (expression: string): Promise<Found[]> => query(expression, machinePrometheusPort);
    await eventually(
      () => ofMachine("rate(process_cpu_seconds_total[5m])"),
      (found) => found.length >= 2,
    );
    const totals = [
      "max(kafka_brokers)",
      "sum(kafka_controller_kafkacontroller_activecontrollercount)",
      'sum(kafka_topic_partition_replicas{topic="orders"})',
      "count(process_open_fds / process_max_fds)",
      "sum(millrace_machine_broker_up)",
    ];
    const values = await Promise.all(totals.map(async (total) => Number((await ofMachine(total))[0]?.value[1])));
    expect(values).toEqual([2, 1, PARTITIONS, 2, 2]);
    const { panels } = JSON.parse(readFileSync(join(DOCS, "dashboard.json"), "utf8")) as Dashboard;
    for (const { expr, legendFormat } of panels.flatMap(({ targets = [] }) => targets)) {
      const legends = (await ofMachine(withVariables(expr))).map(({ metric }) =>
        legendFormat.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => metric[label] ?? ""),
      );
      expect([...new Set(legends)], expr).toEqual(legends);
    }
    expect(await ofMachine('ALERTS{alertname=~"Millrace(Broker.*|NoActiveController)"}')).toEqual([]);
  }, 360_000);

  test("promtool takes the page and the files; each alert fires when it should, and only then", async () => {
    await mustRun(["promtool", "check", "config", join(DOCS, "prometheus.yml")]);
    const page = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
    const { stderr } = await run(["promtool", "check", "metrics"], { input: page });
    // These names must match existing Kafka metrics, so their lint warnings are ignored.
    expect(stderr.split("\n").filter((line) => !/^(kafka_\w+_sum |kafka_\w+purgatorysize |$)/.test(line))).toEqual([]);
    expect(readFileSync(ALERTS, "utf8").match(/(?<=alert: Millrace)\w+/g)).toEqual(
      Object.keys(ALERT_CASES) as RegExpMatchArray,
    );
    const tests = Object.entries(ALERT_CASES).flatMap(([name, [series, ...both]]) =>
      both.map((values, firing) => ({
        interval: "1m",
        input_series: [
          { series: series.replace("{", '{job="millrace",'), values },
          { series: 'process_max_fds{job="millrace"}', values: "100+0x70" },
        ],
        promql_expr_test: [
          {
            expr: `count(ALERTS{alertname="Millrace${name}",alertstate="firing",severity=~"critical|warning|info"}) or vector(0)`,
            eval_time: "70m",
            exp_samples: [{ labels: "{}", value: firing }],
          },
        ],
      })),
    );
    writeFileSync(join(root, "cases.json"), JSON.stringify({ rule_files: [ALERTS], evaluation_interval: "5m", tests }));
    await mustRun(["promtool", "test", "rules", join(root, "cases.json")]);
  });

  test("offsets, replicas and lag are those that a client is told", async () => {
    expect(ofExporter(await scrape(metricsPort))).toEqual(ofExporter(await askedOverTheWire()));
  });

  test.skipIf(!HAS_EXPORTER)("kafka_exporter tells the same", async () => {
    const exporterPort = freePort();
    Program.start([
      "kafka_exporter",
      `--kafka.server=127.0.0.1:${port}`,
      `--web.listen-address=127.0.0.1:${exporterPort}`,
    ]);
    const theirs = await eventually(() => scrape(exporterPort));
    expect(ofExporter(await scrape(metricsPort))).toEqual(ofExporter(theirs));
  });
});
