/** Code probes mark rare situations, so that a simulation campaign can prove that it reached them. */

export type Probe =
  | "journal entry does not continue its segment"
  | "journal block is lost without a receipt"
  | "new log waits for its predecessor's journal entries"
  | "recovery finds a damaged log"
  | "damaged replica is fetched again"
  | "journal file outgrows its size"
  | "journal file is prefilled"
  | "a journal block overtakes another"
  | "a log has several syncs in flight"
  | "logs commit in a round"
  | "a write waits for a round"
  | "write-behind out of memory"
  | "batch written without staging"
  | "producer snapshot between checkpoints"
  | "producer snapshot is encoded in slices"
  | "segment ends are read before the log opens"
  | "idle log is written again"
  | "index cache evicts a map"
  | "logs share a file system sync"
  | "repair copies whole segments"
  | "repair patches in place"
  | "repair restores the oldest segments"
  | "follower has missed a purge"
  | "follower truncates"
  | "truncation under a held tail"
  | "follower restarts its log"
  | "follower starts behind remote segments"
  | "partition enters a stream"
  | "partition changes its stream"
  | "leader detaches a partition from a stream"
  | "stalled partition leaves the stream"
  | "frame arrives for a partition that has left the stream"
  | "frame is verified on a thread"
  | "fetch response is verified on a thread"
  | "produce request is verified on a thread"
  | "write-behind pins a receive buffer"
  | "stream window is full"
  | "partition starts to catch up"
  | "Raft snapshot fetched in pieces"
  | "Raft log truncated or replaced"
  | "witnesses elect a leader"
  | "a replica delays acks"
  | "a peer is silent"
  | "a leader learns of its successor from a follower"
  | "a link loses packets"
  | "volumes are put on trial"
  | "acks=1 waits for a lease or the commit"
  | "a handover waits for an ack lease"
  | "a sick quorum leader is challenged"
  | "metadata change is split"
  | "committed metadata is applied in slices"
  | "replicas wait in the backlog"
  | "a witness does not confirm a leader"
  | "a marker proves a leader"
  | "a conditional write is repeated"
  | "a transaction meets a locked key";

let listener: ((name: Probe) => void) | null = null;

/** Only tests listen, so in production this is one comparison on a rare path. */
export function probe(name: Probe): void {
  listener?.(name);
}

/** Reports the probes of the whole process until the result is disposed of. */
export function watchProbes(onProbe: (name: Probe) => void): Disposable {
  const previous = listener;
  listener = onProbe;
  return { [Symbol.dispose]: (): void => void (listener = previous) };
}
