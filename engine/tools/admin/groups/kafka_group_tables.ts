/** The tables of kafka-consumer-groups and kafka-groups, with their column widths. */
import type { DescribedGroup, ListedGroup, TopicPartition } from "../../client/groups.ts";
import { NAME_WIDTH, paddedTable } from "../../shell/kafka_style.ts";
import type { Width } from "../../shell/kafka_style.ts";
import { cellText } from "../../shell/table.ts";

type Column<Row> = readonly [title: string, width: Width, cell: (row: Row) => string | number | null];

function table<Row>(columns: readonly Column<Row>[], rows: readonly Row[], lineEnd = "\n"): string {
  const cells = rows.map((row) => columns.map(([, , cell]) => cellText(cell(row))));
  const widths = columns.map(([, width]) => width);
  return paddedTable(widths, [columns.map(([title]) => title), ...cells], " ", lineEnd);
}

function when<Row>(isShown: boolean, ...columns: Column<Row>[]): Column<Row>[] {
  return isShown ? columns : [];
}

const WIDTHS: Readonly<Record<string, Width>> = {
  GROUP: NAME_WIDTH,
  TOPIC: NAME_WIDTH,
  PARTITION: 10,
  "CONSUMER-ID": NAME_WIDTH,
  HOST: NAME_WIDTH,
  "CLIENT-ID": 0,
  "NEW-OFFSET": 0,
};

/** Any table with a row for each partition. */
export function kafkaPartitionsTable(header: readonly string[], rows: readonly (readonly string[])[]): string {
  return paddedTable(
    header.map((title) => WIDTHS[title] ?? 15),
    [header, ...rows],
  );
}

export function kafkaConsumerGroupsTable(
  groups: readonly ListedGroup[],
  withType: boolean,
  withState: boolean,
): string {
  const width = groups.reduce((most, { groupId }) => Math.max(most, groupId.length), 15) + 10;
  return table<ListedGroup>(
    [
      ["GROUP", width, ({ groupId }) => groupId],
      ...when<ListedGroup>(withType, ["TYPE", 20, ({ type }) => capitalized(type)]),
      ...when<ListedGroup>(withState, ["STATE", 20, ({ state }) => state]),
    ],
    groups,
  );
}

export function kafkaGroupsTable(groups: readonly ListedGroup[]): string {
  const rows = groups.map(({ groupId, protocolType, type }) => [groupId, capitalized(type), protocolType]);
  const width = rows.flat().reduce((most, cell) => Math.max(most, cell.length), 20);
  const widths = [width, width, width];
  return paddedTable(widths, [["GROUP", "TYPE", "PROTOCOL"]]) + paddedTable(widths, rows, " ", " \n");
}

function capitalized(word: string): string {
  return word.charAt(0).toUpperCase() + word.slice(1);
}

type Member = DescribedGroup["members"][number];

export function kafkaMembersTable(
  { groupId, members, targetEpoch }: DescribedGroup,
  verbose: boolean,
  assignmentText: (assignment: readonly TopicPartition[]) => string,
): string {
  const hasInstances = members.some(({ instanceId }) => instanceId !== null);
  return table<Member>(
    [
      ["GROUP", NAME_WIDTH, () => groupId],
      ["CONSUMER-ID", NAME_WIDTH, ({ memberId }) => memberId],
      ...when<Member>(hasInstances, ["GROUP-INSTANCE-ID", { least: 17 }, ({ instanceId }) => instanceId]),
      ["HOST", NAME_WIDTH, ({ host }) => host],
      ["CLIENT-ID", NAME_WIDTH, ({ clientId }) => clientId],
      ["#PARTITIONS", 15, ({ assignment }) => assignment.length],
      ...when<Member>(
        verbose,
        ["CURRENT-EPOCH", 15, ({ epoch }) => epoch],
        ["CURRENT-ASSIGNMENT", { least: 20 }, ({ assignment }) => assignmentText(assignment)],
        ["TARGET-EPOCH", 15, () => targetEpoch],
        ["TARGET-ASSIGNMENT", { least: 20 }, ({ targetAssignment }) => assignmentText(targetAssignment ?? [])],
      ),
    ],
    members,
    verbose ? "\n" : " \n",
  );
}

/** `coordinator` is `HOST:PORT  (ID)`. */
export function kafkaStateTable(group: DescribedGroup, coordinator: string, verbose: boolean): string {
  return table<DescribedGroup>(
    [
      ["GROUP", NAME_WIDTH, ({ groupId }) => groupId],
      ["COORDINATOR (ID)", { least: 25 }, () => coordinator],
      ["ASSIGNMENT-STRATEGY", 20, ({ assignor }) => assignor],
      ["STATE", 20, ({ state }) => state],
      ...when<DescribedGroup>(
        verbose,
        ["GROUP-EPOCH", 15, ({ groupEpoch }) => groupEpoch],
        ["TARGET-ASSIGNMENT-EPOCH", 25, ({ targetEpoch }) => targetEpoch],
      ),
      ["#MEMBERS", 0, ({ members }) => members.length],
    ],
    [group],
  );
}
