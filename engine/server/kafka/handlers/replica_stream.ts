/** ReplicaStream (1002): connects a LeaderStream to a follower's connection. It needs a replica fetch's permissions. */
import { LeaderStream } from "../../../cluster/replication/stream/leader_stream.ts";
import type { PlannedFrame, StreamRequest } from "../../../cluster/replication/stream/leader_stream.ts";
import { ErrorCode, errorName } from "../../../core/model/error_code.ts";
import type { LeaderEpoch } from "../../../core/model/offsets.ts";
import { replicaStreamRequest, replicaStreamResponse } from "../../../core/wire/api/1002_replica_stream.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { encodeInto } from "../../../core/wire/codec.ts";
import { PUSH_CORRELATION_ID } from "../../../core/wire/own_tags.ts";
import type { Writer } from "../../../core/wire/writer.ts";
import { NO_ANSWER } from "../../net/exchange.ts";
import { ACT_IN_CLUSTER } from "../../security/needs.ts";
import { Call, MessageReply, decodeBody } from "../call.ts";
import type { Caller, Reply, ServedApi } from "../call.ts";
import { GatheredRecords } from "../gathered_records.ts";

const OFFSETS_DELAY_MS = 25;
/** Consumers that read from followers wait for the high watermark. */
const READ_OFFSETS_DELAY_MS = 1;

const DENIED = "a replication stream needs CLUSTER_ACTION";
const STREAMS = new WeakMap<Caller, LeaderStream>();

export const replicaStream: ServedApi = {
  api: findApi(replicaStreamRequest.apiKey)!,
  isPipelined: false,
  serve(call, frame, bodyAt) {
    const request = decodeBody(replicaStreamRequest, call, frame, bodyAt);
    const errorCode = refusalOf(call);
    call.holdsBytes = false;
    if (errorCode === ErrorCode.NONE) receive(call, request);
    else if (!request.isHeartbeat) return call.caller.abort(`a replication stream is refused: ${errorName(errorCode)}`);
    if (!request.isHeartbeat) return call.answer(NO_ANSWER);
    call.answer(new MessageReply(replicaStreamResponse, { errorCode, wantsReceipt: false, entries: [], detached: [] }));
  },
};

function receive(call: Call, request: StreamRequest): void {
  const { store } = call.services;
  const stream = STREAMS.get(call.caller) ?? open(call, request);
  stream.receive(request);
  for (const { leaderEpoch, leaderId, partition: index, topicId } of request.successors) {
    const partition = store.partitions.findById(topicId, index);
    if (partition === undefined) continue;
    store.yieldTo(partition, { leaderId, leaderEpoch: leaderEpoch as LeaderEpoch }, stream);
  }
}

function refusalOf(call: Call): ErrorCode {
  if (!isAllowed(call)) return ErrorCode.CLUSTER_AUTHORIZATION_FAILED;
  return call.services.store.config.flag("replica.stream.enable") ? ErrorCode.NONE : ErrorCode.UNSUPPORTED_VERSION;
}

function isAllowed(call: Call): boolean {
  return call.services.access?.permissionsOf(call).allow(ACT_IN_CLUSTER) ?? true;
}

function open(first: Call, request: StreamRequest): LeaderStream {
  const { caller } = first;
  const { clock, store } = first.services;
  const hasReaders = store.config.effectiveText("replica.selector.class") !== null;
  const stream = new LeaderStream(request, {
    clock,
    findPartition: (topicId, index) => store.partitions.findById(topicId, index),
    offsetsDelayMs: hasReaders ? READ_OFFSETS_DELAY_MS : OFFSETS_DELAY_MS,
    onReady: () => caller.push!(push),
    onOverrun: () => caller.abort("a follower keeps attaching partitions, and reads no frames"),
  });
  const push: FramePush = new FramePush(first, stream);
  caller.onceClosed("replication stream", () => stream.close());
  STREAMS.set(caller, stream);
  return stream;
}

/** Frames are planned only when the connection can send, so they grow under load and never queue in memory. */
class FramePush extends Call implements Reply {
  readonly #stream: LeaderStream;

  constructor({ caller, header, services }: Call, stream: LeaderStream) {
    super(services, caller, { ...header, correlationId: PUSH_CORRELATION_ID, frameBytes: 0 });
    this.#stream = stream;
    this.holdsBytes = false;
  }

  override get reply(): Reply {
    return this;
  }

  override writeAnswer(writer: Writer): void {
    if (isAllowed(this)) this.writeBody(writer);
    else queueMicrotask(() => this.caller.abort(DENIED));
  }

  writeBody(writer: Writer): void {
    const frame = this.#stream.takeFrame();
    if (frame !== null) this.#writeFrame(writer, frame);
  }

  #writeFrame(writer: Writer, { detached, entries: planned, wantsReceipt }: PlannedFrame): void {
    const { replicationThrottle, scratch } = this.services;
    const gathered = new GatheredRecords(scratch);
    const entries = planned.map(({ handle, highWatermark, logStartOffset, partition, range }) => {
      if (range !== null) replicationThrottle.sent(partition, range.length);
      return { handle, highWatermark, logStartOffset, records: range && gathered.recordsOf([range], range.length) };
    });
    writer.beginFrame();
    writer.int32(this.correlationId);
    writer.uvarint(0);
    encodeInto(writer, replicaStreamResponse, this.version, { errorCode: 0, wantsReceipt, entries, detached });
    writer.endFrame();
  }
}
