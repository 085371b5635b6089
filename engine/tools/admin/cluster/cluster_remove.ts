/** `millrace cluster remove`: reassigns the nodes' replicas, removes them as voters, then unregisters them. */
import { keyOf } from "../../../cluster/balance/layout.ts";
import type { BalanceBroker, Move } from "../../../cluster/balance/layout.ts";
import { Mover, SILENCE_MS_MAX } from "../../../cluster/balance/mover.ts";
import type { MoverOptions } from "../../../cluster/balance/mover.ts";
import { misfitText } from "../../../cluster/balance/plan_space.ts";
import type { Misfit } from "../../../cluster/balance/plan_space.ts";
import { SpaceCheck } from "../../../cluster/balance/space_check.ts";
import { largestSizes, runningMove } from "../../../cluster/balance/survey.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { describeQuorum, isTransient } from "../../../cluster/client/described_quorum.ts";
import { isSameData } from "../../../core/base/same_data.ts";
import { ignore } from "../../../io/async/wait.ts";
import { SystemClock, pause } from "../../../io/clock.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { unregisterBrokerRequest, unregisterBrokerResponse } from "../../../core/wire/api/64_unregister_broker.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { withCluster } from "../../shell/connection_flags.ts";
import { Progress } from "../../shell/progress.ts";
import { allPartitions, currentReassignments, electLeaders, reassign } from "../replicas/reassignments.ts";
import { tolerantAdmin } from "../replicas/remote_balance_admin.ts";
import { parseNodeIds, selectNodes } from "./node_ids.ts";
import { storedOrNothing } from "./stored_replicas.ts";
import { checkVotes, planRemoval, znodeRisk } from "./removal_plan.ts";
import type { LedPartition, Removal } from "./removal_plan.ts";

const POLL_MS = 200;
const CHANGE_MS_MAX = 60_000;
/** A controller accepts at most 10,000 records in one operation. */
const MOVES_AT_ONCE = 1_000;

export function removeNodes(flags: Flags, texts: readonly string[], terminal: Terminal): Promise<number> {
  const advice = "name the nodes by their ids, as in `millrace cluster remove 3`";
  if (texts.length === 0) throw new UsageError(advice);
  const selection = parseNodeIds(texts, advice);
  const allowsFewer = flags.switch("fewer-replicas");
  const allowsLoss = flags.switch("lose-records");
  return withCluster(flags, async (cluster) => {
    const quorum = await withRetries(() => describeQuorum(cluster));
    const known = new Set([
      ...[...(await allBrokers(cluster, true)), ...quorum.voters].map(({ id }) => id),
      ...(await allPartitions(cluster)).flatMap(({ replicas }) => replicas),
    ]);
    const ids = selectNodes(selection, [...known]);
    const removal = { ids, allowsFewer, allowsLoss };
    checkVotes(quorum, ids);
    const risk = allowsLoss ? null : znodeRisk(quorum, ids);
    if (risk !== null) throw new UsageError(`${risk}, or add --lose-records`);
    let moved = await moveReplicas(cluster, removal, terminal);
    await withRetries(() => removeVoters(cluster, ids));
    moved += await moveReplicas(cluster, removal, terminal); // topics may have been created meanwhile
    await unregisterAll(cluster, ids);
    terminal.out(
      flags.switch("json")
        ? `${JSON.stringify({ removed: ids, movedPartitions: moved })}\n`
        : ids.length === 0
          ? "no node matches: nothing was removed\n"
          : `removed node ${ids.join(", ")}; partitions that were moved: ${moved}\n`,
    );
    return 0;
  });
}

/** Resolves to the number of moved partitions once the nodes hold no replicas. */
export async function moveReplicas(cluster: Cluster, removal: Removal, terminal: Terminal): Promise<number> {
  const progress = new Progress("moving partitions", terminal, new SystemClock());
  try {
    let most = removal.allowsLoss ? 0 : await moveInBatches(cluster, removal, progress);
    const space = new SpaceCheck(tolerantAdmin(cluster));
    for (let fittedMs = performance.now(); ;) {
      const { left, misfit } = await withRetries(() => startReassignments(cluster, removal, space));
      if (misfit === null) fittedMs = performance.now();
      else if (performance.now() - fittedMs > SILENCE_MS_MAX) throw new UsageError(misfitText(misfit));
      if (left === 0) return most;
      most = Math.max(most, left);
      progress.update(most - left, most, "partitions");
      await pause(POLL_MS);
    }
  } finally {
    progress.end();
  }
}

/**
 * Makes the one-for-one moves, unthrottled, unless reassignments are running already. Those, moves that lower a
 * replication factor and unclean elections are left to `startReassignments`. Returns the number of planned moves.
 */
async function moveInBatches(cluster: Cluster, removal: Removal, bar: Progress): Promise<number> {
  const planned = await withRetries(async (): Promise<Move[]> => {
    if ((await currentReassignments(cluster)).length > 0) return [];
    await pause(POLL_MS); // brokers see a move finish after the controller
    const partitions = await allPartitions(cluster);
    if (!partitions.some(({ replicas }) => replicas.some((id) => removal.ids.includes(id)))) return [];
    const { brokers, sizes } = await brokersAndSizes(cluster);
    return movesOf(partitions, brokers, removal, sizes);
  });
  const moves = planned.filter(({ from, to }) => from.length === to.length);
  if (moves.length === 0) return planned.length;
  const options: MoverOptions = {
    admin: tolerantAdmin(cluster),
    clock: new SystemClock(),
    sleep: pause,
    rebalancer: "command",
    rate: Infinity,
    movesAtOnce: MOVES_AT_ONCE,
    silenceMsMax: SILENCE_MS_MAX,
    progress: ({ copiedBytes, totalBytes }) => bar.update(copiedBytes, totalBytes, "bytes"),
    warn: ignore,
  };
  await new Mover(options, moves, []).moveReplicas();
  return planned.length;
}

interface Remainder {
  /** How many partitions still have replicas on the nodes. */
  readonly left: number;
  /** Set if no move runs, for lack of space. */
  readonly misfit: Misfit | null;
}

/** Starts those of the missing reassignments that fit. */
async function startReassignments(cluster: Cluster, removal: Removal, space: SpaceCheck): Promise<Remainder> {
  const isThere = ({ replicas }: LedPartition) => replicas.some((id) => removal.ids.includes(id));
  const before = await allPartitions(cluster);
  const left = before.filter(isThere);
  if (left.length === 0) return { left: 0, misfit: null };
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
  const moves: Omit<LedPartition, "isr" | "leader">[] = [...stuck];
  let misfit: Misfit | null = null;
  if (wanted.some(isThere)) {
    const { brokers, sizes } = await brokersAndSizes(cluster);
    const running = [...moving.values()].map((each) => runningMove(each, sizes));
    const plan = await space.admit(running, movesOf(wanted, brokers, removal, sizes), Infinity);
    for (const move of plan.fitting) moves.push({ ...move, replicas: move.to });
    if (running.length + moves.length === 0) ({ misfit } = plan);
  }
  for (let at = 0; at < moves.length; at += MOVES_AT_ONCE) {
    await reassign(cluster, moves.slice(at, at + MOVES_AT_ONCE), true);
  }
  const leaderless = left.filter(({ leader }) => leader < 0);
  if (leaderless.length > 0 && !removal.allowsLoss) {
    throw new UsageError(`partition ${keyOf(leaderless[0]!)} has lost its leader: see \`millrace cluster\``);
  }
  if (leaderless.length > 0) await electLeaders(cluster, "unclean", leaderless.slice(0, MOVES_AT_ONCE));
  return { left: left.length, misfit };
}

function movesOf(
  partitions: readonly LedPartition[],
  brokers: readonly BalanceBroker[],
  removal: Removal,
  sizes: ReadonlyMap<string, number>,
): Move[] {
  const before = new Map(partitions.map((each) => [keyOf(each), each.replicas]));
  return planRemoval(partitions, brokers, removal, sizes).map(({ replicas: to, ...name }) => ({
    ...name,
    from: before.get(keyOf(name))!,
    to,
    bytes: sizes.get(keyOf(name)) ?? 0,
  }));
}

/** Returns the partition sizes, and the brokers in service. One that does not respond leaves the plan less exact. */
async function brokersAndSizes(cluster: Cluster): Promise<{ brokers: BalanceBroker[]; sizes: Map<string, number> }> {
  const listed = await allBrokers(cluster);
  const stored = await Promise.all(listed.map(({ id }) => storedOrNothing(cluster, id, null)));
  return {
    brokers: listed.map((each, at) => ({ ...each, isCordoned: stored[at]!.isCordoned })),
    sizes: largestSizes(stored),
  };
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

export async function unregisterAll(cluster: Cluster, ids: readonly number[]): Promise<void> {
  for (const id of ids) await withRetries(() => unregister(cluster, id));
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
