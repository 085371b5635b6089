/** Planning and safety checks for `millrace cluster remove`. */
import { hasFixedVoters, isFollowing } from "../../../cluster/client/described_quorum.ts";
import type { DescribedQuorum } from "../../../cluster/client/described_quorum.ts";
import { keyOf } from "../../../cluster/balance/layout.ts";
import { planEvacuation } from "../../../cluster/balance/plan_balance.ts";
import type { PlacedPartition } from "../../../cluster/metadata/plans/replication_factor.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { LocatedBroker } from "../../../cluster/metadata/plans/failure_domains.ts";

export interface Removal {
  readonly ids: readonly number[];
  readonly allowsFewer: boolean;
  readonly allowsLoss: boolean;
}

export interface LedPartition extends PlacedPartition {
  /** -1 if there is no leader. */
  readonly leader: number;
}

/** Throws UsageError unless the controller quorum stays available without these nodes. */
export function checkVotes(quorum: DescribedQuorum, ids: readonly number[]): void {
  const staying = quorum.voters.filter(({ id }) => !ids.includes(id));
  if (staying.length === quorum.voters.length) return;
  if (staying.length === 0) {
    throw new UsageError("no controller would be left: add nodes until others are voters");
  }
  if (hasFixedVoters(quorum)) {
    const advice =
      "run `millrace quorum upgrade` while all of them run. " +
      "To bring one back without its disk, add --join HOST:PORT --replace ID to its command";
    throw new UsageError(`the controllers are fixed: ${advice}`);
  }
  const silent = staying.filter((voter) => !isFollowing(quorum, voter)).map(({ id }) => id);
  if (2 * silent.length < staying.length) return;
  throw new UsageError(`too few controllers would run: start ${silent.join(", ")} first, or remove it, too`);
}

/** Returns why removing these nodes endangers the znodes, which have their own quorum, or null if it is safe. */
export function znodeRisk(quorum: DescribedQuorum, ids: readonly number[]): string | null {
  const { observers, voters, znodeVoters = [] } = quorum;
  const leaving = znodeVoters.filter((id) => ids.includes(id));
  if (leaving.length === 0) return null;
  if (leaving.length === znodeVoters.length) {
    const advice = "run other nodes with --zookeeper-port until three of them vote";
    return `only node ${leaving.join(", ")} is sure to have the znodes: ${advice}`;
  }
  const running = [...voters, ...observers].filter((each) => isFollowing(quorum, each));
  const isDown = (id: number): boolean => running.every((each) => each.id !== id);
  const staying = znodeVoters.filter((id) => !ids.includes(id));
  if ([znodeVoters, staying].every((some) => 2 * some.filter(isDown).length < some.length)) return null;
  return `too few voters of the znodes would run: start ${znodeVoters.filter(isDown).join(", ")} first`;
}

/**
 * Plans replacements for the replicas on these nodes, preferring other racks and the least loaded brokers. `inService`
 * must list all brokers in service. Throws UsageError.
 */
export function planRemoval(
  partitions: readonly LedPartition[],
  inService: readonly (LocatedBroker & { readonly isCordoned?: boolean })[],
  { allowsFewer, allowsLoss, ids }: Removal,
  sizes: ReadonlyMap<string, number> = new Map(),
): Omit<PlacedPartition, "isr">[] {
  const staying = inService.filter(({ id }) => !ids.includes(id));
  if (staying.length === 0) throw new UsageError("no broker would be left in service");
  // To the planner, a drained broker that stays is like a fenced one: it keeps what it has, and gets nothing.
  const brokers = [
    ...staying.map(({ id, isCordoned = false, machine, rack }) => ({
      id,
      rack,
      machine,
      isFenced: isCordoned,
      isCordoned: false,
    })),
    ...ids.map((id) => ({ id, rack: null, isFenced: true, isCordoned: true })),
  ];
  const { moves } = planEvacuation({
    brokers,
    partitions: partitions.map((each) => ({ ...each, bytes: sizes.get(keyOf(each)) ?? 0 })),
  });
  const targets = new Map(moves.map((move) => [keyOf(move), move.to]));
  return partitions
    .filter(({ replicas }) => replicas.some((id) => ids.includes(id)))
    .map((before) => {
      const refuse = (why: string) => new UsageError(`partition ${keyOf(before)} ${why}`);
      const away = before.replicas.find((id) => !brokers.some((broker) => broker.id === id));
      if (away !== undefined) throw refuse(`is on node ${away}, which is down: start it, or remove it, too`);
      if (before.leader < 0 && !allowsLoss) {
        throw refuse("has records that only a stopped node has: start that, or add --lose-records");
      }
      const replicas = (targets.get(keyOf(before)) ?? before.replicas).filter((id) => !ids.includes(id));
      if (replicas.length === 0) {
        throw refuse(`has only drained brokers to go to: run \`millrace rebalance --undrain ${staying[0]!.id}\``);
      }
      if (replicas.length < before.replicas.length && !allowsFewer) {
        const advice = "let another node join first, or add --fewer-replicas";
        throw refuse(`has ${before.replicas.length} replicas, more than brokers would be left: ${advice}`);
      }
      return { topic: before.topic, partition: before.partition, replicas };
    });
}
