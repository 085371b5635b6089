import { printable } from "../../../core/base/printable.ts";
import {
  GROUP_KEY, coordinatorOf, refuseError, retryWhilePassing,
} from "../../../cluster/client/coordinators.ts";
import { listGroups } from "../../client/groups.ts";
import type { ListedGroup } from "../../client/groups.ts";
import { SystemClock } from "../../../io/clock.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import { deleteGroupsRequest, deleteGroupsResponse } from "../../../core/wire/api/42_delete_groups.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Command, Flags } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { describeGroups } from "./group_description.ts";
import { deleteOffsets } from "./group_offsets.ts";
import { resetOffsets } from "./group_reset.ts";
import type { GroupWork } from "./group_work.ts";
import { tableText } from "../../shell/table.ts";
import { TIME_HELP } from "../../shell/time_flag.ts";
import { javaException } from "../../shell/kafka_style.ts";
import { findErrorMessage } from "../../../cluster/client/error_message.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { kafkaConsumerGroupsTable, kafkaGroupsTable } from "./kafka_group_tables.ts";

/** `millrace groups`: the flags of kafka-consumer-groups and kafka-groups. */
export const groupsCommand: Command = {
  name: "groups",
  summary: "List, describe and delete groups; reset and delete their offsets.",
  positionals: "",
  flags: {
    ...CONNECTION_FLAGS,
    list: { kind: "switch", help: "list groups" },
    describe: { kind: "switch", help: "describe groups: offsets and lag, members, state" },
    delete: { kind: "switch", help: "delete groups that have no members" },
    "reset-offsets": { kind: "switch", help: "reset the offsets of inactive groups; see below" },
    "delete-offsets": { kind: "switch", help: "delete the committed offsets of --topic" },
    group: { kind: "list", value: "ID", help: "group ID; repeatable" },
    "all-groups": { kind: "switch", help: "all groups" },
    topic: {
      kind: "list",
      value: "NAME[:N,N]",
      help: "a topic, or some of its partitions; repeatable",
    },
    "all-topics": { kind: "switch", help: "with --reset-offsets: every topic with committed offsets" },
    offsets: { kind: "switch", help: "with --describe: offsets and lag (default)" },
    members: { kind: "switch", help: "with --describe: members" },
    state: {
      kind: "optional",
      value: "STATES",
      help: "with --describe: state; with --list: only these states",
    },
    type: {
      kind: "optional",
      value: "TYPES",
      help: "with --list: show types, or filter by classic, consumer, share, streams",
    },
    "group-type": { kind: "text", value: "TYPE", help: "with --list: only groups of that type" },
    protocol: { kind: "text", value: "TYPE", help: "with --list: only groups of that protocol type" },
    consumer: { kind: "switch", help: "with --list: only consumer groups" },
    share: { kind: "switch", help: "with --list: only share groups" },
    verbose: { kind: "switch", help: "with --describe: more columns" },
    "to-earliest": { kind: "switch", help: "reset to the earliest offset" },
    "to-latest": { kind: "switch", help: "reset to the latest offset" },
    "to-current": { kind: "switch", help: "reset to the current committed offset" },
    "to-offset": { kind: "text", value: "N", help: "reset to an offset, clamped to the valid range" },
    "shift-by": { kind: "text", value: "N", help: "shift by N records; negative moves back" },
    "to-datetime": { kind: "text", value: "TIME", help: "reset to a point in time (see below)" },
    "by-duration": { kind: "text", value: "PnDTnHnMnS", help: "reset to this long before now" },
    "from-file": {
      kind: "text",
      value: "FILE",
      help: "reset from a CSV file of TOPIC,PARTITION,OFFSET (GROUP first for several groups)",
    },
    execute: { kind: "switch", help: "with --reset-offsets: apply the reset (default: dry run)" },
    "dry-run": { kind: "switch", help: "with --reset-offsets: only print the new offsets" },
    export: {
      kind: "switch",
      help: "with --reset-offsets: print the new offsets as CSV for --from-file",
    },
    timeout: {
      kind: "text",
      value: "MS",
      help: "ignored; accepted for compatibility with Kafka's tool",
    },
    json: { kind: "switch", help: "print JSON" },
  },
  notes: `
${TIME_HELP}

Examples:
  millrace groups --list
  millrace groups --describe --group billing
  millrace groups --reset-offsets --group billing --topic events --to-earliest --execute`,
  async run(flags, _positionals, terminal) {
    const given = Object.keys(ACTIONS).filter((name) => flags.switch(name));
    if (given.length !== 1)
      throw new UsageError(`give exactly one of --${Object.keys(ACTIONS).join(", --")}`);
    return withCluster(flags, (cluster) =>
      ACTIONS[given[0]!]!({ cluster, clock: new SystemClock(), flags, terminal }),
    );
  },
};

const ACTIONS: Record<string, (work: GroupWork) => Promise<number>> = {
  list,
  describe: async (work) => describeGroups(work, await wantedGroups(work)),
  delete: deleteGroups,
  "reset-offsets": async (work) => resetOffsets(work, await groupsWithOffsets(work)),
  "delete-offsets": async (work) => deleteOffsets(work, await groupsWithOffsets(work)),
};

async function list(work: GroupWork): Promise<number> {
  const { flags, terminal } = work;
  const groups = await matchingGroups(work);
  const withState = flags.has("state");
  const withType = flags.has("type") || isKafkaGroups(flags);
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(groups)}\n`);
  } else if (flags.script?.name === "kafka-groups") {
    terminal.out(kafkaGroupsTable(groups));
  } else if (flags.script !== null && (withState || flags.has("type"))) {
    terminal.out(kafkaConsumerGroupsTable(groups, flags.has("type"), withState));
  } else if (flags.script === null && (withState || withType)) {
    const columns: [string, (group: ListedGroup) => string][] = [["GROUP", ({ groupId }) => groupId]];
    if (withType) columns.push(["TYPE", ({ type }) => type]);
    if (isKafkaGroups(flags)) columns.push(["PROTOCOL", ({ protocolType }) => protocolType]);
    if (withState) columns.push(["STATE", ({ state }) => state]);
    terminal.out(
      tableText(
        columns.map(([title]) => title),
        groups.map((group) => columns.map(([, of]) => of(group))),
      ),
    );
  } else {
    terminal.out(groups.map(({ groupId }) => `${printable(groupId)}\n`).join(""));
  }
  return 0;
}

/** The flags that kafka-groups has and kafka-consumer-groups has not: its table has other columns. */
function isKafkaGroups(flags: Flags): boolean {
  return ["group-type", "protocol", "consumer", "share"].some((name) => flags.has(name));
}

const STATES = [
  "PreparingRebalance",
  "CompletingRebalance",
  "Stable",
  "Dead",
  "Empty",
  "Assigning",
  "Reconciling",
  "NotReady",
];
const TYPES = ["Classic", "Consumer", "Share", "Streams"];

/** A misspelt filter would look like an empty cluster. */
function refuseUnknown(flag: string, words: readonly string[], known: readonly string[]): void {
  const lower = known.map((name) => name.toLowerCase());
  const unknown = words.find((word) => !lower.includes(word.toLowerCase()));
  if (unknown !== undefined) throw new UsageError(`--${flag} ${unknown}: give ${known.join(", ")}`);
}

async function matchingGroups({ clock, cluster, flags }: GroupWork): Promise<ListedGroup[]> {
  const words = (name: string) =>
    flags
      .text(name)
      ?.split(",")
      .map((word) => word.trim())
      .filter((word) => word !== "") ?? [];
  refuseUnknown("state", words("state"), STATES);
  refuseUnknown("type", words("type"), TYPES);
  const type = flags.switch("share") ? "share" : flags.text("group-type");
  const types = type === undefined ? words("type") : [type];
  const brokers = (await allBrokers(cluster)).map(({ id }) => id);
  const groups = await listGroups(cluster, clock, brokers, { states: words("state"), types });
  const protocol = flags.text("protocol");
  return groups.filter((group) => {
    if (flags.switch("consumer")) return isOfConsumers(group);
    if (protocol !== undefined) return group.protocolType === protocol;
    return true;
  });
}

function isOfConsumers({ protocolType, type }: ListedGroup): boolean {
  return type.toLowerCase() === "consumer" || protocolType === "consumer" || protocolType === "";
}

/** `--group` or `--all-groups`. Throws UsageError. */
async function wantedGroups(work: GroupWork): Promise<readonly string[]> {
  const named = work.flags.list("group");
  if (named.length > 0) return named;
  if (!work.flags.switch("all-groups")) throw new UsageError("give --group ID or --all-groups");
  const { clock, cluster } = work;
  const brokers = (await allBrokers(cluster)).map(({ id }) => id);
  const groups = await listGroups(cluster, clock, brokers, { states: [], types: [] });
  return groups.filter(isOfConsumers).map(({ groupId }) => groupId);
}

/** The broker would say that a queue's share group does not exist. */
async function groupsWithOffsets(work: GroupWork): Promise<readonly string[]> {
  const ofQueue = work.flags.list("group").find((groupId) => queueOf(groupId) !== null);
  if (ofQueue === undefined) return wantedGroups(work);
  const advice = "add a job to run it again, or delete the queue with db.deleteQueue";
  throw new UsageError(`${printable(ofQueue)} records which jobs of a queue are finished: ${advice}`);
}

/** The texts of Kafka's Java client. */
const DELETE_ERRORS: ReadonlyMap<ErrorCode, string> = new Map([
  [ErrorCode.GROUP_ID_NOT_FOUND, "The group id does not exist."],
  [ErrorCode.NON_EMPTY_GROUP, "The group is not empty."],
]);

async function deleteGroups(work: GroupWork): Promise<number> {
  const { clock, cluster, terminal } = work;
  const deleted: string[] = [];
  const failures = new Map<string, KafkaError>();
  for (const groupId of await wantedGroups(work)) {
    const client = await coordinatorOf(cluster, clock, GROUP_KEY, groupId);
    try {
      await retryWhilePassing(clock, async () => {
        const answer = await client.call(
          { request: deleteGroupsRequest, response: deleteGroupsResponse },
          { groupsNames: [groupId] },
        );
        const { errorCode, errorMessage } = answer.results[0]!;
        refuseError(errorCode, `group ${groupId}`, errorMessage);
      });
      deleted.push(groupId);
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error;
      failures.set(groupId, error);
      terminal.error(`millrace: ${error.message}\n`);
    }
  }
  const names = deleted.map((id) => `'${printable(id)}'`).join(", ");
  if (work.flags.script !== null && failures.size > 0) {
    terminal.out("\nError: Deletion of some consumer groups failed:\n");
    for (const [id, { code, errorCode }] of failures) {
      const reason = javaException({ code, message: DELETE_ERRORS.get(errorCode) ?? findErrorMessage(errorCode) });
      terminal.out(`* Group '${printable(id)}' could not be deleted due to: ${reason}\n`);
    }
    if (deleted.length > 0) terminal.out(`\nThese consumer groups were deleted successfully: ${names}\n`);
    return 0;
  }
  if (deleted.length > 0) terminal.out(`Deletion of requested consumer groups (${names}) was successful.\n`);
  return failures.size === 0 ? 0 : 1;
}
