import { isCompacted } from "../../core/config/log_config.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import {
  ASK_AGAIN,
  LOOKUP_ITEMS_MAX,
  LOOKUP_WAIT_MS_MAX,
  QueryKind,
  Role,
} from "../../core/wire/api/1004_key_lookup.ts";
import type {
  FoundRecord,
  PartitionLookup,
  Query,
  keyLookupRequest,
  keyLookupResponse,
} from "../../core/wire/api/1004_key_lookup.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { Turn } from "../../io/async/turn.ts";
import { allOf } from "../../io/async/wait.ts";
import type { Soon } from "../../io/disk.ts";
import { attempt } from "../../io/file_steps.ts";
import type { AnswerOf, Call } from "../../server/kafka/call.ts";
import { ACT_IN_CLUSTER, READ_TOPIC } from "../../server/security/needs.ts";
import { SearchKey } from "../keys/index_part.ts";
import type { OwnedPartition } from "../owned_partition.ts";
import type { LeaderProofs } from "./leader_proof.ts";
import { NOTHING_FOUND, Queries, invalid } from "./queries.ts";
import { refusalOf, requireLed } from "./served_partitions.ts";
import type { ServedPartitions } from "./served_partitions.ts";

type Response = AnswerOf<typeof keyLookupResponse>;
type Findings = Response["partitions"][number];
type Result = Findings["results"][number];

/** Reads of one partition that wait for the disk at the same time. */
const READERS = 16;
const ITEMS_PER_CLOCK_CHECK = 64;
const NEEDS = [READ_TOPIC];
const NO_FINDINGS = { witnesses: [], found: [], results: [] };
const FOUND_LATER: FoundRecord = { ...NOTHING_FOUND, offset: ASK_AGAIN };
const NOT_READY: Result = { errorCode: ErrorCode.REQUEST_TIMED_OUT, records: [] };

/** One key or query. */
interface Item {
  readonly query: Query | null;
  readonly key: SearchKey | null;
  /** The index must have the records below this offset. */
  readonly needed: number;
}

/** One KeyLookup request. */
export class LookupCall {
  readonly #served: ServedPartitions;
  readonly #proofs: LeaderProofs;
  readonly #call: Call;
  readonly #queries: Queries;
  readonly #turn: Turn;
  #deadlineMs = 0;

  constructor(served: ServedPartitions, proofs: LeaderProofs, call: Call) {
    this.#served = served;
    this.#proofs = proofs;
    this.#call = call;
    this.#queries = new Queries(served.engine, served.lifetime);
    this.#turn = new Turn(call.services.clock);
  }

  async respond({ maxWaitMs, partitions }: ValueOf<typeof keyLookupRequest>): Promise<Response> {
    const { clock, quotas, store } = this.#call.services;
    const count = partitions.reduce((sum, { keys, queries }) => sum + 1 + keys.length + queries.length, 0);
    this.#deadlineMs = clock.monotonicMs() + Math.min(maxWaitMs, LOOKUP_WAIT_MS_MAX);
    const looking = partitions.map(async (asked) => {
      if (count > LOOKUP_ITEMS_MAX) throw invalid(`a lookup has at most ${LOOKUP_ITEMS_MAX} partitions and keys`);
      return this.#lookUp(asked);
    });
    // The offsets of all partitions are those of one moment.
    const findings = (await Promise.allSettled(looking)).map((outcome): Findings => {
      try {
        if (outcome.status === "rejected") throw outcome.reason;
        return outcome.value();
      } catch (error) {
        return { ...refusalOf(error), ...NO_FINDINGS };
      }
    });
    if (quotas !== null) this.#call.throttle(quotas.chargeAcquired(this.#call, this.#queries.byteCount));
    return { nodeId: store.nodeId, partitions: findings };
  }

  /** Resolves to a function that completes the findings. */
  async #lookUp(asked: PartitionLookup): Promise<() => Findings> {
    const opened = this.#served.find(this.#call, asked, this.#needsOf(asked));
    const target = opened instanceof Promise ? await opened : opened;
    if (asked.role >= Role.WITNESS) return () => this.#testimony(target, asked);
    const { partition } = target;
    const { leaderEpoch } = partition;
    requireLed(partition);
    const items = itemsOf(asked, partition.highWatermark);
    const found = asked.keys.map(() => FOUND_LATER);
    const results = asked.queries.map(() => NOT_READY);
    try {
      if (items.length > 0) await this.#runItems(target, items, found, results);
      if (asked.role === Role.COMMITTING_LEADER && partition.leadership !== null) await this.#proofs.prove(partition);
    } finally {
      // A log that is being truncated fails reads as if its topic had been deleted.
      requireLed(partition, leaderEpoch);
    }
    return () => {
      requireLed(partition, leaderEpoch);
      const { highWatermark, lastStableOffset, log } = partition;
      return {
        errorCode: ErrorCode.NONE,
        leaderEpoch,
        witnesses: asked.role === Role.COMMITTING_LEADER ? [] : partition.electableReplicas,
        partitionCount: this.#served.engine.image.topicById(asked.topicId)?.partitions.length ?? 0,
        startOffset: log.logStartOffset,
        stableOffset: lastStableOffset,
        highWatermark,
        compactedTo: isCompacted(log.config) ? log.compaction.reachedOffset : -1,
        nowMs: this.#served.engine.store.environment.expiry.scheduleMs(),
        indexedTo: target.indexInUse?.endOffset ?? 0,
        hasErasures: target.erasureId !== null,
        found,
        results,
      };
    };
  }

  /** A broker may have no right but ClusterAction. Throws KafkaError. */
  #needsOf({ keys, queries }: PartitionLookup): typeof NEEDS {
    const permissions = this.#call.services.access?.permissionsOf(this.#call);
    if (permissions === undefined) return NEEDS;
    const ofBrokers = queries.filter(({ kind }) => kind === QueryKind.STREAM_PART || kind === QueryKind.EXPIRE_PART);
    if (ofBrokers.length > 0 && !permissions.allow(ACT_IN_CLUSTER)) {
      throw new KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "only a broker may expire streams");
    }
    return keys.length === 0 && ofBrokers.length === queries.length && permissions.has(ACT_IN_CLUSTER) ? [] : NEEDS;
  }

  /** A replica that has led or followed in a later epoch has that in its log, even if it has restarted since. */
  #testimony(target: OwnedPartition, { queries, role, topicId }: PartitionLookup): Findings {
    const { index, isGone, leaderEpoch, log } = target.partition;
    const known = this.#served.engine.image.topicById(topicId)?.partitions[index]?.leaderEpoch;
    if (isGone || known === undefined) return { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, ...NO_FINDINGS };
    if (role === Role.INDEXING_WITNESS && target.indexInUse === null) void target.index?.follow();
    if (queries.some(({ kind }) => kind === QueryKind.MISSED_NOTHING)) void this.#served.engine.keepDeletedKeys(target);
    const latest = Math.max(known, leaderEpoch, log.epochs.latestEpoch);
    return { errorCode: ErrorCode.NONE, leaderEpoch: latest, ...NO_FINDINGS };
  }

  async #runItems(target: OwnedPartition, items: Item[], found: FoundRecord[], results: Result[]): Promise<void> {
    const isCovered = ({ key, needed, query }: Item): boolean =>
      query?.kind === QueryKind.MISSED_NOTHING ||
      target.index?.covers(query?.kind === QueryKind.KEYS ? null : key, needed) === true;
    let waiting = items;
    const isReady = (): boolean => (waiting = waiting.filter((item) => !isCovered(item))).length === 0;
    if (!isReady()) await this.#served.until(target, isReady, this.#deadlineMs);
    const late = new Set(waiting);
    const respond = (at: number): Soon<unknown> => {
      const { key, query } = items[at]!;
      if (query === null) {
        const latest = attempt(() => this.#queries.latest(target, key!, true), postpone);
        return latest instanceof Promise ? latest.then((record) => (found[at] = record)) : (found[at] = latest);
      }
      return this.#queries.run(target, query, key).then(
        (result) => (results[at - found.length] = { errorCode: ErrorCode.NONE, ...result }),
        (error: unknown) => (results[at - found.length] = { ...refusalOf(error), records: [] }),
      );
    };
    let next = 0;
    const read = async (): Promise<void> => {
      for (let at = next++; at < items.length && !this.#queries.isFull; at = next++) {
        const running = late.has(items[at]!) ? null : respond(at);
        if (running instanceof Promise) await running;
        if ((at + 1) % ITEMS_PER_CLOCK_CHECK === 0 && this.#turn.isOver) await this.#turn.next();
      }
    };
    const readers = [read()];
    while (next < items.length && readers.length < READERS) readers.push(read());
    await allOf(readers);
  }
}

/** A write that was acknowledged before the request lies below the high watermark, perhaps in an open transaction. */
function itemsOf({ keys, queries }: PartitionLookup, highWatermark: number): Item[] {
  const items = keys.map((key): Item => ({ query: null, key: new SearchKey(key), needed: highWatermark }));
  for (const query of queries) {
    const needed = query.to < 0 ? highWatermark : query.to;
    items.push({ query, key: query.key && new SearchKey(query.key), needed });
  }
  return items;
}

function postpone(error: unknown): FoundRecord {
  refusalOf(error);
  return FOUND_LATER;
}
