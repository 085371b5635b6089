/**
 * WriteTxnMarkers (27), versions 1-2: writes the end of transactions into partitions. Brokers send it
 * among themselves; here it comes from an administrator who ends a transaction that its coordinator has
 * forgotten (AbortTransaction).
 *
 * - Each partition is answered by itself, when its marker is durable. UNKNOWN_TOPIC_OR_PARTITION,
 *   INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED (the coordinator epoch is older than one seen),
 *   UNKNOWN_SERVER_ERROR for a producer that cannot be, as in Kafka.
 * - A coordinator sends the markers of all its transactions over one connection, and responses leave in
 *   order. So requests are pipelined, and a partition that is slow to commit is REQUEST_TIMED_OUT before it
 *   holds up others. Below min.insync.replicas it is NOT_ENOUGH_REPLICAS. Coordinators retry both.
 * - A marker that may be late closes its connection (server/coordinators/transaction/late_requests.ts).
 * - From version 2 on the marker says by which transaction.version its producer acts (KIP-1228).
 */
import type { TransactionEnd } from "../../../storage/segment/control_record.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { commitMarker } from "../../coordinators/transaction/marker_append.ts";
import type { TopicPartition } from "../../coordinators/transaction/transaction.ts";
import {
  writeTxnMarkersRequest, writeTxnMarkersResponse,
} from "../../../core/wire/api/27_write_txn_markers.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { servedApi } from "../call.ts";
import type { AnswerOf, Call, Caller } from "../call.ts";
import { whyMissing } from "../cluster_view.ts";
import { forGroups, once } from "../turns.ts";

type Request = ValueOf<typeof writeTxnMarkersRequest>;
type Marker = Request["markers"][number];

export const writeTxnMarkers = servedApi(
  findApi(writeTxnMarkersRequest.apiKey),
  writeTxnMarkersRequest,
  writeTxnMarkersResponse,
  handle,
);

/** How long a request waits for its markers to commit: alone, and once another one is queued behind it. */
const WAIT_MS_MAX = 10_000;
const QUEUED_WAIT_MS_MAX = 100;
/** By connection: shortens the wait of its latest request. */
const GIVE_WAY = new WeakMap<Caller, () => void>();

async function handle(request: Request, call: Call): Promise<AnswerOf<typeof writeTxnMarkersResponse>> {
  const { caller, services: { clock } } = call;
  const { promise: deadline, resolve: expire } = Promise.withResolvers<void>();
  const cancels = [clock.after(WAIT_MS_MAX, expire)];
  const giveWay = () => void cancels.push(clock.after(QUEUED_WAIT_MS_MAX, expire));
  GIVE_WAY.get(caller)?.();
  GIVE_WAY.set(caller, giveWay);
  try {
    return { markers: await forGroups(clock, request.markers, (marker) => writeAll(marker, call, deadline)) };
  } finally {
    for (const cancel of cancels) cancel();
    if (GIVE_WAY.get(caller) === giveWay) GIVE_WAY.delete(caller);
  }
}

async function writeAll(marker: Marker, call: Call, deadline: Promise<void>) {
  const { clock } = call.services;
  const { coordinatorEpoch, producerEpoch, producerId, transactionVersion } = marker;
  const committed = marker.transactionResult;
  const end = { producerId, producerEpoch, coordinatorEpoch, committed, transactionVersion };
  const named = once(marker.topics, ({ name }) => name);
  const topics = await forGroups(clock, named, async ({ name, partitionIndexes }) => ({
    name,
    partitions: await forGroups(clock, once(partitionIndexes), async (partitionIndex) => ({
      partitionIndex,
      errorCode: await write(end, { topic: name, index: partitionIndex }, call, deadline),
    })),
  }));
  return { producerId, topics };
}

async function write(
  end: TransactionEnd,
  { index, topic }: TopicPartition,
  { caller, services }: Call,
  deadline: Promise<void>,
): Promise<ErrorCode> {
  const { clock, store } = services;
  const partition = store.partitions.find(topic, index);
  if (partition === undefined) return whyMissing(services, store.image.topic(topic), index);
  if (end.producerId < 0 || end.producerEpoch < 0) return ErrorCode.UNKNOWN_SERVER_ERROR;
  if (services.transactions.lateRequests.isLateMarker(partition, end, caller.openedAt!)) {
    caller.abort("a transaction marker came on a connection that its sender may have abandoned");
    return ErrorCode.NOT_LEADER_OR_FOLLOWER;
  }
  return (await commitMarker(clock, partition, end, deadline)).errorCode;
}
