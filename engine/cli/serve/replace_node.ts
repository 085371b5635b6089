/** `serve --replace`: a node with an empty directory replaces one whose disk is lost. */
import type { Uuid } from "../../core/base/uuid.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { refuseError } from "../../cluster/client/coordinators.ts";
import { sleep } from "../../io/async/wait.ts";
import { SystemClock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import type { Listener } from "../../core/config/listener.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../core/wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../core/wire/api/81_remove_raft_voter.ts";
import { hasFixedVoters, isFollowing } from "../../cluster/client/described_quorum.ts";
import type { FoundCluster, JoinTarget } from "../../node/join_target.ts";
import { allPartitions } from "../../tools/admin/replicas/reassignments.ts";

const POLL_MS = 250;
const CHANGE_MS_MAX = 5_000;
/** A healthy node catches up within this many attempts. */
const WARN_AT_ATTEMPT = 60;

/** Rejects with UsageError unless this node can now start empty without endangering the data on other nodes. */
export async function checkReplaceable(target: JoinTarget, found: FoundCluster, nodeId: number, isBroker = true) {
  const refuse = (why: string) => new UsageError(`--replace ${nodeId}: ${why}`);
  const broker = found.brokers.find(({ brokerId }) => brokerId === nodeId);
  const voter = found.voters.find(({ id }) => id === nodeId);
  // A rescue leaves no trace of a dedicated controller.
  if (broker === undefined && voter === undefined && !isBroker && !hasFixedVoters(found)) return;
  if (broker === undefined && voter === undefined) throw refuse("no such node: `millrace cluster` names all");
  if (broker === undefined ? isFollowing(found, voter!) : !broker.isFenced) {
    throw refuse("that node is in service: stop it, and wait until `millrace cluster` misses it");
  }
  // As a partition's last leader it would be re-elected, and the followers would truncate to its empty log.
  const runs = (id: number) => found.brokers.some(({ brokerId, isFenced }) => brokerId === id && !isFenced);
  const waiting = (await target.ask((client) => allPartitions({ any: client.call.bind(client) }))).find(
    ({ leader, replicas }) => leader < 0 && replicas.includes(nodeId) && replicas.some(runs),
  );
  if (waiting !== undefined) {
    const { partition, topic } = waiting;
    const election = `millrace elect-leaders --election-type unclean --topic ${topic} --partition ${partition}`;
    const advice = `start its other replicas, or run \`${election}\` first`;
    throw refuse(`${topic}-${partition} has no leader, and would begin empty: ${advice}`);
  }
  if (voter === undefined || !hasFixedVoters(found)) return;
  // An unresponsive voter may hold the only other copy of records that were on the lost disk.
  const silent = found.voters.find((each) => each !== voter && !isFollowing(found, each));
  if (silent !== undefined) throw refuse(`start controller ${silent.id} first, or metadata could be lost`);
}

interface Replacement {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly listeners: readonly Listener[];
}

/** Replaces the lost directory with the new one in the voter set, once the node has caught up (KIP-853). */
export async function replaceVoter(target: JoinTarget, replacement: Replacement, logger: Logger): Promise<void> {
  const clock = new SystemClock();
  for (let attempt = 0; ; attempt++) {
    await sleep(clock, POLL_MS);
    try {
      if (await stepToVote(target, replacement)) return;
    } catch (error) {
      if (![ConnectionLost, KafkaError, UsageError].some((kind) => error instanceof kind)) throw error;
      const reason = (error as Error).message;
      if (attempt === WARN_AT_ATTEMPT) logger.warn("this node is not a voter yet: retrying", { reason });
    }
  }
}

/** Returns true when no further voter change is needed. */
async function stepToVote(target: JoinTarget, { directoryId, listeners, nodeId }: Replacement): Promise<boolean> {
  const found = await target.describe();
  const voter = found.voters.find(({ id }) => id === nodeId);
  if (hasFixedVoters(found) || voter?.directoryId === directoryId) return true;
  const self = found.observers.find((each) => each.directoryId === directoryId);
  if (self === undefined || self.lastCaughtUpTimestamp < 0) return false;
  const named = { clusterId: found.clusterId, voterId: nodeId };
  const response = await target.ask((client) =>
    voter === undefined
      ? client.call(
          { request: addRaftVoterRequest, response: addRaftVoterResponse },
          { ...named, voterDirectoryId: directoryId, listeners, timeoutMs: CHANGE_MS_MAX },
        )
      : client.call(
          { request: removeRaftVoterRequest, response: removeRaftVoterResponse },
          { ...named, voterDirectoryId: voter.directoryId },
        ),
  );
  refuseError(response.errorCode, `controller ${nodeId}`, response.errorMessage);
  return false;
}
