/** Invariants of one machine, which hold whatever happens to the others. */
import type { NodeCall } from "../../engine/server/kafka/call.ts";
import { KafkaConnection } from "../../engine/server/kafka/kafka_connection.ts";
import type { SocketHandler } from "../../engine/io/net.ts";
import type { Store } from "../../engine/cluster/store/store.ts";
import type { SimulatedDisk } from "../support/simulated/disk_simulated.ts";

/** The request timeout of the simulation's clients, plus the interval at which a broker checks deadlines. */
const OWN_TIMEOUT_MS = 1_500 + 1_100;
/** The same for a broker that writes to `__remote_log_metadata`, and for the library. */
const ENGINE_TIMEOUT_MS = 5_000 + 1_100;
/** The limit for requests without their own timeout: the longest chain of broker-side timeouts. */
const BROKER_TIMEOUT_MS = 16_000;
/** Omits fetches, which a broker drops with their connection, and forwarded requests, which close it on timeout. */
const RESPONSE_MS_MAX: Readonly<Record<string, number>> = {
  Produce: OWN_TIMEOUT_MS,
  DeleteRecords: OWN_TIMEOUT_MS,
  ...Object.fromEntries(
    [
      "InitProducerId",
      "AddPartitionsToTxn",
      "EndTxn",
      "WriteTxnMarkers",
      "OffsetCommit",
      "OffsetFetch",
      "ListOffsets",
      "FindCoordinator",
      "Metadata",
      "ShareGroupHeartbeat",
      "ReadShareGroupState",
      "WriteShareGroupState",
      "JoinGroup",
      "SyncGroup",
      "Heartbeat",
      "LeaveGroup",
      "ConsumerGroupHeartbeat",
      "AddOffsetsToTxn",
      "TxnOffsetCommit",
      "KeyLookup",
      "DatabaseWrite",
    ].map((name) => [name, BROKER_TIMEOUT_MS]),
  ),
};

/**
 * Invariants:
 *  EveryRequestIsAnswered   within its timeout, counted while the process runs
 *  EndsSurviveCleanStops    no log ends earlier after a clean restart than before it
 *  DurableSurvivesCrashes   recovery keeps every committed record that the replica had made durable. Replication
 *                           would otherwise hide the loss, by copying the records again
 *  RecoveredIsWritten       no recovered segment has pages that a failed fsync left unwritten
 */
export class NodeWatch {
  readonly #connections = new Set<KafkaConnection>();
  readonly #calls = new Set<NodeCall>();
  readonly #addingAtCrash = new Set<string>();
  #endsAtStop = new Map<string, { topicId: string; endOffset: number }>();
  #durableAtCrash = new Map<string, number>();
  readonly #reportedDamage = new Set<string>();
  #wrong: string | null = null;
  #frozenUntilMs = 0;

  accepted(handler: SocketHandler | null): void {
    if (handler instanceof KafkaConnection) this.#connections.add(handler);
  }

  closed(handler: SocketHandler): void {
    if (!(handler instanceof KafkaConnection)) return;
    this.#note(handler);
    this.#connections.delete(handler);
  }

  frozen(untilMs: number): void {
    this.#frozenUntilMs = Math.max(this.#frozenUntilMs, untilMs);
  }

  /** Forgets pending requests, because the process sends no more responses. */
  ended(): void {
    this.#connections.clear();
    this.#calls.clear();
  }

  /** Records the log end offsets just before the store closes. */
  closing(store: Store): void {
    this.ended();
    const open = [...store.partitions.opened()].filter(({ isGone }) => !isGone);
    this.#endsAtStop = new Map(
      open.map(({ index, log, topic, topicId }) => [`${topic}-${index}`, { topicId, endOffset: log.writtenOffset }]),
    );
  }

  /** A follower goes on until the closing store stops its replication. */
  truncated(topic: string, index: number, offset: number): void {
    const atStop = this.#endsAtStop.get(`${topic}-${index}`);
    if (atStop !== undefined) atStop.endOffset = Math.min(atStop.endOffset, offset);
  }

  /** Called just before a crash that must lose nothing. `store` is null while the node starts. */
  crashing(store: Store | null): void {
    this.#durableAtCrash.clear();
    this.#reportedDamage.clear();
    this.#addingAtCrash.clear();
    for (const { highWatermark, index, isGone, log, topicId } of store?.partitions.opened() ?? []) {
      const adding = store!.image.topicById(topicId)?.partitions[index]?.addingReplicas ?? [];
      if (adding.includes(store!.nodeId)) this.#addingAtCrash.add(`${topicId} ${index}`);
      const durable = Math.min(highWatermark, log.stableOffset);
      if (!isGone && log.isOpen && durable > log.localStartOffset)
        this.#durableAtCrash.set(`${topicId} ${index}`, durable);
    }
  }

  damageReported(topic: string, index: number): void {
    this.#reportedDamage.add(`${topic}-${index}`);
  }

  /** Checks the log end offsets. Must be called before the node's followers fetch anything. */
  opened(store: Store, disk: SimulatedDisk): void {
    for (const { index, log, topic, topicId } of store.partitions.opened()) {
      const unwritten = log.readableSegments.find(({ file }) => disk.hasUnwrittenBytes(file.path));
      if (unwritten !== undefined)
        this.#wrong ??= `recovery accepted bytes of ${unwritten.file.path} that the device lacks`;
      const durable = this.#durableAtCrash.get(`${topicId} ${index}`) ?? 0;
      // A damaged replica that nobody counts on is set aside and opened again, which can happen before this check.
      const { addingReplicas, eligibleLeaderReplicas, isr } = store.image.topicById(topicId)!.partitions[index]!;
      const isCountedOn = [...isr, ...eligibleLeaderReplicas].includes(store.nodeId);
      // So is one that moved away and was added again while the node was down.
      const isAddedAgain = addingReplicas.includes(store.nodeId) && !this.#addingAtCrash.has(`${topicId} ${index}`);
      const isFetchedAgain = !isCountedOn && (isAddedAgain || this.#reportedDamage.has(`${topic}-${index}`));
      if (log.logEndOffset < durable && !isFetchedAgain)
        this.#wrong ??= `${topic}-${index} was durable up to ${durable} before a crash, and ends at ${log.logEndOffset} now`;
      const atStop = this.#endsAtStop.get(`${topic}-${index}`);
      const before = atStop?.topicId === topicId ? atStop.endOffset : 0;
      if (log.logEndOffset >= before) continue;
      this.#wrong ??= `${topic}-${index} ended at ${before} before a clean stop, and ends at ${log.logEndOffset} now`;
    }
    this.#durableAtCrash.clear();
    this.forgetEnds();
  }

  /** Called when the disk was replaced or the shutdown was unclean. */
  forgetEnds(): void {
    this.#endsAtStop.clear();
  }

  whatIsWrong(nowMs: number): string | null {
    for (const connection of this.#connections) this.#note(connection);
    for (const call of this.#calls) {
      const {
        api: { name },
        reply,
        services: { clock },
        takenUpAt,
      } = call;
      if (reply !== null) {
        this.#calls.delete(call);
        continue;
      }
      const waitedMs = Math.min(clock.monotonicMs() - takenUpAt, nowMs - this.#frozenUntilMs);
      const isOfEngine = name === "Produce" && /^(broker|library)-/.test(call.clientId ?? "");
      if (waitedMs > (isOfEngine ? ENGINE_TIMEOUT_MS : RESPONSE_MS_MAX[name]!))
        return `${name} of ${call.clientId} has no response after ${Math.round(waitedMs)} ms`;
    }
    return this.#wrong;
  }

  #note({ calls }: KafkaConnection): void {
    for (const call of calls) if (call.reply === null && call.api.name in RESPONSE_MS_MAX) this.#calls.add(call);
  }
}
