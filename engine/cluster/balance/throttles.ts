/**
 * The throttles of a rebalance. Only the receiving side is throttled: a leader's quota also counts what it sends to
 * in-sync followers, so a busy partition would leave nothing for the new replica.
 *
 * Each throttle is written together with a mark, so that a later run can tell it from an operator's. Beside a broker's
 * rate, the mark is another config. In a topic's list of PARTITION:BROKER entries, it is an entry with an offset added
 * to the partition number. Apache Kafka stores both and ignores them.
 */
import { THROTTLE_CONFIG, THROTTLE_MARK_CONFIG } from "../../core/config/rebalance_config.ts";
import type { BalanceAdmin } from "./balance_admin.ts";
import { addedBy } from "./layout.ts";
import type { Move } from "./layout.ts";

export type Rebalancer = "command" | "controller";

const REPLICAS = "follower.replication.throttled.replicas";
const MARK_SPAN = 100_000_000;
/** `added` marks an entry that the rebalancer wrote, and `found` an operator's entry for a replica that it moves. */
const MARKS = {
  command: { added: 10 * MARK_SPAN, found: 11 * MARK_SPAN },
  controller: { added: 12 * MARK_SPAN, found: 13 * MARK_SPAN },
} as const;

function entriesOf(list: string): string[] {
  return list
    .split(",")
    .map((entry) => entry.trim())
    .filter((entry) => entry !== "");
}

/** Returns the list without any rebalancer's entries and marks. */
function operatorsEntries(list: string): string[] {
  const entries = new Set(entriesOf(list));
  for (const entry of entriesOf(list)) {
    const [number, broker] = entry.split(":").map(Number) as [number, number];
    const partition = number % MARK_SPAN;
    const marks = Object.values(MARKS);
    if (marks.some(({ added }) => added === number - partition)) entries.delete(`${partition}:${broker}`);
    else if (!marks.some(({ found }) => found === number - partition)) continue;
    entries.delete(entry);
  }
  return [...entries];
}

/** Returns a topic's list with the operator's entries and those for `moves`. "*" admits no other entry. */
export function throttledList(list: string, moves: readonly Move[], rebalancer: Rebalancer): string {
  const kept = operatorsEntries(list);
  if (kept.includes("*")) return list;
  const { added, found } = MARKS[rebalancer];
  const own = moves.flatMap((move) =>
    addedBy(move).flatMap((id) => {
      const entry = (offset: number): string => `${offset + move.partition}:${id}`;
      return kept.includes(entry(0)) ? [entry(found)] : [entry(0), entry(added)];
    }),
  );
  return [...kept, ...own].join(",");
}

/** Returns the running reassignments that this rebalancer did not start. */
export async function foreignMoves(
  admin: BalanceAdmin,
  running: readonly Move[],
  rebalancer: Rebalancer,
): Promise<Move[]> {
  const lists = await admin.topicConfig(REPLICAS, [...new Set(running.map(({ topic }) => topic))]);
  const entries = new Map(Array.from(lists, ([topic, list]) => [topic, new Set(entriesOf(list))]));
  const isMarked = ({ partition, topic }: Move, id: number): boolean =>
    Object.values(MARKS[rebalancer]).some((offset) => entries.get(topic)?.has(`${offset + partition}:${id}`));
  return running.filter((move) => addedBy(move).length === 0 || !addedBy(move).every((id) => isMarked(move, id)));
}

/** Makes `moves` the only marked entries of these topics. */
export async function throttleReplicas(
  admin: BalanceAdmin,
  topics: ReadonlySet<string>,
  moves: readonly Move[],
  rebalancer: Rebalancer,
): Promise<void> {
  const byTopic = Map.groupBy(moves, ({ topic }) => topic);
  const lists = await admin.topicConfig(REPLICAS, [...topics]);
  const wanted = Array.from(
    lists,
    ([topic, list]) => [topic, throttledList(list, byTopic.get(topic) ?? [], rebalancer)] as const,
  );
  await admin.setTopicConfig(REPLICAS, new Map(wanted));
}

/** Returns false, and changes nothing, if an operator has set this broker's rate. */
export async function throttleBroker(admin: BalanceAdmin, id: number, rate: number): Promise<boolean> {
  const names = await admin.brokerConfigNames(id);
  if (names.has(THROTTLE_CONFIG) && !names.has(THROTTLE_MARK_CONFIG)) return false;
  await admin.setBrokerConfigs(id, { [THROTTLE_CONFIG]: String(rate), [THROTTLE_MARK_CONFIG]: "true" });
  return true;
}

/** Removes all marked throttles, including those that an interrupted run has left. */
export async function clearThrottles(admin: BalanceAdmin): Promise<void> {
  const topics = (await admin.partitions(null)).filter(({ partition }) => partition === 0).map(({ topic }) => topic);
  const cleared = new Map<string, string>();
  for (const [topic, list] of await admin.topicConfig(REPLICAS, topics)) {
    if (list === "") continue;
    const kept = operatorsEntries(list);
    if (kept.length < new Set(entriesOf(list)).size) cleared.set(topic, kept.join(","));
  }
  await admin.setTopicConfig(REPLICAS, cleared);
  for (const { id, isFenced } of await admin.brokers()) {
    if (isFenced || !(await admin.brokerConfigNames(id)).has(THROTTLE_MARK_CONFIG)) continue;
    await admin.setBrokerConfigs(id, { [THROTTLE_CONFIG]: null, [THROTTLE_MARK_CONFIG]: null });
  }
}
