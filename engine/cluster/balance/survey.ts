/** Reads a cluster's layout for the planner. */
import { eachSteps, finishNow, mapSteps } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { ENDLESS_TURN } from "../../io/async/turn.ts";
import type { Turn } from "../../io/async/turn.ts";
import type { BalanceAdmin, RunningReassignment, StoredReplicas } from "./balance_admin.ts";
import { keyOf } from "./layout.ts";
import type { Layout, Move } from "./layout.ts";

export interface Survey {
  /** Partitions that are being reassigned appear with their target replicas. */
  readonly layout: Layout;
  readonly running: readonly Move[];
}

/** Brokers see a reassignment finish after the controller. Their stale replica lists would be too long. */
const PROPAGATION_MS = 200;

export async function survey(
  admin: BalanceAdmin,
  sleep: (ms: number) => Promise<void>,
  turn: Turn = ENDLESS_TURN,
): Promise<Survey> {
  const earlier = await admin.reassignments();
  await sleep(PROPAGATION_MS);
  const current = await admin.partitions(null);
  const running = await admin.reassignments();
  const targets = new Map([...earlier, ...running].map((each) => [keyOf(each), targetOf(each)]));
  const registered = await admin.brokers();
  const stored = new Map<number, StoredReplicas>();
  for (const { id, isFenced } of registered) {
    if (!isFenced) stored.set(id, await admin.stored(id, null));
  }
  const sizes = await turn.finish(largestSizesSteps(stored.values()));
  // Apache Kafka before 4.0 does not list fenced brokers, but their replicas reveal them.
  const holders = new Set<number>();
  await turn.finish(eachSteps(current, ({ replicas }) => replicas.forEach((id) => holders.add(id))));
  const unlisted = holders.difference(new Set(registered.map(({ id }) => id)));
  const brokers = [
    ...registered.map((each) => ({ ...each, isCordoned: each.isCordoned || stored.get(each.id)?.isCordoned === true })),
    ...Array.from(unlisted, (id) => ({ id, rack: null, isFenced: true, isCordoned: false })),
  ];
  const sizing = mapSteps(current, ({ partition, replicas, topic }) => {
    const key = keyOf({ topic, partition });
    return { topic, partition, replicas: targets.get(key) ?? replicas, bytes: sizes.get(key) ?? 0 };
  });
  return {
    layout: { brokers, partitions: await turn.finish(sizing) },
    running: running.map((each) => runningMove(each, sizes)),
  };
}

export function runningMove(running: RunningReassignment, sizes: ReadonlyMap<string, number>): Move {
  const { addingReplicas, partition, replicas, topic } = running;
  const from = replicas.filter((id) => !addingReplicas.includes(id));
  return { topic, partition, from, to: targetOf(running), bytes: sizes.get(keyOf(running)) ?? 0 };
}

/** A partition's size is that of its largest replica, because the others may still be catching up. */
export function largestSizes(brokers: Iterable<StoredReplicas>): Map<string, number> {
  return finishNow(largestSizesSteps(brokers));
}

function* largestSizesSteps(brokers: Iterable<StoredReplicas>): Stepwise<Map<string, number>> {
  const largest = new Map<string, number>();
  for (const { sizes } of brokers) {
    yield* eachSteps(sizes, ([key, bytes]) => largest.set(key, Math.max(bytes, largest.get(key) ?? 0)));
  }
  return largest;
}

function targetOf({ removingReplicas, replicas }: RunningReassignment): number[] {
  return replicas.filter((id) => !removingReplicas.includes(id));
}
