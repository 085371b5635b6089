/** Counts the runs that reach each code probe. This file imports no engine code, so that a bug can be planted later. */
import type { Probe } from "../../engine/core/base/probes.ts";

const SHORT = 120;
const FULL = 3_000;

/**
 * The smallest campaign that must reach each probe. Runs change with every change in timing, so a campaign of that
 * size should reach the probe in about ten runs or more.
 */
const SEEDS_MIN: Readonly<Record<Probe, number>> = {
  "journal entry does not continue its segment": FULL,
  "journal block is lost without a receipt": FULL,
  "new log waits for its predecessor's journal entries": SHORT,
  "recovery finds a damaged log": SHORT,
  "damaged replica is fetched again": SHORT,
  "journal file outgrows its size": FULL,
  "journal file is prefilled": SHORT,
  "a journal block overtakes another": SHORT,
  "a log has several syncs in flight": SHORT,
  "logs commit in a round": SHORT,
  "a write waits for a round": SHORT,
  "write-behind out of memory": FULL,
  "batch written without staging": SHORT,
  "producer snapshot between checkpoints": SHORT,
  "producer snapshot is encoded in slices": SHORT,
  "segment ends are read before the log opens": SHORT,
  "idle log is written again": SHORT,
  "index cache evicts a map": SHORT,
  "logs share a file system sync": SHORT,
  "repair copies whole segments": FULL,
  "repair patches in place": SHORT,
  "repair restores the oldest segments": FULL,
  "follower has missed a purge": FULL,
  "follower truncates": SHORT,
  "acks=1 waits for a lease or the commit": SHORT,
  "a handover waits for an ack lease": SHORT,
  "truncation under a held tail": FULL,
  "follower restarts its log": SHORT,
  "follower starts behind remote segments": SHORT,
  "partition enters a stream": SHORT,
  "partition changes its stream": SHORT,
  "leader detaches a partition from a stream": SHORT,
  "stalled partition leaves the stream": SHORT,
  "frame arrives for a partition that has left the stream": SHORT,
  "frame is verified on a thread": SHORT,
  "fetch response is verified on a thread": SHORT,
  "produce request is verified on a thread": SHORT,
  "write-behind pins a receive buffer": SHORT,
  "stream window is full": FULL,
  "partition starts to catch up": SHORT,
  "Raft snapshot fetched in pieces": SHORT,
  "Raft log truncated or replaced": SHORT,
  "witnesses elect a leader": SHORT,
  "a replica delays acks": SHORT,
  "a peer is silent": SHORT,
  "a leader learns of its successor from a follower": SHORT,
  // Only the liveness mode has packet loss, and its test requires this probe.
  "a link loses packets": Infinity,
  // Few runs keep a volume saturated for long enough. liveness/weak_volumes.test.ts depends on trials.
  "volumes are put on trial": Infinity,
  "a sick quorum leader is challenged": FULL,
  "metadata change is split": SHORT,
  "committed metadata is applied in slices": SHORT,
  "replicas wait in the backlog": SHORT,
  "a witness does not confirm a leader": SHORT,
  "a marker proves a leader": SHORT,
  "a conditional write is repeated": FULL,
  "a transaction meets a locked key": SHORT,
};

export class ProbeCounts {
  readonly runs = new Map<Probe, number>(Object.keys(SEEDS_MIN).map((name) => [name as Probe, 0]));
  #seeds = 0;

  add(reached: ReadonlySet<Probe>): void {
    this.#seeds++;
    for (const name of reached) this.runs.set(name, this.runs.get(name)! + 1);
  }

  /** The probes that a campaign of this size should have reached. */
  missed(): Probe[] {
    return [...this.runs.keys()].filter((name) => this.runs.get(name) === 0 && this.#seeds >= SEEDS_MIN[name]);
  }
}
