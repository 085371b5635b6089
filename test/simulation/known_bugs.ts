/**
 * Known replication and quorum bugs, which test the simulation's ability to find them. Each one replaces the correct
 * line while the source is loaded.
 */
import { plugin } from "bun";
import { readFileSync } from "node:fs";
import { join } from "node:path";

interface Place {
  readonly file: string;
  readonly right: string;
  readonly wrong: string;
}

interface KnownBug extends Place {
  readonly what: string;
  /** A second check that would mask the bug, and so is patched too. */
  readonly also?: Place | Place[];
  /** Random runs do not trigger the bug, so `--bug all` skips it and only its sequence covers it. */
  readonly isOfSequenceOnly?: boolean;
  /** Any healed fault hides the bug, so the liveness mode has to find it, with this ailment. */
  readonly ailment?: string;
}

export const KNOWN_BUGS: Readonly<Record<string, KnownBug>> = {
  "kip-101": {
    what: "a follower does not say what its last record is, and nobody sees that the logs have parted",
    file: "engine/cluster/replication/replica_fetcher.ts",
    right: "lastFetchedEpoch: lastEpochOf(partition),",
    wrong: "lastFetchedEpoch: -1,",
  },
  "high-watermark-cut": {
    what: "a follower cuts its log at the high watermark that it knows, which may lie before what was acknowledged",
    file: "engine/cluster/replication/log_truncation.ts",
    right: 'case "end of the epoch": {',
    wrong: 'case "end of the epoch": return log.highWatermark; {',
  },
  "early-acknowledgement": {
    what: "a follower acknowledges what is not on its device yet",
    file: "engine/cluster/replication/follower.ts",
    right: "if (!counts) {",
    wrong: "if (true) {",
    also: {
      file: "engine/cluster/replication/replica_fetcher.ts",
      right: "partition.pendingWrites();",
      wrong: "null;",
    },
  },
  "stream-early-ack": {
    what: "a follower acknowledges a frame before the fsync",
    file: "engine/cluster/replication/follower.ts",
    right: "return this.#partition.log.stableOffset;",
    wrong: "return this.#partition.log.writtenOffset;",
  },
  "stream-old-epoch": {
    what: "a follower appends a frame of a leader epoch that has ended",
    file: "engine/cluster/replication/stream/follower_stream.ts",
    right: "return partition.isFollowing(partition.leaderEpoch) &&",
    wrong: "return",
    also: [
      {
        file: "engine/cluster/replication/leader_connections.ts",
        right: "this.#progress.delete(partition);",
        wrong: 'if (mode === "streaming light") return; this.#progress.delete(partition);',
      },
      {
        file: "engine/cluster/replication/follower.ts",
        right: "assert(this.isFollowing(this.leaderEpoch),",
        wrong: "assert(true,",
      },
    ],
    isOfSequenceOnly: true,
  },
  "stream-truncation": {
    what: "a leader truncates with a frame in flight, leads again, and counts that frame's ack for other records",
    file: "engine/cluster/replication/stream/partition_feed.ts",
    right: "if (this.partition.leadership !== leadership || this.partition.isGone) return false;",
    wrong: "",
    also: {
      file: "engine/cluster/replication/stream/partition_feed.ts",
      right: "assert(this.partition.leadership === this.#leadership,",
      wrong: "assert(true,",
    },
    isOfSequenceOnly: true,
  },
  "stream-left-early": {
    what: "a partition leaves a working stream while its fetcher has no connection",
    file: "engine/cluster/replication/partition_mode.ts",
    right: 'event === "detached" || connections[wanted].isWorking',
    wrong: 'event !== "fetched" || connections[wanted].isWorking',
    ailment: "a burst without new connections",
  },
  "wrong-broker": {
    what: "a follower stays connected to another broker than its leader",
    file: "engine/core/wire/expected_node.ts",
    right: "return expectedNodeId === self.nodeId ? ErrorCode.NONE : OTHER_NODE;",
    wrong: "return ErrorCode.NONE;",
    also: {
      file: "engine/cluster/replication/replica_fetcher.ts",
      right: "const WRONG_PEER_MS = 5_000;",
      wrong: "const WRONG_PEER_MS = Infinity;",
    },
    ailment: "a wrong name for three seconds",
  },
  "throttle-debt": {
    what: "a throttle never forgets what in-sync replicas have copied",
    file: "engine/cluster/metadata/configs/copy_rate.ts",
    right: "const MEMORY_MS = 11_000;",
    wrong: "const MEMORY_MS = Infinity;",
    ailment: "a restart after a throttled burst",
  },
  "one-controller": {
    what: "a broker knows only the controllers in its configuration",
    file: "engine/cluster/quorum/quorum_observer.ts",
    right: "possibleServers: this.#serversInLog(),",
    wrong: "",
    ailment: "off, and the only controller that a broker was given",
  },
  "pending-replica": {
    what: "the high watermark does not wait for a replica that is about to be in sync",
    file: "engine/storage/partition/leadership.ts",
    right: "if (this.isAwaited(id, ends))",
    wrong: "if (this.#state.isr.includes(id))",
  },
  "kip-903": {
    what: "a broker joins the in-sync set by what it had before it died",
    file: "engine/cluster/controller/alter_partition.ts",
    right: "(brokerEpoch === -1 || brokerEpoch === view.broker(brokerId)!.epoch)",
    wrong: "true",
    also: {
      file: "engine/cluster/store/replica_roles.ts",
      right: "return brokerEpoch === -1 || broker.epoch === brokerEpoch;",
      wrong: "return true;",
    },
  },
  "lost-answer": {
    what: "a leader forgets who it proposed for the in-sync set when the controller's answer is lost",
    file: "engine/cluster/replication/isr_keeper.ts",
    right: "await this.#lifetime.sleep(RETRY_MS);",
    wrong:
      "for (const { partition } of asked) partition.leadership?.refused(); " +
      "await this.#lifetime.sleep(RETRY_MS); return;",
    also: {
      file: "engine/storage/partition/leadership.ts",
      right: "if (this.isAwaited(id, ends))",
      wrong: "if (this.counts(id))",
    },
  },
  "leader-alone": {
    what: "a leader takes its own log for committed",
    file: "engine/storage/partition/leadership.ts",
    right: "if (follower.offset >= least) continue;",
    wrong: "continue;",
  },
  "uncommitted-reads": {
    what: "the high watermark stands where the log ends as soon as a node leads",
    file: "engine/storage/partition/partition.ts",
    right: "const leadership = new Leadership({",
    wrong: "this.#commitTo(this.#log.stableOffset); const leadership = new Leadership({",
  },
  "kip-279": {
    what: "a follower that lacks the epoch which the leader names cuts where that epoch ends there",
    file: "engine/cluster/replication/log_truncation.ts",
    right: 'case "end of the one before":\n      return Math.min(own!.endOffset, log.logEndOffset) as Offset;',
    wrong: 'case "end of the one before":\n      return Math.min(leader.endOffset, log.logEndOffset) as Offset;',
  },
  "kip-320": {
    what: "nobody compares leader epochs: a leader answers who asks under another one, and a follower takes it",
    file: "engine/server/kafka/cluster_view.ts",
    right: "if (clientEpoch === NO_EPOCH || clientEpoch === partition.leaderEpoch) return ErrorCode.NONE;",
    wrong: "return ErrorCode.NONE;",
    also: {
      file: "engine/cluster/replication/follower.ts",
      right: 'if (epochOfCopied(firstChunk, 0) > this.leaderEpoch) return "stop";',
      wrong: "",
    },
  },
  "kafka-18723": {
    what: "a follower takes batches of a later epoch than it has asked with",
    file: "engine/cluster/replication/follower.ts",
    right: 'if (epochOfCopied(firstChunk, 0) > this.leaderEpoch) return "stop";',
    wrong: "",
  },
  "kafka-14704": {
    what: "a follower takes over the high watermark with an answer that tells it to cut its log",
    file: "engine/cluster/replication/replica_fetcher.ts",
    right: "const { endOffset, epoch } = divergingEpoch;",
    wrong: "const { endOffset, epoch } = divergingEpoch; takeFetched(partition, response, scans);",
  },
  "undone-cut": {
    what: "the journal brings back after a power cut what was cut off",
    file: "engine/storage/directory/directory_parts.ts",
    right: "await environment.syncer.retire();",
    wrong: "",
    also: [
      {
        // Makes the journal start at the first fsync.
        file: "engine/storage/journal/commit_plan.ts",
        right: 'let route: SyncRoute = "file";',
        wrong: 'let route: SyncRoute = "journal";',
      },
      {
        // Replay would notice the conflict, and the replica would repair itself.
        file: "engine/storage/journal/replay_target.ts",
        right: 'if (end > position && !isPartOf(batch, entry)) return "conflicts";',
        wrong: "",
      },
    ],
  },
  "fenced-marker": {
    what: "a coordinator that was replaced ends a transaction that is not its own any more",
    file: "engine/storage/producers/producer_state.ts",
    right: "if (marker.coordinatorEpoch >= entry.coordinatorEpoch) return null;",
    wrong: "return null;",
    also: {
      file: "engine/storage/producers/producer_state.ts",
      right: "if (isStale) return staleEpoch(batch, entry.producerEpoch);",
      wrong: "",
    },
  },
  "lost-last-replica": {
    what: "a broker that lost what it had not stored may lead as if it had everything (KIP-966)",
    file: "engine/cluster/controller/registration.ts",
    right: 'if (previousEpoch === epoch) return "clean";',
    wrong: 'return "clean";',
  },
  "early-vote": {
    what: "a vote is told before it is on the device",
    file: "engine/cluster/raft/election/ballot_box.ts",
    right: "await this.#file.persisted();",
    wrong: "",
    also: {
      file: "engine/cluster/raft/raft_voter.ts",
      right: "assert(!this.#ballots.isStoring,",
      wrong: "assert(true,",
    },
  },
  "old-epoch-commit": {
    what: "the leader of the quorum counts records of earlier epochs before a majority has one of its own",
    file: "engine/cluster/raft/log/log_agreement.ts",
    right: "return held > epochStart ? held : null;",
    wrong: "return held;",
    also: { file: "engine/cluster/raft/leading.ts", right: "assert(point > this.#epochStart,", wrong: "assert(true," },
  },
  "early-voter-fetch": {
    what: "a voter fetches on before its device has what it got",
    file: "engine/cluster/raft/following.ts",
    right: "this.#store(this.#storing);",
    wrong: "",
  },
  "forgotten-start": {
    what: "a replica that begins empty at its leader's start offset stores nothing, and is at 0 after a restart",
    file: "engine/storage/log/log.ts",
    right: "if (this.#segments.newest !== null || this.logEndOffset === 0) return;",
    wrong: "return;",
  },
  "start-inside-batch": {
    what: "a new replica refuses the first batch when DeleteRecords has put the start offset inside it",
    file: "engine/cluster/replication/batch_order.ts",
    right: "if (baseOffset < logEndOffset && !spansStart) return false;",
    wrong: "if (baseOffset < logEndOffset) return false;",
  },
  "late-marker": {
    what: "a marker on an abandoned connection ends the producer's next transaction",
    file: "engine/server/coordinators/transaction/late_requests.ts",
    right: "if (transactionVersion >= EPOCH_BUMP_VERSION) return false;",
    wrong: "return false;",
    isOfSequenceOnly: true,
  },
  "late-marker-after-move": {
    what: "the same at a leader that has not seen the retry, because another one led meanwhile",
    file: "engine/server/coordinators/transaction/late_requests.ts",
    right: "if (openedAt >= this.#ledSince) return false;",
    wrong: "return false;",
    isOfSequenceOnly: true,
  },
  "late-end": {
    what: "an EndTxn on an abandoned connection ends the producer's next transaction",
    file: "engine/server/kafka/handlers/end_txn.ts",
    right: "if (isLate) {",
    wrong: "if (false) {",
    isOfSequenceOnly: true,
  },
  "stranded-waiter": {
    what: "a leader that becomes the only replica releases only the writes that are durable already",
    file: "engine/storage/partition/partition.ts",
    right: "for (const waiter of this.#commits?.takeAll() ?? []) this.#log.whenSettled(waiter);",
    wrong: "this.#commits?.release(this.highWatermark);",
    isOfSequenceOnly: true,
  },
  "late-fetch": {
    what: "a late fetch sets a follower's offset back, and its session never reports the idle partition again",
    file: "engine/storage/partition/leadership.ts",
    right: "return hasDeleted || isOtherSource;",
    wrong: "return hasDeleted;",
    also: {
      file: "engine/server/kafka/fetch/response_plan.ts",
      right: "replicaId >= 0 && partition!",
      wrong: "false && partition!",
    },
    isOfSequenceOnly: true,
  },
  "silent-rejoin": {
    what: "a follower that fetches nothing is taken back into the ISR while the high watermark stands still",
    file: "engine/storage/partition/leadership.ts",
    right: "return hasReached && isFetching &&",
    wrong: "return hasReached &&",
  },
  "blocking-marker": {
    what: "a marker that cannot be committed holds up the markers of all other transactions",
    file: "engine/server/coordinators/transaction/marker_append.ts",
    right: "await Promise.race([outcome, deadline.then(() => TIMED_OUT)]);",
    wrong: "await outcome;",
  },
  "silent-controller": {
    what: "brokers wait for a connection to a controller whose machine is silent, and miss its successor",
    file: "engine/cluster/quorum/quorum_observer.ts",
    right: "this.#search(); // a silent leader never names its successor",
    wrong: "",
  },
  "kept-heartbeat-connection": {
    what: "a broker keeps a heartbeat connection that has gone silent",
    file: "engine/cluster/quorum/controller_channel.ts",
    right: "sentOn?.close();",
    wrong: "",
  },
  "zombie-commit": {
    what: "a classic group accepts offsets from a member that it has evicted",
    file: "engine/server/coordinators/group/classic/classic_group.ts",
    right: 'if (epoch < 0 && phase === "Empty") return ErrorCode.NONE;',
    wrong: "if (epoch < generation) return ErrorCode.NONE;",
  },
  "stale-assignment": {
    what: "a member of a classic group is sent its assignment of the previous generation",
    file: "engine/server/coordinators/group/classic/sync.ts",
    right: "const assignment = assignments.get(memberId) ?? NO_ASSIGNMENT;",
    wrong:
      "const old = draft.member(memberId).assignment, assignment = old.length > 0 ? old : assignments.get(memberId) ?? old;",
  },
  "unrevoked-partition": {
    what: "a KIP-848 group assigns a partition that its owner has not revoked yet",
    file: "engine/server/coordinators/group/consumer/reconcile.ts",
    right: "if (isOthers) hasUnreleased = true;",
    wrong: "if (false) hasUnreleased = true;",
  },
  "aborted-offsets": {
    what: "the offsets of an aborted transaction are committed",
    file: "engine/server/coordinators/group/offset_store.ts",
    right: "if (!committed) continue;",
    wrong: "",
  },
  "unstable-offsets": {
    what: "a partition's new owner is given the old offset while a transaction has a newer one pending (KIP-447)",
    file: "engine/server/coordinators/group/offset_fetch.ts",
    right: "const isUnstable = fetch.requireStable &&",
    wrong: "const isUnstable = false &&",
  },
  "starved-follower": {
    what: "a follower without a fetch session names its partitions in one order, so a large batch is never copied",
    file: "engine/cluster/replication/replica_fetcher.ts",
    right: "this.#moveToEnd(followed);",
    wrong: ";",
    isOfSequenceOnly: true,
  },
  "forgotten-schema-id": {
    what: "a permanent delete and compaction erase the highest schema id, and the next leader assigns it again",
    file: "engine/registry/state/plan_delete.ts",
    right: "return isKept ? [] : [reservationAbove(highestId)];",
    wrong: "return [];",
  },
  "uncommitted-schema": {
    what: "the registry shows a schema that is not committed, whose id the next leader gives to another",
    file: "engine/registry/registry_shard.ts",
    right: "if (!shown.isCommitted) await",
    wrong: "if (false) await",
  },
  "replaced-registry-leader": {
    what: "a registry leader that has not heard of its successor says that the successor's schemas do not exist",
    file: "engine/registry/confirm_leader.ts",
    right: "if (peers === null) return;",
    wrong: "return;",
    isOfSequenceOnly: true,
  },
  "stale-journal-entry": {
    what: "replay writes the bytes of a removed replica into its successor",
    file: "engine/storage/journal/journal.ts",
    right: "if (!isNamed) return;",
    wrong: "return;",
    also: { file: "engine/storage/journal/journal_replay.ts", right: "target.fitOf(entry)", wrong: '"continues"' },
  },
  "unwritten-pages": {
    what: "recovery accepts the pages that a failed fsync left clean, and does not write them again",
    file: "engine/storage/log/recovery.ts",
    right: "if (fsyncedOffset !== undefined)",
    wrong: "if (false)",
  },
  "silent-journal-damage": {
    what: "replay ignores lost journal blocks, so the broker claims to have every record",
    file: "engine/storage/journal/journal_replay.ts",
    right: "const reason = ",
    wrong: "const reason = null; ",
    also: { file: "engine/storage/journal/journal_replay.ts", right: "({ isTorn }) => isTorn", wrong: "() => false" },
  },
  "damage-as-torn-tail": {
    what: "recovery opens a log that lacks durable records",
    file: "engine/storage/log/recovery.ts",
    right: 'if (verdict.kind === "damaged")',
    wrong: "if (false)",
  },
  "short-replica": {
    what: "a replica without its oldest segments starts after them, and its followers delete theirs",
    file: "engine/storage/log/recovery.ts",
    right: "isTiered || isStartKnown ?",
    wrong: "isTiered ?",
  },
  "own-clock": {
    what: "a broker expires records by its own clock",
    file: "engine/cluster/member/cluster_member.ts",
    right: "hear(response.time)",
    wrong: 'hear({ kind: "uncompared" })',
    also: { file: "engine/cluster/store/clock_memory.ts", right: "expiry.hold.resume(last);", wrong: "null;" },
  },
  "missed-purge": {
    what: "a follower goes on although the leader has purged a tombstone or marker that it lacks",
    file: "engine/storage/partition/copying_followers.ts",
    right: "offset < purgedBelow && !isEmpty && !continues",
    wrong: "false",
  },
  "second-registry": {
    what: "another registry can write to _schemas",
    file: "engine/storage/partition/partition.ts",
    right: 'source === "client" && this.log.config.schemaRegistryManaged',
    wrong: "false",
  },
  "unconfirmed-lookup": {
    what: "the library believes a leader without asking its witnesses",
    file: "engine/embed/database/remote/lookup_requests.ts",
    right: "if (findings.witnesses.length === 0) return findings;",
    wrong: "return findings;",
  },
  "unverified-check": {
    what: "a transaction ignores the conditions on keys that it does not write",
    file: "engine/embed/database/remote/transactions.ts",
    right: "at < checks.length; at += CHECKS_MAX",
    wrong: "at < 0; at += CHECKS_MAX",
  },
  "unguarded-position": {
    what: "a transaction saves a position that another reader has moved",
    file: "engine/embed/database/remote/transactions.ts",
    right: "if (moved >= 0) throw",
    wrong: "if (false) throw",
  },
};

/** Must be called before any engine module is imported. */
export function plant(name: string): void {
  const { also, ...place } = KNOWN_BUGS[name]!;
  const places = [place, also ?? []].flat();
  for (const [file, inFile] of Map.groupBy(places, (one) => one.file)) plantIn(file, inFile);
}

function plantIn(file: string, places: readonly Place[]): void {
  const path = join(import.meta.dir, "../..", file);
  let source = readFileSync(path, "utf8");
  for (const { right, wrong } of places) {
    if (source.split(right).length !== 2) throw new Error(`${file} does not have this line once: ${right}`);
    source = source.replace(right, () => wrong);
  }
  const filter = new RegExp(`${file.replaceAll(/[.]/g, "\\$&")}$`);
  plugin({
    name: "known bug",
    setup: (build) => {
      build.onLoad({ filter }, () => ({ contents: source, loader: "ts" }));
    },
  });
}
