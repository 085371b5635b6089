/**
 * Explores every state that three voters with short logs can reach, using the real Raft decisions and a minimal model
 * of disk and network. Any response may be lost; a vote, and each follower's last fetch, may be delayed. Pre-votes are
 * always granted, which allows more elections than are really possible. States that differ only in node ids count as
 * one. Usage: bun test/unit/cluster/quorum/search.ts EPOCHS RECORDS CRASHES
 */
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { EpochHistory } from "../../../../engine/storage/log/epoch_history.ts";
import type { EpochEntry } from "../../../../engine/storage/log/epoch_history.ts";
import type { LeaderEpoch, Offset } from "../../../../engine/core/model/offsets.ts";
import { decideVote, restored, step } from "../../../../engine/cluster/raft/election/election.ts";
import type { Ballot, Election, ElectionEvent } from "../../../../engine/cluster/raft/election/election.ts";
import {
  commitPoint,
  truncationOffset,
  isUpToDate,
  placeOfFollower,
} from "../../../../engine/cluster/raft/log/log_agreement.ts";

export interface Limits {
  readonly epochs: number;
  /** Excludes the record that each leader appends at the start of its epoch. */
  readonly records: number;
  readonly crashes: number;
}

/** The decisions that a test may replace with faulty ones. */
export interface Rules {
  readonly commitPoint: typeof commitPoint;
  /** Returns the ballot that is on disk after a node's election state changes. */
  readonly stored: (before: Ballot, now: Ballot) => Ballot;
}

export const RULES: Rules = { commitPoint, stored: (_, now) => now };

interface Fetch {
  readonly epoch: number;
  readonly count: number;
  readonly lastEpoch: number;
}

interface Node {
  readonly election: Election;
  readonly stored: Ballot;
  /** The epoch of each record. One epoch has one leader, so epoch and offset name a record. */
  readonly log: readonly number[];
  /** The number of fsynced records. Only a leader's appends lag: followers fsync before they do anything else. */
  readonly syncedCount: number;
  /** The node's last fetch request, which may reach a leader late. */
  readonly fetch: Fetch | null;
  /** For a candidate: the nodes whose granted votes are still in flight. */
  readonly promised: readonly number[];
  /** For a leader: the log end offset of each follower. */
  readonly ends: readonly number[];
  readonly epochStart: number;
}

interface World {
  readonly nodes: readonly Node[];
  /** The leader of each epoch. */
  readonly leaders: readonly number[];
  readonly committed: readonly number[];
  /** The lowest epoch that committed each record. A delayed vote may still elect a leader for an earlier epoch. */
  readonly committedIn: readonly number[];
  readonly records: number;
  readonly crashes: number;
}

export interface Found {
  readonly states: number;
  /** The moves that lead to the first invariant violation, or null if there is none. */
  readonly violation: readonly string[] | null;
}

const IDS = [0, 1, 2] as const;
const keyOf = (id: number) => ({ id, directoryId: `d${id}` as Uuid });
const electorateOf = (id: number) => ({ self: keyOf(id), voters: IDS.map(keyOf), mayStand: true });
const BEGIN: Ballot = { epoch: 0, leaderId: -1, voted: null };

class Violation extends Error {}

/** `way` names the moves to apply before the search starts. */
export function search(limits: Limits, rules = RULES, way: readonly string[] = []): Found {
  const node: Node = {
    election: restored(BEGIN, electorateOf(0)),
    stored: BEGIN,
    log: [],
    syncedCount: 0,
    fetch: null,
    promised: [],
    ends: [0, 0, 0],
    epochStart: 0,
  };
  let first: World = { nodes: [node, node, node], leaders: [], committed: [], committedIn: [], records: 0, crashes: 0 };
  for (const what of way) first = [...movesOf(first, limits, rules)].find(([name]) => name === what)![1]();
  const seen = new Set([textOf(first)]);
  const queue: { readonly world: World; readonly from: number; readonly what: string }[] = [
    { world: first, from: -1, what: "" },
  ];
  const wayTo = (at: number): string[] => (at <= 0 ? [] : [...wayTo(queue[at]!.from), queue[at]!.what]);
  for (let at = 0; at < queue.length; at++) {
    for (const [what, next] of movesOf(queue[at]!.world, limits, rules)) {
      let world: World;
      try {
        world = next();
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        return { states: seen.size, violation: [...wayTo(at), what, error.message] };
      }
      const text = textOf(world);
      if (seen.has(text)) continue;
      seen.add(text);
      queue.push({ world, from: at, what });
    }
  }
  return { states: seen.size, violation: null };
}

type Move = readonly [what: string, next: () => World];

function* movesOf(world: World, limits: Limits, rules: Rules): Generator<Move> {
  for (const id of IDS) {
    const node = world.nodes[id]!;
    const { epoch, role } = node.election;
    if (role !== "leader" && epoch < limits.epochs) yield [`${id} stands`, () => stand(world, id, rules)];
    if (role === "leader" && world.records < limits.records) {
      yield [
        `${id} writes`,
        () => changed({ ...world, records: world.records + 1 }, id, { log: [...node.log, epoch] }),
      ];
    }
    if (role === "leader") yield [`${id} resigns`, () => take(world, id, { kind: "timeout" }, rules)];
    if (node.syncedCount < node.log.length) yield [`${id} syncs`, () => synced(world, id, rules)];
    if (world.crashes < limits.crashes) yield [`${id} loses power`, () => crash(world, id)];
    for (const other of IDS) {
      if (other === id) continue;
      const peer = world.nodes[other]!;
      if (role === "candidate") {
        yield [`${id} asks ${other}`, () => answered(ask(world, id, other, rules), id, other, rules)];
        yield [`${id} asks ${other}, and waits`, () => ask(world, id, other, rules)];
        if (node.promised.includes(other))
          yield [`the vote of ${other} reaches ${id}`, () => answered(world, id, other, rules)];
      }
      if (role !== "leader") continue;
      if (peer.election.epoch < epoch || peer.election.leaderId < 0) {
        yield [`${id} tells ${other}`, () => take(world, other, { kind: "heard", epoch, leaderId: id }, rules)];
      }
      if (peer.election.epoch === epoch && peer.election.role === "follower") {
        yield [`${other} fetches from ${id}`, () => fetched(sent(world, other), id, other, rules, true)];
        yield [`${other} fetches from ${id} in vain`, () => fetched(sent(world, other), id, other, rules, false)];
      }
      if (peer.fetch?.epoch === epoch)
        yield [`an old fetch of ${other} reaches ${id}`, () => fetched(world, id, other, rules, false)];
    }
  }
}

function changed(world: World, id: number, change: Partial<Node>): World {
  return { ...world, nodes: world.nodes.map((node, at) => (at === id ? { ...node, ...change } : node)) };
}

function decided(world: World, id: number, election: Election, rules: Rules): World {
  const before = world.nodes[id]!;
  const { epoch, leaderId, voted } = election;
  const promised = epoch === before.election.epoch ? before.promised : [];
  const next = changed(world, id, {
    election,
    promised,
    stored: rules.stored(before.stored, { epoch, leaderId, voted }),
  });
  if (election.role !== "leader" || before.election.role === "leader") return next;
  if (world.leaders[epoch] !== undefined)
    throw new Violation(`${world.leaders[epoch]} and ${id} lead in epoch ${epoch}`);
  const isWhole = world.committed.every(
    (each, offset) => before.log[offset] === each || world.committedIn[offset]! > epoch,
  );
  if (!isWhole) throw new Violation(`${id} leads with ${before.log.join()}; ${world.committed.join()} is committed`);
  const leaders = world.leaders.slice();
  leaders[epoch] = id;
  const log = [...before.log, epoch];
  return changed({ ...next, leaders }, id, { log, ends: [0, 0, 0], epochStart: before.log.length });
}

function take(world: World, id: number, event: ElectionEvent, rules: Rules): World {
  const { election } = world.nodes[id]!;
  const next = step(election, event, electorateOf(id));
  return next === election ? world : decided(world, id, next, rules);
}

function stand(world: World, id: number, rules: Rules): World {
  const asked = take(world, id, { kind: "timeout" }, rules);
  return take(asked, id, { kind: "vote", from: (id + 1) % 3, isGranted: true, isPreVote: true }, rules);
}

function ask(world: World, id: number, other: number, rules: Rules): World {
  const {
    election: { epoch },
    log,
    promised,
  } = world.nodes[id]!;
  const heard = take(world, other, { kind: "heard", epoch, leaderId: -1 }, rules);
  const peer = heard.nodes[other]!;
  if (peer.election.epoch > epoch) return heard;
  const isBetter = isUpToDate(placeOf(log), placeOf(peer.log));
  const { isGranted, next } = decideVote(peer.election, {
    candidate: keyOf(id),
    isPreVote: false,
    isUpToDate: isBetter,
  });
  const voted = next === peer.election ? heard : decided(heard, other, next, rules);
  return isGranted ? changed(voted, id, { promised: [...promised, other] }) : voted;
}

/** A rejected vote gives the candidate only the epoch and the leader, so it waits for its election timeout. */
function answered(world: World, id: number, other: number, rules: Rules): World {
  const { epoch, leaderId } = world.nodes[other]!.election;
  const isGranted = world.nodes[id]!.promised.includes(other);
  return take(
    world,
    id,
    isGranted ? { kind: "vote", from: other, isGranted, isPreVote: false } : { kind: "heard", epoch, leaderId },
    rules,
  );
}

function placeOf(log: readonly number[]) {
  return { endOffset: log.length, lastEpoch: log.at(-1) ?? 0 };
}

function sent(world: World, id: number): World {
  const {
    election: { epoch },
    log,
  } = world.nodes[id]!;
  return changed(world, id, { fetch: { epoch, count: log.length, lastEpoch: log.at(-1) ?? 0 } });
}

/** Leader `id` receives the last fetch request of `other`. The response may be lost. */
function fetched(world: World, id: number, other: number, rules: Rules, isAnswered: boolean): World {
  const leader = world.nodes[id]!;
  const follower = world.nodes[other]!;
  const { count, lastEpoch } = follower.fetch!;
  const epochs = historyOf(leader.log);
  const view = { ...placeOf(leader.log), epochs, startOffset: 0, snapshots: [] } as unknown as Parameters<
    typeof placeOfFollower
  >[0];
  const place = placeOfFollower(view, count as Offset, lastEpoch as LeaderEpoch);
  if (place.kind === "parted") {
    if (!isAnswered) return world;
    const cut = truncationOffset(historyOf(follower.log), count as Offset, place.end);
    return changed(world, other, { log: follower.log.slice(0, cut), syncedCount: cut });
  }
  const ends = leader.ends.map((end, at) => (at === other ? count : end));
  const next = advanced(changed(world, id, { ends }), id, rules);
  const record = leader.log[count];
  if (!isAnswered || record === undefined) return next;
  return changed(next, other, { log: [...follower.log, record], syncedCount: count + 1 });
}

function synced(world: World, id: number, rules: Rules): World {
  const { log } = world.nodes[id]!;
  return advanced(changed(world, id, { syncedCount: log.length }), id, rules);
}

function advanced(world: World, id: number, rules: Rules): World {
  const { election, ends, epochStart, log, syncedCount } = world.nodes[id]!;
  if (election.role !== "leader") return world;
  const all = ends.map((end, at) => (at === id ? syncedCount : end));
  const point = rules.commitPoint(all as Offset[], epochStart as Offset);
  if (point === null) return world;
  const own = log.slice(0, point);
  if (!own.every((each, offset) => (world.committed[offset] ?? each) === each)) {
    throw new Violation(`${own.join()} is committed after ${world.committed.join()}`);
  }
  const epochs = own.map((_, offset) => Math.min(election.epoch, world.committedIn[offset] ?? Infinity));
  return {
    ...world,
    committed: [...own, ...world.committed.slice(point)],
    committedIn: [...epochs, ...world.committedIn.slice(point)],
  };
}

function crash(world: World, id: number): World {
  const { log, stored, syncedCount } = world.nodes[id]!;
  const election = restored(stored, electorateOf(id));
  return changed({ ...world, crashes: world.crashes + 1 }, id, { election, log: log.slice(0, syncedCount) });
}

function historyOf(log: readonly number[]): EpochHistory {
  const entries = log.flatMap((epoch, startOffset) => (log[startOffset - 1] === epoch ? [] : [{ epoch, startOffset }]));
  return new EpochHistory(entries as unknown as EpochEntry[]);
}

/** Returns a key for deduplicating states. Nodes are renumbered in the sort order of their own state. */
function textOf({ committed, committedIn, crashes, leaders, nodes, records }: World): string {
  const plain = nodes.map(({ election: { epoch, leaderId, role, voted }, fetch, log, stored, syncedCount }) => {
    // A leader never regains an epoch, so a fetch for an epoch without a leader no longer matters.
    const isOver = !nodes.some((node) => node.election.role === "leader" && node.election.epoch === fetch?.epoch);
    const last = isOver ? "" : `${fetch!.epoch}.${fetch!.count}.${fetch!.lastEpoch}`;
    return `${role[0]}${epoch}.${stored.epoch}${leaderId < 0 ? "" : "l"}${voted === null ? "" : "v"} ${log.join()}:${syncedCount} ${last}`;
  });
  const order: number[] = IDS.toSorted((one, other) => (plain[one]! < plain[other]! ? -1 : 1));
  const ballotOf = ({ leaderId, voted }: Ballot) => `${order.indexOf(leaderId)}${order.indexOf(voted?.id ?? -1)}`;
  const parts = order.map((id) => {
    const { election, ends, epochStart, promised, stored } = nodes[id]!;
    const lead = election.role === "leader" ? `${order.map((each) => ends[each]).join()}/${epochStart}` : "";
    const hope = election.role === "candidate" && promised.length > 0 ? "+" : "";
    return `${plain[id]} ${ballotOf(election)}${ballotOf(stored)} ${lead}${hope}`;
  });
  return [...parts, committed.join(), committedIn.join(), Object.keys(leaders).join(), records, crashes].join("|");
}

if (import.meta.main) {
  const [epochs = 2, records = 1, crashes = 1] = process.argv.slice(2).map(Number);
  console.log(search({ epochs, records, crashes }));
}
