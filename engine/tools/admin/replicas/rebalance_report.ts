/** What `millrace rebalance` prints about a plan. */
import { addedBy, afterMoves, copiedBytes, loadsOf } from "../../../cluster/balance/layout.ts";
import type { BrokerLoad, Layout, Move } from "../../../cluster/balance/layout.ts";
import { tableText } from "../../shell/table.ts";
import { bytesText, counted } from "../../shell/units.ts";

export interface RebalanceReport {
  readonly nodes: readonly {
    readonly id: number;
    readonly rack: string | null;
    readonly isDrained: boolean;
    readonly before: BrokerLoad;
    readonly after: BrokerLoad;
  }[];
  readonly moves: readonly Move[];
  readonly bytesToMove: number;
}

const BAR_COLUMNS = 12;

/** `layout` has the `resumed` moves applied already. */
export function reportOf(layout: Layout, planned: readonly Move[], resumed: readonly Move[]): RebalanceReport {
  const before = loadsOf(
    afterMoves(
      layout,
      resumed.map((move) => ({ ...move, to: move.from })),
    ),
  );
  const after = loadsOf(afterMoves(layout, planned));
  const moves = [...resumed, ...planned];
  const nodes = layout.brokers.map(({ id, isCordoned, rack }) => ({
    id,
    rack,
    isDrained: isCordoned,
    before: before.get(id)!,
    after: after.get(id)!,
  }));
  return { nodes, moves, bytesToMove: copiedBytes(moves) };
}

export function reportText({ bytesToMove, moves, nodes }: RebalanceReport): string {
  const most = Math.max(1, ...nodes.flatMap(({ after, before }) => [before.bytes, after.bytes]));
  const size = ({ bytes }: BrokerLoad): string =>
    `${"#".repeat(Math.round((bytes / most) * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "-")} ${bytesText(bytes)}`;
  const rows = nodes.map(({ after, before, id, isDrained, rack }) => [
    isDrained ? `${id} (drain)` : String(id),
    rack ?? "-",
    size(before),
    size(after),
    `${before.replicas} -> ${after.replicas}`,
    `${before.leaders} -> ${after.leaders}`,
  ]);
  const copying = moves.filter((move) => addedBy(move).length > 0).length;
  const leaders = moves.filter(({ from, to }) => from[0] !== to[0]).length;
  const changes = `${counted(copying, "partition")}, and ${counted(leaders, "preferred leader")}`;
  const summary = moves.length === 0 ? "Nothing needs to move." : `To move: ${bytesText(bytesToMove)} in ${changes}.`;
  return `${tableText(["node", "rack", "size before", "size after", "replicas", "leaders"], rows)}\n${summary}\n`;
}
