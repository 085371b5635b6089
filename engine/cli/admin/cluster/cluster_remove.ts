/** `millrace cluster remove`: reassigns the nodes' replicas, removes them as voters, then unregisters them. */
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { describeQuorum, isTransient } from "../../../cluster/client/described_quorum.ts";
import { isSameData } from "../../../core/base/same_data.ts";
import { SystemClock, pause } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { electLeadersRequest, electLeadersResponse } from "../../../core/wire/api/43_elect_leaders.ts";
import { unregisterBrokerRequest, unregisterBrokerResponse } from "../../../core/wire/api/64_unregister_broker.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import { allBrokers } from "./brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { withCluster } from "../../shell/connection_flags.ts";
import { Progress } from "../../shell/progress.ts";
import type { PartitionName } from "../replicas/reassignment_file.ts";
import { allPartitions, currentReassignments, reassign } from "../replicas/reassignments.ts";
import { checkVotes, planRemoval, znodeRisk } from "./removal_plan.ts";
import type { LedPartition, Removal } from "./removal_plan.ts";

const POLL_MS = 200;
const CHANGE_MS_MAX = 60_000;
/** A controller accepts at most 10,000 records in one operation. */
const MOVES_AT_ONCE = 1_000;
const UNCLEAN = 1;

export function removeNodes(flags: Flags, texts: readonly string[], terminal: Terminal): Promise<number> {
  if (texts.length === 0 || !texts.every((text) => /^\d+$/.test(text))) {
    throw new UsageError("name the nodes by their ids, as in `millrace cluster remove 3`");
  }
  const ids = [...new Set(texts.map(Number))];
  const [allowsFewer, allowsLoss] = [flags.switch("fewer-replicas"), flags.switch("lose-records")];
  const removal = { ids, allowsFewer, allowsLoss };
  return withCluster(flags, async (cluster) => {
    const quorum = await withRetries(() => describeQuorum(cluster));
    const known = new Set([
      ...[...(await allBrokers(cluster, true)), ...quorum.voters].map(({ id }) => id),
      ...(await allPartitions(cluster)).flatMap(({ replicas }) => replicas),
    ]);
    const unknown = ids.find((id) => !known.has(id));
    if (unknown !== undefined) throw new UsageError(`there is no node ${unknown}: see \`millrace cluster\``);
    checkVotes(quorum, ids);
    const risk = allowsLoss ? null : znodeRisk(quorum, ids);
    if (risk !== null) throw new UsageError(`${risk}, or add --lose-records`);
    let moved = await moveReplicas(cluster, removal, terminal);
    await withRetries(() => removeVoters(cluster, ids));
    moved += await moveReplicas(cluster, removal, terminal); // topics may have been created meanwhile
    for (const id of ids) await withRetries(() => unregister(cluster, id));
    terminal.out(
      flags.switch("json")
        ? `${JSON.stringify({ removed: ids, movedPartitions: moved })}\n`
        : `removed node ${ids.join(", ")}; partitions that were moved: ${moved}\n`,
    );
    return 0;
  });
}

/** Resolves to the number of moved partitions once the nodes hold no replicas. */
async function moveReplicas(cluster: Cluster, removal: Removal, terminal: Terminal): Promise<number> {
  const progress = new Progress("moving partitions", terminal, new SystemClock());
  let most = 0;
  try {
    for (;;) {
      const left = await withRetries(() => startReassignments(cluster, removal));
      if (left === 0) return most;
      most = Math.max(most, left);
      progress.update(most - left, most, "partitions");
      await pause(POLL_MS);
    }
  } finally {
    progress.end();
  }
}

/** Starts the missing reassignments, and returns how many partitions still have replicas on the nodes. */
async function startReassignments(cluster: Cluster, removal: Removal): Promise<number> {
  const isThere = ({ replicas }: LedPartition) => replicas.some((id) => removal.ids.includes(id));
  const before = await allPartitions(cluster);
  const left = before.filter(isThere);
  if (left.length === 0) return 0;
  const moving = new Map((await currentReassignments(cluster)).map((each) => [keyOf(each), each]));
  // Brokers see a move finish after the controller. Their stale replica lists would inflate the replication factor.
  await pause(POLL_MS);
  const now = new Map((await allPartitions(cluster)).map((each) => [keyOf(each), each.replicas]));
  const wanted = before
    .filter((each) => isSameData(now.get(keyOf(each)), each.replicas))
    .map((each) => {
      const { removingReplicas, replicas } = moving.get(keyOf(each)) ?? { ...each, removingReplicas: [-1] };
      return { ...each, replicas: replicas.filter((id) => !removingReplicas.includes(id)) };
    });
  // An unclean election does not complete a reassignment, but resubmitting the reassignment does.
  const stuck = wanted.filter(
    (each) =>
      removal.allowsLoss &&
      moving.has(keyOf(each)) &&
      !isThere(each) &&
      each.replicas.every((id) => each.isr.includes(id)),
  );
  const moves = [...planRemoval(wanted, await allBrokers(cluster), removal), ...stuck];
  for (let at = 0; at < moves.length; at += MOVES_AT_ONCE) {
    await reassign(cluster, moves.slice(at, at + MOVES_AT_ONCE), true);
  }
  const leaderless = left.filter(({ leader }) => leader < 0);
  if (leaderless.length > 0 && !removal.allowsLoss) {
    throw new UsageError(`partition ${keyOf(leaderless[0]!)} has lost its leader: see \`millrace cluster\``);
  }
  if (leaderless.length > 0) await electUnclean(cluster, leaderless.slice(0, MOVES_AT_ONCE));
  return left.length;
}

function keyOf({ partition, topic }: PartitionName): string {
  return `${topic}-${partition}`;
}

async function electUnclean(cluster: Cluster, partitions: readonly PartitionName[]): Promise<void> {
  const topicPartitions = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, some]) => ({ topic, partitions: some.map(({ partition }) => partition) }),
  );
  const { errorCode } = await cluster.any(
    { request: electLeadersRequest, response: electLeadersResponse },
    { electionType: UNCLEAN, topicPartitions, timeoutMs: CHANGE_MS_MAX },
  );
  refuseError(errorCode, "the election");
}

/** Removes unresponsive voters first, so that a majority of the remaining voters is running after each step. */
async function removeVoters(cluster: Cluster, ids: readonly number[]): Promise<void> {
  for (;;) {
    const quorum = await describeQuorum(cluster);
    const leaving = quorum.voters.filter(({ id }) => ids.includes(id));
    const [voter] = leaving.sort((one, other) => one.lastFetchTimestamp - other.lastFetchTimestamp);
    if (voter === undefined) return;
    checkVotes(quorum, ids);
    const { errorCode, errorMessage } = await cluster.any(
      { request: removeRaftVoterRequest, response: removeRaftVoterResponse },
      { clusterId: quorum.clusterId, voterId: voter.id, voterDirectoryId: voter.directoryId },
    );
    // When the leader removes itself, the request is forwarded to the next leader, which no longer has that voter.
    if (errorCode !== ErrorCode.VOTER_NOT_FOUND) refuseError(errorCode, `node ${voter.id}`, errorMessage);
    await pause(POLL_MS);
  }
}

async function unregister(cluster: Cluster, brokerId: number): Promise<void> {
  const call = { request: unregisterBrokerRequest, response: unregisterBrokerResponse };
  const { errorCode, errorMessage } = await cluster.any(call, { brokerId });
  if (errorCode === ErrorCode.BROKER_ID_NOT_REGISTERED) return;
  refuseError(errorCode, `node ${brokerId}`, errorMessage);
}

async function withRetries<Result>(work: () => Promise<Result>): Promise<Result> {
  const untilMs = performance.now() + CHANGE_MS_MAX;
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!isTransient(error) || performance.now() > untilMs) throw error;
      await pause(POLL_MS);
    }
  }
}
