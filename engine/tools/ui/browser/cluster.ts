import type { ClusterView, Placement } from "./api.ts";
import { h } from "./dom.ts";
import type { Child } from "./dom.ts";
import { UNKNOWN, count } from "./format.ts";
import {
  badge,
  bar,
  filterBox,
  heading,
  hiddenTopics,
  listQuery,
  live,
  nameLink,
  notice,
  pagedTable,
  table,
  withCommands,
} from "./parts.ts";
import { call } from "./server.ts";
import type { View } from "./server.ts";

const COLOURS = 6;

/** A node has the same colour everywhere. */
export function nodeChip(id: number, isInSync = true, title = isInSync ? "" : "not in sync"): Child {
  const className = `chip ${id < 0 ? "bad" : `colour${id % COLOURS}`}${isInSync ? "" : " behind"}`;
  return h("span", { className, title }, id < 0 ? "none" : id);
}

function leaderChip({ isr, leader, replicas }: Placement, partition: number): Child {
  const title = `partition ${partition}: replicas ${replicas.join(", ")}; in sync ${isr.join(", ")}`;
  return nodeChip(leader, isr.length >= replicas.length, title);
}

export function isDown({ status }: ClusterView["nodes"][number]): boolean {
  return status === "no response" || status === "not there";
}

function service(node: ClusterView["nodes"][number]): Child {
  if (node.status === null) return UNKNOWN;
  return badge(isDown(node) ? "bad" : node.status === "in service" ? "good" : "quiet", node.status);
}

export function riskNotice({ advice, kind, what }: ClusterView["risks"][number]): Child {
  const tone = kind === "down" ? "bad" : "warn";
  return notice(tone, h("b", {}, `${kind}: `), what, h("br"), withCommands(`→ ${advice}`));
}

export function clusterView(view: View): Child {
  const top = live(view, async () => {
    const { clusterId, nodes, problems, risks } = await call("cluster", {}, view.signal);
    const most = Math.max(...nodes.map(({ leads }) => leads));
    const machineColumn = { title: "Machine", cell: ({ machine }: ClusterView["nodes"][number]) => machine ?? UNKNOWN };
    return [
      risks.length + problems.length === 0 && notice("good", "Nothing is at risk."),
      risks.map(riskNotice),
      problems.map((line) => notice("warn", line)),
      table(
        [
          { title: "Node", cell: ({ id }) => nodeChip(id) },
          { title: "Address", look: "wide", cell: ({ address }) => h("code", {}, address ?? UNKNOWN) },
          ...(nodes.some(({ machine }) => machine !== undefined) ? [machineColumn] : []),
          { title: "Broker", cell: service },
          { title: "Controller", cell: ({ controller }) => controller ?? UNKNOWN },
          { title: "In sync", look: "number wide", cell: (one) => `${count(one.inSync)} of ${count(one.replicas)}` },
          { title: "Leads", look: "number", cell: ({ leads }) => bar(leads, most) },
        ],
        nodes,
        "",
      ),
      h("p.faint", {}, "Cluster id ", h("code", {}, clusterId)),
    ];
  });
  const map = live(view, async (refresh) => {
    const page = await call("leaders", listQuery(), view.signal);
    const list = pagedTable(
      [
        { title: "Topic", sort: "name", look: "third", cell: ({ name }) => nameLink("topics", name) },
        {
          title: "Leader of each partition",
          sort: "partitions",
          cell: ({ count: all, partitions }) => [
            partitions.map(leaderChip),
            all > partitions.length && ` and ${count(all - partitions.length)} more`,
          ],
        },
      ],
      page,
      page.hasHiddenTopics ? "No topics that you may see." : "No topics yet.",
      refresh,
    );
    return [hiddenTopics(page, "They count for the risks, but are not listed."), list];
  });
  const legend = h("span.faint", {}, "Dashed: a replica is not in sync.");
  return [
    heading("Cluster", null),
    top.element,
    h("h2", {}, "Partition leaders"),
    h("div.row", {}, filterBox("Filter topics", map.refresh), legend),
    map.element,
  ];
}
