import { didYouMean } from "../../../core/base/spelling.ts";
import { ZERO_UUID } from "../../../core/base/uuid.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { SystemClock } from "../../../io/clock.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../../shell/command.ts";
import { CONNECTION_FLAGS, withCluster } from "../../shell/connection_flags.ts";
import { describeQuorum, describeQuorumAtController } from "../../../cluster/client/described_quorum.ts";
import { addController, upgradeQuorum, removeController } from "./quorum_changes.ts";
import { rescue } from "./quorum_rescue.ts";
import { tableText } from "../../shell/table.ts";
import { tabbedTable } from "../../shell/kafka_style.ts";

const UNKNOWN = -1;

/** `millrace quorum`: matches the flags and output of kafka-metadata-quorum. */
export const quorumCommand: Command = {
  name: "quorum",
  summary: "Describe the controller quorum; add and remove controllers.",
  positionals: "describe | upgrade | add-controller | remove-controller | rescue",
  flags: {
    ...CONNECTION_FLAGS,
    status: { kind: "switch", help: "show the leader, epoch, maximum lag, voters and observers" },
    replication: { kind: "switch", help: "show the replication state of each voter and observer" },
    "human-readable": { kind: "switch", help: 'with --replication: show times as "5 ms ago"' },
    json: { kind: "switch", help: "print JSON" },
    config: { kind: "text", value: "FILE", help: "add-controller, rescue: its server.properties" },
    dir: { kind: "text", value: "DIR", help: "rescue: the data directory, instead of --config" },
    force: { kind: "switch", help: "rescue: apply the change" },
    znodes: { kind: "switch", help: "rescue: the quorum of the znodes, not that of the metadata" },
    "controller-id": { kind: "number", short: "i", value: "ID", help: "remove-controller: node ID" },
    unregister: { kind: "switch", help: "remove-controller: also remove its registration; needs Kafka 4.4's features" },
    "controller-directory-id": {
      kind: "text",
      short: "d",
      value: "ID",
      help: "remove-controller: directory ID, if a lost disk left two voters with that node ID",
    },
  },
  notes: `
upgrade irreversibly switches to a dynamic quorum (kraft.version 1). Run add-controller on the new
controller's machine, once it is running and has caught up.
rescue is for a cluster that has permanently lost a majority of its controllers: it makes one surviving,
stopped controller the only voter. Without --force, it only explains the consequences.

Examples:
  millrace quorum describe --status
  millrace quorum describe --replication --human-readable
  millrace quorum add-controller --config server.properties --bootstrap-server broker-1:9092
  millrace quorum remove-controller --controller-id 3`,
  run(flags, positionals, terminal) {
    if (positionals.length === 1 && positionals[0] === "rescue") return rescue(flags, terminal);
    const change = positionals.length === 1 ? CHANGES[positionals[0]!] : undefined;
    if (change !== undefined) {
      if (flags.has("bootstrap-controller")) throw new UsageError("name a broker with --bootstrap-server for this");
      return withCluster(flags, async (cluster) => {
        await change(cluster, flags, terminal);
        return 0;
      });
    }
    if (positionals.length !== 1 || positionals[0] !== "describe") {
      const hint = didYouMean(positionals.join(" "), ["describe", "rescue", ...Object.keys(CHANGES)]);
      throw new UsageError(`write \`millrace quorum describe --status\`, or --replication${hint}`);
    }
    const isStatus = flags.switch("status");
    if (isStatus === flags.switch("replication")) {
      throw new UsageError("give exactly one of --status and --replication");
    }
    if (isStatus && flags.switch("human-readable")) {
      throw new UsageError("--human-readable goes with --replication only");
    }
    return withCluster(flags, async (cluster) => {
      const quorum = await (flags.has("bootstrap-controller") ? describeQuorumAtController : describeQuorum)(cluster);
      if (flags.switch("json")) terminal.out(`${JSON.stringify(quorum, null, 2)}\n`);
      else if (isStatus) printStatus(quorum, terminal);
      else printReplication(quorum, flags, terminal);
      return 0;
    });
  },
};

type Change = (cluster: Cluster, flags: Flags, terminal: Terminal) => Promise<void>;

const CHANGES: Readonly<Record<string, Change>> = {
  upgrade: (cluster, _, terminal) => upgradeQuorum(cluster, terminal),
  "add-controller": addController,
  "remove-controller": removeController,
};

type Quorum = Awaited<ReturnType<typeof describeQuorum>>;
type ReplicaView = Quorum["voters"][number];

function leaderOf({ leaderId, voters }: Quorum): ReplicaView {
  const leader = voters.find(({ id }) => id === leaderId);
  if (leader === undefined) throw new UsageError("the controllers have no leader now: try again");
  return leader;
}

function printStatus(quorum: Quorum, terminal: Terminal): void {
  const leader = leaderOf(quorum);
  const last = quorum.voters.reduce((one, other) => (other.logEndOffset < one.logEndOffset ? other : one));
  const rows = {
    ClusterId: quorum.clusterId,
    LeaderId: quorum.leaderId,
    LeaderEpoch: quorum.leaderEpoch,
    HighWatermark: quorum.highWatermark,
    MaxFollowerLag: leader.logEndOffset - last.logEndOffset,
    MaxFollowerLagTimeMs: lagMs(leader, last),
    CurrentVoters: listText(quorum.voters),
    CurrentObservers: listText(quorum.observers),
  };
  terminal.out(
    Object.entries(rows)
      .map(([name, value]) => `${`${name}:`.padEnd(24)}${value}\n`)
      .join(""),
  );
}

function lagMs(leader: ReplicaView, last: ReplicaView): number {
  if (leader.logEndOffset === last.logEndOffset) return 0;
  const times = [leader.lastCaughtUpTimestamp, last.lastCaughtUpTimestamp] as const;
  return times.includes(UNKNOWN) ? UNKNOWN : times[0] - times[1];
}

function listText(replicas: readonly ReplicaView[]): string {
  const texts = replicas.map(({ directoryId, endpoints, id }) => {
    const directory = directoryId === ZERO_UUID ? "" : `, "directoryId": "${directoryId}"`;
    const quoted = endpoints.map((endpoint) => `"${endpoint}"`).join(", ");
    return `{"id": ${id}${directory}${quoted === "" ? "" : `, "endpoints": [${quoted}]`}}`;
  });
  return `[${texts.join(", ")}]`;
}

function printReplication(quorum: Quorum, flags: Flags, terminal: Terminal): void {
  const isHumanReadable = flags.switch("human-readable");
  const leader = leaderOf(quorum);
  const now = new SystemClock().wallMs();
  const timeText = (time: number) => (isHumanReadable && time !== UNKNOWN ? `${now - time} ms ago` : String(time));
  const row = (replica: ReplicaView, status: string) => [
    String(replica.id),
    replica.directoryId,
    String(replica.logEndOffset),
    String(leader.logEndOffset - replica.logEndOffset),
    timeText(replica.lastFetchTimestamp),
    timeText(replica.lastCaughtUpTimestamp),
    status,
  ];
  terminal.out(
    (flags.script === null ? tableText : tabbedTable)(
      ["NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"],
      [
        row(leader, "Leader"),
        ...quorum.voters.filter((voter) => voter !== leader).map((voter) => row(voter, "Follower")),
        ...quorum.observers.map((observer) => row(observer, "Observer")),
      ],
    ),
  );
}
