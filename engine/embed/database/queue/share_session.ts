import type { Client } from "../../../cluster/client/client.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import type { Offset } from "../../../core/model/offsets.ts";
import { WORKER_PREFIX } from "../../../core/model/queue_names.ts";
import { leaderEpochOf, nextOffsetOf } from "../../../core/model/record_batch.ts";
import type { StoredRecord } from "../../../core/model/records.ts";
import { describeQueueRequest } from "../../../core/wire/api/1007_describe_queue.ts";
import { RECORD_LIMIT_MODE, shareFetchRequest, shareFetchResponse } from "../../../core/wire/api/78_share_fetch.ts";
import { shareAcknowledgeRequest, shareAcknowledgeResponse } from "../../../core/wire/api/79_share_acknowledge.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { RunRecords } from "../../../database/reader/run_records.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Cancel, Clock } from "../../../io/clock.ts";
import { Acknowledgement } from "../../../server/coordinators/share/in_flight.ts";
import { FINAL_EPOCH, INITIAL_EPOCH, epochAfter } from "../../../server/coordinators/share/share_sessions.ts";
import type { AcknowledgementBatch } from "../../../server/kafka/share_requests.ts";
import { damaged, shareRunOf } from "../../../tools/client/fetch_partitions.ts";
import type { PartitionRoute } from "../../../tools/client/routes.ts";
import type { ShareLink } from "./share_link.ts";

type Fetched = ValueOf<typeof shareFetchResponse>["responses"][number]["partitions"][number];

/** A leader that has lost its power is noticed only after this. */
const WAIT_MS = 1_000;
const FETCH_BYTES_MAX = 4 << 20;
const RENEWALS_PER_LEASE = 5;
const CLOSE_MS_MAX = 5_000;
const NO_QUEUES = "has no job queues: upgrade it to Millrace 0.4 or later, or move the partition";

/** One record that this worker has acquired. */
export interface Delivery {
  readonly session: ShareSession;
  readonly record: StoredRecord;
  /** Of the record's batch. */
  readonly leaderEpoch: number;
  readonly deliveryCount: number;
}

export interface SessionOwner {
  /** The clock of leases. */
  readonly clock: Clock;
  /** How many more jobs it wants now. */
  room(): number;
  onDelivery(deliveries: readonly Delivery[]): void;
}

/**
 * One share session, for one partition, on a connection of its own. Its leases end with it: after any failure it closes
 * the connection, so that the broker frees them at once, and the worker begins another session.
 *
 * It has one request in flight, and a second only to end the wait of a fetch.
 */
export class ShareSession {
  readonly route: PartitionRoute;
  /** Rejects with the failure that has ended it. */
  readonly ended: Promise<void>;
  /** A partition has responded without an error. */
  hasWorked = false;
  readonly #shares: ShareLink;
  readonly #owner: SessionOwner;
  readonly #memberId: string;
  readonly #end = Promise.withResolvers<void>();
  readonly #held = new Set<number>();
  readonly #requests = new Set<Promise<void>>();
  #acknowledgements = new Map<number, Acknowledgement>();
  /** By request: the finished jobs that the broker has not confirmed. The last is not sent yet. */
  readonly #unconfirmed: Delivery[][] = [[]];
  /** By offset: the leader epochs of those of the session before. */
  readonly #finished: ReadonlyMap<number, number>;
  #client: Client | null = null;
  #epoch = INITIAL_EPOCH;
  #state: "open" | "closing" | "ended" = "open";
  #isFetching = false;
  #isPlanned = false;
  #renewal: "none" | "planned" | "due" = "none";
  #cancelRenewal: Cancel = ignore;
  #leaseMs = 0;

  constructor(shares: ShareLink, route: PartitionRoute, owner: SessionOwner, before: ShareSession | null) {
    this.#finished = before === null ? new Map() : before.#stillFinished();
    this.route = route;
    this.ended = this.#end.promise;
    this.#shares = shares;
    this.#owner = owner;
    this.#memberId = WORKER_PREFIX + shares.link.machine.random.uuid();
    this.wake();
  }

  get isEnded(): boolean {
    return this.#state === "ended";
  }

  #stillFinished(): ReadonlyMap<number, number> {
    if (!this.hasWorked) return this.#finished;
    return new Map(this.#unconfirmed.flat().map(({ leaderEpoch, record }) => [record.offset, leaderEpoch]));
  }

  acknowledge(delivery: Delivery, type: Acknowledgement): void {
    const { offset } = delivery.record;
    if (!this.#held.delete(offset)) return;
    if (type === Acknowledgement.ACCEPT) this.#unconfirmed.at(-1)!.push(delivery);
    this.#acknowledgements.set(offset, type);
    this.wake();
  }

  /** What happens in one turn of the event loop goes into one request. */
  wake(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#owner.clock.atEndOfTick(this.#send);
  }

  /** Sends the last acknowledgements, and frees the other leases. */
  async close(): Promise<void> {
    if (this.#state !== "open") return;
    this.#state = "closing";
    if (this.#epoch !== INITIAL_EPOCH) this.#track(this.#acknowledge(FINAL_EPOCH));
    await Promise.all(this.#requests);
    this.#finish();
    this.#end.resolve();
  }

  readonly #send = (): void => {
    this.#isPlanned = false;
    const isBusy = this.#requests.size > (this.#isFetching ? 1 : 0);
    if (this.#state !== "open" || isBusy) return;
    const room = this.#isFetching || this.#renewal === "due" ? 0 : this.#owner.room();
    if (room > 0) this.#track(this.#fetch(room));
    else if (this.#acknowledgements.size > 0 || this.#renewal === "due")
      this.#track(this.#acknowledge(this.#nextEpoch()));
  };

  #track(request: Promise<void>): void {
    const failed = (error: unknown): void => {
      this.#finish();
      this.#end.reject(error);
    };
    const tracked = request.catch(failed).finally(() => {
      this.#requests.delete(tracked);
      this.wake();
    });
    this.#requests.add(tracked);
  }

  #finish(): void {
    this.#state = "ended";
    this.#held.clear();
    this.#cancelRenewal();
    this.#client?.close();
  }

  async #fetch(maxRecords: number): Promise<void> {
    const limits = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: FETCH_BYTES_MAX, maxRecords, batchSize: maxRecords };
    const request = {
      ...this.#request(this.#nextEpoch()),
      ...limits,
      shareAcquireMode: RECORD_LIMIT_MODE,
      forgottenTopicsData: [],
    };
    this.#isFetching = true;
    const call = { request: shareFetchRequest, response: shareFetchResponse };
    const fetched = await this.#call(async (client) => {
      const response = await client.call(call, request);
      refuseError(response.errorCode, this.route.name, response.errorMessage);
      const own = response.responses[0]?.partitions[0];
      refuseError(own?.errorCode || (own?.acknowledgeErrorCode ?? 0), this.route.name);
      this.#leaseMs = response.acquisitionLockTimeoutMs;
      return own;
    });
    this.hasWorked = true;
    const deliveries = fetched === undefined ? [] : await this.#deliveriesOf(fetched);
    this.#isFetching = false;
    if (this.#state !== "open" || deliveries.length === 0) return;
    this.#planRenewal();
    this.#owner.onDelivery(deliveries);
  }

  async #acknowledge(epoch: number): Promise<void> {
    const isRenewAck = this.#renewal === "due" && epoch !== FINAL_EPOCH;
    if (isRenewAck) {
      for (const offset of this.#held) this.#acknowledgements.set(offset, Acknowledgement.RENEW);
      this.#renewal = "none";
      if (this.#held.size > 0) this.#planRenewal();
    }
    const request = { ...this.#request(epoch), isRenewAck };
    await this.#call(async (client) => {
      const call = { request: shareAcknowledgeRequest, response: shareAcknowledgeResponse };
      const response = await client.call(call, request);
      refuseError(response.errorCode, this.route.name, response.errorMessage);
      refuseError(response.responses[0]?.partitions[0]?.errorCode ?? 0, this.route.name);
    });
  }

  #planRenewal(): void {
    if (this.#renewal !== "none") return;
    this.#renewal = "planned";
    this.#cancelRenewal = this.#owner.clock.after(this.#leaseMs / RENEWALS_PER_LEASE, () => {
      this.#renewal = this.#held.size > 0 ? "due" : "none";
      this.wake();
    });
  }

  #nextEpoch(): number {
    const epoch = this.#epoch;
    this.#epoch = epochAfter(epoch);
    return epoch;
  }

  /** Takes the pending acknowledgements. */
  #request(shareSessionEpoch: number) {
    const partitions = [
      { partitionIndex: this.route.index, acknowledgementBatches: batchesOf(this.#acknowledgements) },
    ];
    this.#acknowledgements = new Map();
    this.#unconfirmed.push([]);
    const topics = [{ topicId: this.route.topic.place.id, partitions }];
    return { groupId: this.#shares.groupId, memberId: this.#memberId, shareSessionEpoch, topics };
  }

  /** Responses come in the order of the requests. */
  async #call<Result>(send: (client: Client) => Promise<Result>): Promise<Result> {
    const { name } = this.route;
    const onOwnClient = (client: Client): Promise<Result> => {
      this.#client ??= client;
      // It would start the group at the latest job, and drop jobs at its delivery limit.
      if (client.versionOf(describeQueueRequest) < 0) throw new ConnectionLost(`the leader of ${name} ${NO_QUEUES}`);
      if (client === this.#client && !this.isEnded) return send(client);
      client.close();
      throw new ConnectionLost("the connection of the share session is closed");
    };
    const channel = `share session ${this.#memberId}`;
    const result = await this.#shares.link.operations.run(
      (operation) => operation.call(this.route, channel, onOwnClient, WAIT_MS),
      undefined,
      this.#state === "closing" ? CLOSE_MS_MAX : undefined,
    );
    if (!this.isEnded) this.#unconfirmed.shift();
    return result;
  }

  async #deliveriesOf({ acquiredRecords: ranges, records: bytes }: Fetched): Promise<Delivery[]> {
    if (ranges.length === 0) return [];
    const { codecs, crc32c } = this.#shares.link.encoding;
    const wish = { topic: this.route.topic.place, partition: this.route.index, from: ranges[0]!.firstOffset };
    const run = shareRunOf(wish, bytes, crc32c);
    if (run instanceof KafkaError) throw run;
    if (run.next <= ranges.at(-1)!.lastOffset) throw damaged(wish, run.next, "its CRC does not match");
    const records = new RunRecords<Uint8Array>(run, {
      from: wish.from as Offset,
      codecs,
      takeField: (all, start, end) => new Uint8Array(all.subarray(start, end)),
      isOver: () => false,
      damaged: (offset, reason) => damaged(wish, offset, reason),
    });
    const deliveries: Delivery[] = [];
    let batchAt = 0;
    let record: StoredRecord | null = null;
    for (const { deliveryCount, firstOffset, lastOffset } of ranges) {
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        while ((record === null || record.offset < offset) && !records.isAtEnd) {
          record = records.next();
          if (record === null && !records.isAtEnd) await records.unpackOffLoop();
        }
        // A lease that has run out can return to the fetch of this session, which is as good as a renewal.
        if (this.#held.has(offset) || this.#acknowledgements.has(offset)) continue;
        if (record?.offset !== offset) this.#acknowledgements.set(offset, Acknowledgement.GAP);
        else {
          this.#held.add(offset);
          while (nextOffsetOf(bytes, run.spans[batchAt]!.start) <= offset) batchAt++;
          const leaderEpoch = leaderEpochOf(bytes, run.spans[batchAt]!.start);
          const delivery = { session: this, record, leaderEpoch, deliveryCount };
          if (this.#finished.get(offset) === leaderEpoch) this.acknowledge(delivery, Acknowledgement.ACCEPT);
          else deliveries.push(delivery);
        }
      }
    }
    return deliveries;
  }
}

function batchesOf(types: ReadonlyMap<number, Acknowledgement>): AcknowledgementBatch[] {
  const batches: { firstOffset: number; lastOffset: number; acknowledgeTypes: [Acknowledgement] }[] = [];
  for (const offset of Float64Array.from(types.keys()).sort()) {
    const type = types.get(offset)!;
    const last = batches.at(-1);
    if (last?.lastOffset === offset - 1 && last.acknowledgeTypes[0] === type) last.lastOffset = offset;
    else batches.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] });
  }
  return batches;
}
