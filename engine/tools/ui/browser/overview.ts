import type { BusyTopic, ClusterView, VolumeRow } from "./api.ts";
import { Chart } from "./charts.ts";
import { isDown, riskNotice } from "./cluster.ts";
import { h, show } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count, duration, flow, rate, size } from "./format.ts";
import { badge, figures, heading, hiddenTopics, live, nameLink, notice, table } from "./parts.ts";
import type { Column } from "./parts.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

/** The risk check scans every partition and queries the controllers, which is too costly to do every second. */
const RISKS_MS = 5_000;

const COLUMNS: readonly Column<BusyTopic>[] = [
  { title: "Topic", cell: ({ name }) => nameLink("topics", name) },
  { title: "Messages in", look: "number", cell: ({ messagesIn }) => rate(messagesIn) },
  { title: "Bytes in", look: "number", cell: ({ bytesIn }) => flow(bytesIn) },
  { title: "Bytes out", look: "number wide", cell: ({ bytesOut }) => flow(bytesOut) },
];

const VOLUME_COLUMNS: readonly Column<VolumeRow>[] = [
  { title: "Directory", cell: ({ dir }) => h("code", {}, dir) },
  { title: "State", cell: boundBadge },
  { title: "Synced", look: "number wide", cell: (row) => withLimit(flow, row.bytesPerSecond, row.bytesPerSecondMax) },
  {
    title: "Requests, estimated",
    look: "number wide",
    cell: (row) => withLimit(rate, row.requestsPerSecond, row.requestsPerSecondMax),
  },
  {
    title: "Idle latency",
    look: "number wide",
    cell: ({ latencyMs }) => (latencyMs === null ? UNKNOWN : `${latencyMs.toFixed(latencyMs < 1 ? 2 : 1)} ms`),
  },
];

function boundBadge({ bound }: VolumeRow): Child {
  if (bound === null) return badge("quiet", "not the bound");
  return badge(bound === "latency" ? "quiet" : "warn", `bound by ${bound}`);
}

function withLimit(text: (value: number) => string, load: number, limit: number | null): Child {
  const title = "Writes have queued at this rate within the last five minutes";
  return [text(load), limit !== null && h("span.faint", { title }, ` of ${text(limit)}`)];
}

export function overviewView(view: View): Child {
  const charts = [
    ["messagesIn", new Chart("Messages in", rate, 0)],
    ["bytesIn", new Chart("Bytes in", flow, 1)],
    ["bytesOut", new Chart("Bytes out", flow, 2)],
    ["connections", new Chart("Connections", count, 3)],
    ["cpuPercent", new Chart("CPU", (share) => `${share} %`, 4)],
    ["memoryBytes", new Chart("Memory", size, 5)],
  ] as const;
  const volumes = h("div");
  const busiest = h("div");
  const liveTitle = h("h2", {}, "Live");
  const volumesTitle = h("h2", {}, "Volumes");
  const busiestTitle = h("h2", {}, "Busiest topics");
  let since = 0;
  let cluster: ClusterView | null = null;
  const top = live(
    view,
    async () => {
      const { problems, samples, ...now } = await call("overview", { since }, view.signal);
      const fresh = samples.filter(({ time }) => time > since); // a refresh may overlap the call before it
      since = fresh.at(-1)?.time ?? since;
      for (const [name, chart] of charts) chart.add(fresh.map((one) => ({ time: one.time, value: one[name] })));
      show(volumes, table(VOLUME_COLUMNS, now.volumes, "All data directories have failed."));
      const machine = `${now.nodes.length === 1 ? "node" : "nodes"} ${now.nodes.join(", ")}`;
      const subject = now.hasHiddenTopics ? "No topic that you may see" : "No topic";
      const idle = now.busiest === null ? "Measuring…" : `${subject} has traffic on ${machine}.`;
      show(busiest, table(COLUMNS, now.busiest ?? [], idle));
      show(liveTitle, `Live on ${machine}`);
      show(volumesTitle, `Volumes of ${machine}`);
      show(busiestTitle, `Busiest topics on ${machine}`);
      return [
        figures({
          State: stateBadge(problems, cluster),
          Brokers: brokersOf(cluster),
          Topics: count(now.topics),
          Partitions: count(now.partitions),
          "Free disk space": size(now.freeBytes),
          Uptime: duration(now.upMs),
        }),
        problems.map((line) => notice("warn", line)),
        hiddenTopics(now, "The state includes them, and the counts do not."),
      ];
    },
    1_000,
  );
  const atRisk = live(
    view,
    async () => {
      const verdict = (): string => `${stateOf(cluster)} ${brokersOf(cluster)}`;
      const before = verdict();
      try {
        cluster = await call("cluster", {}, view.signal);
        const down = cluster.nodes.filter(isDown).map(({ id, status }) => notice("bad", `node ${id}: ${status}`));
        return [down, cluster.risks.map(riskNotice)];
      } catch (error) {
        cluster = null;
        throw error;
      } finally {
        if (verdict() !== before) top.refresh();
      }
    },
    RISKS_MS,
  );
  return [
    heading("Overview", null),
    top.element,
    atRisk.element,
    liveTitle,
    h(
      "div.charts",
      {},
      charts.map(([, chart]) => chart.element),
    ),
    volumesTitle,
    volumes,
    busiestTitle,
    busiest,
  ];
}

/** Returns null while the risks are unknown. */
function stateOf(cluster: ClusterView | null): string | null {
  return cluster === null ? null : (cluster.risks.at(0)?.kind ?? "healthy"); // outages sort first
}

function brokersOf(cluster: ClusterView | null): string {
  const brokers = cluster?.nodes.filter(({ status }) => status !== null);
  return brokers === undefined ? UNKNOWN : `${brokers.filter((node) => !isDown(node)).length} of ${brokers.length}`;
}

function stateBadge(problems: readonly string[], cluster: ClusterView | null): Child {
  const state = stateOf(cluster);
  if (state === null) return badge("quiet", "unknown");
  if (state !== "healthy") return badge(state === "down" ? "bad" : "warn", state);
  const isWell = problems.length === 0 && !cluster!.nodes.some(isDown);
  return isWell ? badge("good", state) : badge("warn", "needs attention");
}
