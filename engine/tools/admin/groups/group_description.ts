import { printable } from "../../../core/base/printable.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { byTopicPartition, committedOffsets, describeGroup } from "../../client/groups.ts";
import type {
  CommittedOffset, DescribedGroup, GroupMember, TopicPartition,
} from "../../client/groups.ts";
import { GROUP_KEY, coordinatorOf } from "../../../cluster/client/coordinators.ts";
import { lagOf } from "../../client/group_lag.ts";
import { EARLIEST, LATEST, listOffset } from "../../client/offsets.ts";
import { deadLetterTopic, shareOffsets } from "../../client/share_groups.ts";
import { oncePerTopic } from "../topics/topic_requests.ts";
import type { TopicLookup } from "../topics/topic_requests.ts";
import type { GroupWork } from "./group_work.ts";
import { cellText, tableText } from "../../shell/table.ts";
import { allBrokers } from "../../client/brokers.ts";
import { kafkaMembersTable, kafkaPartitionsTable, kafkaStateTable } from "./kafka_group_tables.ts";

/** A committed or assigned partition, as kafka-consumer-groups lays it out. */
interface OffsetRow extends TopicPartition {
  readonly group: string;
  readonly currentOffset: number | null;
  readonly logEndOffset: number | null;
  readonly lag: number | null;
  readonly consumerId: string | null;
  readonly host: string | null;
  readonly clientId: string | null;
  readonly leaderEpoch: number | null;
}

/** `groups --describe`: one table a group, of offsets, members or the state. */
export async function describeGroups(work: GroupWork, groupIds: readonly string[]): Promise<number> {
  const { clock, cluster, flags, terminal } = work;
  let failures = 0;
  const views: unknown[] = [];
  for (const groupId of groupIds) {
    const group = await describeGroup(cluster, clock, groupId);
    const name = printable(groupId);
    if (group === null && flags.script !== null) {
      throw new KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, `Group ${name} not found.`);
    }
    if (group === null) {
      failures++;
      terminal.error(
        `millrace: there is no group ${name}: \`millrace groups --list\` names those that exist\n`,
      );
      continue;
    }
    if (isRebalancing(group)) terminal.error(`Warning: Consumer group '${name}' is rebalancing.\n`);
    if (flags.script !== null && !flags.switch("json")) {
      if (group.members.length === 0) terminal.error(`\n${noMembersText(group)}`);
      terminal.out(await kafkaView(work, group));
      continue;
    }
    const { rows, text } = await viewOf(work, group);
    if (flags.switch("json")) views.push({ ...group, offsets: rows });
    else terminal.out(`\n${text}`);
  }
  if (flags.switch("json")) terminal.out(`${JSON.stringify(views)}\n`);
  return failures === 0 ? 0 : 1;
}

/** As kafka-consumer-groups sees it: what is shown may be another thing in a moment. */
function isRebalancing({ state }: DescribedGroup): boolean {
  return ["PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"].includes(state);
}

async function viewOf(
  work: GroupWork,
  group: DescribedGroup,
): Promise<{ text: string; rows: readonly object[] }> {
  const { flags } = work;
  if (flags.has("state")) return { text: stateText(group), rows: [] };
  if (flags.switch("members")) return { text: membersText(group, flags.switch("verbose")), rows: [] };
  if (group.type === "share") return shareView(work, group);
  const rows = await offsetRows(work, group);
  const note = group.members.length === 0 ? `${noMembersText(group)}\n` : "";
  return { text: note + offsetsText(rows, flags.switch("verbose")), rows };
}

async function kafkaView(work: GroupWork, group: DescribedGroup): Promise<string> {
  const { flags } = work;
  const verbose = flags.switch("verbose");
  if (flags.switch("members")) return `\n${kafkaMembersTable(group, verbose, assignmentText)}`;
  if (flags.has("state")) {
    const brokers = await allBrokers(work.cluster);
    const id = brokers.find(({ host, port }) => `${host}:${port}` === group.coordinator)?.id;
    return `\n${kafkaStateTable(group, `${group.coordinator}  (${cellText(id)})`, verbose)}`;
  }
  const rows = await offsetRows(work, group);
  return rows.length === 0 ? "" : `\n${offsetsText(rows, verbose, kafkaPartitionsTable)}`;
}

/** As kafka-share-groups lays it out. */
async function shareView(
  { clock, cluster }: GroupWork,
  { groupId }: DescribedGroup,
): Promise<{ text: string; rows: readonly object[] }> {
  const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
  const rows = (await shareOffsets(client, clock, groupId)).sort(byTopicPartition);
  const cells = rows.map(({ lag, partition, startOffset, topic }) => [
    groupId,
    topic,
    String(partition),
    String(startOffset),
    cellText(lag),
  ]);
  const table = tableText(["GROUP", "TOPIC", "PARTITION", "START-OFFSET", "LAG"], cells);
  const deadLetters = await deadLetterTopic(client, groupId);
  return { text: deadLetters === null ? table : `${table}Dead letters go to ${printable(deadLetters)}.\n`, rows };
}

async function offsetRows({ clock, cluster, flags }: GroupWork, group: DescribedGroup): Promise<OffsetRow[]> {
  const committed = await committedOffsets(cluster, clock, group.groupId);
  const owners = new Map<string, GroupMember>();
  const places = new Map<string, TopicPartition & Partial<CommittedOffset>>();
  for (const one of committed) places.set(keyOf(one), one);
  for (const member of group.members) {
    for (const one of member.assignment) {
      owners.set(keyOf(one), member);
      if (!places.has(keyOf(one))) places.set(keyOf(one), one);
    }
  }
  const rows: OffsetRow[] = [];
  const topicOf = oncePerTopic((name) => cluster.topic(name, false));
  for (const place of [...places.values()].sort(byTopicPartition)) {
    const end = await logOffset(cluster, topicOf, place, LATEST);
    const owner = owners.get(keyOf(place));
    const current = place.offset ?? null;
    // A task reads a partition of each of its topics; the smaller ones may not have one.
    if (group.type === "streams" && end === null && current === null) continue;
    // Kafka's script shows no lag without a commit.
    const start = current === null && flags.script === null ? await logOffset(cluster, topicOf, place, EARLIEST) : null;
    rows.push({
      group: group.groupId,
      topic: place.topic,
      partition: place.partition,
      currentOffset: current,
      logEndOffset: end,
      lag: end === null || current === null ? lagOf({ committed: current, start, end }) : end - current,
      consumerId: owner?.memberId ?? null,
      host: owner?.host ?? null,
      clientId: owner?.clientId ?? null,
      leaderEpoch: place.leaderEpoch ?? null,
    });
  }
  return rows;
}

/** Null: the topic is gone, or has no such partition any more. */
async function logOffset(
  cluster: GroupWork["cluster"],
  topicOf: TopicLookup,
  { partition, topic }: TopicPartition,
  timestamp: number,
): Promise<number | null> {
  try {
    return await listOffset(cluster, await topicOf(topic), partition, timestamp);
  } catch (error) {
    const isGone =
      error instanceof KafkaError &&
      (error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
        error.errorCode === ErrorCode.LEADER_NOT_AVAILABLE);
    if (!isGone) throw error;
    return null;
  }
}

function keyOf({ partition, topic }: TopicPartition): string {
  return `${topic}-${partition}`;
}

function offsetsText(rows: readonly OffsetRow[], verbose: boolean, table = tableText): string {
  const columns: [string, (row: OffsetRow) => string | number | null][] = [
    ["GROUP", (row) => row.group],
    ["TOPIC", (row) => row.topic],
    ["PARTITION", (row) => row.partition],
    ...(verbose
      ? ([["LEADER-EPOCH", (row: OffsetRow) => row.leaderEpoch]] as [
          string,
          (row: OffsetRow) => number | null,
        ][])
      : []),
    ["CURRENT-OFFSET", (row) => row.currentOffset],
    ["LOG-END-OFFSET", (row) => row.logEndOffset],
    ["LAG", (row) => row.lag],
    ["CONSUMER-ID", (row) => row.consumerId],
    ["HOST", (row) => row.host],
    ["CLIENT-ID", (row) => row.clientId],
  ];
  return table(
    columns.map(([title]) => title),
    rows.map((row) => columns.map(([, of]) => cellText(of(row)))),
  );
}

function noMembersText({ groupId }: DescribedGroup): string {
  return `Consumer group '${printable(groupId)}' has no active members.\n`;
}

function membersText(group: DescribedGroup, verbose: boolean): string {
  if (group.members.length === 0) return noMembersText(group);
  const head = ["GROUP", "CONSUMER-ID", "INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS"];
  if (verbose) head.push("CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT");
  const rows = group.members.map((member) => {
    const cells = [
      group.groupId,
      member.memberId,
      cellText(member.instanceId),
      member.host,
      member.clientId,
      String(member.assignment.length),
    ];
    if (verbose) {
      cells.push(
        cellText(member.epoch),
        assignmentText(member.assignment),
        cellText(group.targetEpoch),
        assignmentText(member.targetAssignment ?? []),
      );
    }
    return cells;
  });
  return tableText(head, rows);
}

/** `events:0,1;logs:2` */
function assignmentText(assignment: readonly TopicPartition[]): string {
  const byTopic = new Map<string, number[]>();
  for (const { partition, topic } of [...assignment].sort(byTopicPartition)) {
    byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition]);
  }
  return cellText(
    [...byTopic].map(([topic, partitions]) => `${topic}:${partitions.join(",")}`).join(";"),
  );
}

function stateText(group: DescribedGroup): string {
  return tableText(
    ["GROUP", "COORDINATOR", "ASSIGNMENT-STRATEGY", "STATE", "GROUP-EPOCH", "TARGET-EPOCH", "#MEMBERS"],
    [
      [
        group.groupId,
        group.coordinator,
        cellText(group.assignor),
        group.state,
        cellText(group.groupEpoch),
        cellText(group.targetEpoch),
        String(group.members.length),
      ],
    ],
  );
}
