import { misfitText } from "../../../cluster/balance/plan_space.ts";
import { SpaceCheck } from "../../../cluster/balance/space_check.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { warningLine } from "../../shell/error_line.ts";
import { missingPartitionsText } from "../topics/missing_partitions.ts";
import { findBrokers, withDirectories } from "./reassign_generate.ts";
import { clearThrottles } from "./reassign_verify.ts";
import type { Assignment } from "./reassignment_file.ts";
import { CURRENT_HEADING, ROLLBACK_NOTE, nameOf, readReassignment, reassignmentText } from "./reassignment_file.ts";
import type { Reassignment } from "./reassignments.ts";
import { currentReassignments, reassign, replicasOf } from "./reassignments.ts";
import { tolerantAdmin } from "./remote_balance_admin.ts";
import { brokersMovingDirectories, moveToDirectories, wantedDirectories } from "./replica_directories.ts";
import type { Move } from "./replication_throttles.ts";
import { throttleDirectories, throttleMoves } from "./replication_throttles.ts";

export const DIRECTORY_TIMEOUT_MS = 10_000;

export async function executeReassignment(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const wanted = readReassignment(flags.required("reassignment-json-file", "say which partitions go where"));
  const rate = flags.number("throttle");
  const directoryRate = flags.number("replica-alter-log-dirs-throttle");
  const timeoutMs = flags.number("timeout") ?? DIRECTORY_TIMEOUT_MS;
  const say = (text: string) => {
    if (!flags.switch("json")) terminal.out(text);
  };
  const underWay = await currentReassignments(cluster);
  if (underWay.length > 0 && !flags.switch("additional")) {
    throw new UsageError(
      "partitions are being moved already (`millrace reassign --list`): wait until they are done, or give " +
        "--additional to move more beside them, or to change their --throttle",
    );
  }
  const brokers = await allBrokers(cluster);
  const before = await replicasBefore(cluster, wanted);
  findBrokers(brokers, newHolders(before, wanted));
  if (!flags.switch("ignore-free-space")) await requireSpace(cluster, underWay, before, wanted);
  const rollback = reassignmentText(await withDirectories(cluster, before, brokers));
  say(`${CURRENT_HEADING}\n\n${rollback}\n\n${ROLLBACK_NOTE}\n`);
  if (flags.switch("json")) terminal.out(`${rollback}\n`);

  const directories = wantedDirectories(wanted);
  const isThrottled = rate !== undefined || directoryRate !== undefined;
  if (isThrottled) {
    say("Warning: run --verify until it reports completion: only that removes the throttle.\n");
  }
  if (rate !== undefined) {
    const inService = brokers.map(({ id }) => id);
    for (const id of await throttleMoves(cluster, movesOf(underWay, before, wanted), rate, inService)) {
      terminal.error(warningLine(`broker ${id} is not in service: the throttle is set on the others`));
    }
    say(`The inter-broker throttle limit was set to ${rate} B/s\n`);
  }
  if (directoryRate !== undefined) {
    await throttleDirectories(cluster, new Set(directories.map(({ broker }) => broker)), directoryRate);
    say(`The replica-alter-dir throttle limit was set to ${directoryRate} B/s\n`);
  }
  try {
    await reassign(cluster, wanted, !flags.switch("disallow-replication-factor-change"));
  } catch (error) {
    // With no reassignment running, the user would not think to run --verify to clear the throttles.
    if (isThrottled && (await currentReassignments(cluster)).length === 0) {
      const moving = await brokersMovingDirectories(
        cluster,
        brokers.map(({ id }) => id),
      );
      await clearThrottles(cluster, wanted, () => {}, moving);
    }
    throw error;
  }
  const plural = wanted.length === 1 ? "" : "s";
  say(`Successfully started partition reassignment${plural} for ${wanted.map(nameOf).join(",")}\n`);
  await moveToDirectories(cluster, directories, timeoutMs, say);
  return 0;
}

/** The controller starts all moves at once, so they must fit together. */
async function requireSpace(
  cluster: Cluster,
  underWay: readonly Reassignment[],
  before: readonly Omit<Assignment, "logDirs">[],
  wanted: readonly Assignment[],
): Promise<void> {
  const started = new Set(underWay.map(nameOf));
  const moves = movesOf(underWay, before, wanted)
    .filter(({ destinations }) => destinations.length > 0)
    .map(({ destinations, partition, sources, topic }) => ({
      topic,
      partition,
      from: sources,
      to: destinations,
      bytes: 0,
    }));
  const { due = [], running = [] } = Object.groupBy(moves, (move) => (started.has(nameOf(move)) ? "running" : "due"));
  const { misfit } = await new SpaceCheck(tolerantAdmin(cluster)).admit(running, due, due.length);
  if (misfit === null) return;
  throw new UsageError(`${misfitText(misfit)}: move fewer partitions at a time, or give --ignore-free-space`);
}

/** A broker that only keeps its replicas may be offline, as it often is when the throttle has to be raised. */
function newHolders(before: readonly Omit<Assignment, "logDirs">[], wanted: readonly Assignment[]): number[] {
  const held = new Map(before.map((each) => [nameOf(each), each.replicas]));
  const added = wanted.flatMap((each) => each.replicas.filter((id) => !held.get(nameOf(each))!.includes(id)));
  return [...new Set(added)];
}

async function replicasBefore(cluster: Cluster, wanted: readonly Assignment[]): Promise<Omit<Assignment, "logDirs">[]> {
  const current = await replicasOf(
    cluster,
    wanted.map(({ topic }) => topic),
  );
  const missing = await missingPartitionsText(cluster, wanted, current);
  if (missing !== null) throw new UsageError(missing);
  return wanted.map(({ partition, topic }) => ({ topic, partition, replicas: current.get(topic)![partition]! }));
}

/**
 * Includes reassignments in progress, because a topic has a single list of throttled replicas. The sources of a
 * partition that is already moving are its original replicas.
 */
export function movesOf(
  underWay: readonly Reassignment[],
  before: readonly Omit<Assignment, "logDirs">[],
  wanted: readonly Pick<Assignment, "topic" | "partition" | "replicas">[],
): Move[] {
  const moves = new Map<string, Move>();
  for (const each of underWay) {
    const sources = each.replicas.filter((id) => !each.addingReplicas.includes(id));
    moves.set(nameOf(each), { ...each, sources, destinations: each.addingReplicas });
  }
  for (const [index, { partition, replicas, topic }] of wanted.entries()) {
    const name = nameOf({ topic, partition });
    const sources = moves.get(name)?.sources ?? before[index]!.replicas;
    const destinations = replicas.filter((id) => !sources.includes(id));
    moves.set(name, { topic, partition, sources, destinations });
  }
  return [...moves.values()];
}
