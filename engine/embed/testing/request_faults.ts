import { SERVED_APIS } from "../../server/kafka/apis.ts";
import { Call, MessageReply } from "../../server/kafka/call.ts";
import type { Reply, ServedApi } from "../../server/kafka/call.ts";
import { requireKnown, requireOneOf } from "../../database/options.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { UsageError } from "../../core/model/errors.ts";
import { produceRequest, produceResponse } from "../../core/wire/api/00_produce.ts";
import { decode, encode } from "../../core/wire/codec.ts";
import { joinFrame } from "../../core/wire/frame_splitter.ts";
import type { Frame } from "../../core/wire/frame_splitter.ts";
import type { ValueOf } from "../../core/wire/schema.ts";
import { Writer } from "../../core/wire/writer.ts";
import { NO_ANSWER } from "../../server/net/exchange.ts";
import type { ErrorName, FaultOptions, LostAnswerOptions } from "./api.ts";
import { requireWhole } from "./whole_number.ts";

const FAULTY_APIS: readonly string[] = ["Produce", "OffsetCommit", "TxnOffsetCommit", "EndTxn"];
const OPTIONS = { topic: null, partition: null, times: null };
const ERROR_CODE_MAX = 32767;

interface Fault extends FaultOptions {
  readonly api: string;
  /** Null drops the response. */
  readonly errorCode: number | null;
  left: number;
}

type Produce = ValueOf<typeof produceRequest>;

/** Pending faults, oldest first. They intercept requests, so the handlers need no fault injection code. */
export class RequestFaults {
  /** Replaces a broker's default API table. */
  readonly apis = SERVED_APIS.map((served): ServedApi =>
    !FAULTY_APIS.includes(served.api.name)
      ? served
      : { ...served, serve: (call, frame, bodyAt) => this.#serve(served, call, frame, bodyAt) },
  );
  readonly #faults = new Set<Fault>();

  get count(): number {
    return [...this.#faults].reduce((sum, { left }) => sum + left, 0);
  }

  fail(error: ErrorName | number, options: FaultOptions): void {
    requireKnown(options, OPTIONS);
    const code: number = typeof error === "string" ? ErrorCode[error] : error;
    if (!Number.isInteger(code) || code === 0 || code < -1 || code > ERROR_CODE_MAX) {
      throw new UsageError(`error ${error}: give a name such as NOT_ENOUGH_REPLICAS, or its number`);
    }
    this.#add("Produce", code, options);
  }

  lose(options: LostAnswerOptions): void {
    requireKnown(options, { ...OPTIONS, api: null });
    const { api = "Produce", partition, topic } = options;
    requireOneOf("api", api, FAULTY_APIS);
    if (api !== "Produce" && (topic ?? partition) !== undefined) {
      throw new UsageError(`topic and partition go with Produce only: leave them out for ${api}`);
    }
    this.#add(api, null, options);
  }

  clear(): void {
    this.#faults.clear();
  }

  #add(api: string, errorCode: number | null, options: FaultOptions): void {
    const { partition = 0, times = 1, topic = "" } = options;
    if (typeof topic !== "string") throw new UsageError("topic: give its name");
    requireWhole("partition", partition, 0);
    requireWhole("times", times, 1);
    this.#faults.add({ ...options, api, errorCode, left: times });
  }

  #serve(served: ServedApi, call: Call, frame: Frame, bodyAt: number): void {
    const waiting = [...this.#faults].filter(({ api }) => api === call.api.name);
    const request = waiting.length > 0 && call.api.name === "Produce" ? produceIn(call, frame, bodyAt) : null;
    const fault = waiting.find((one) => request === null || topicsOf(call, request, one, true).length > 0);
    if (fault === undefined) return served.serve(call, frame, bodyAt);
    if (--fault.left === 0) this.#faults.delete(fault);
    if (fault.errorCode !== null) return refuse(served, call, request!, fault);
    served.serve(new Relay(call, () => call.caller.abort("the test drops a response")), frame, bodyAt);
  }
}

/** A call whose reply goes to a function, and not to the client. */
class Relay extends Call {
  readonly #take: (reply: Reply) => void;

  constructor({ caller, header, services }: Call, take: (reply: Reply) => void) {
    super(services, caller, header);
    this.#take = take;
  }

  override answer(reply: Reply): void {
    this.#take(reply);
  }
}

function produceIn(call: Call, frame: Frame, bodyAt: number): Produce {
  const { bytes, end, start } = joinFrame(frame);
  return decode(produceRequest, call.version, bytes, start + bodyAt - frame.start, end);
}

/** Returns the partitions that match the fault if `isMatch`, otherwise the remaining ones. */
function topicsOf(call: Call, request: Produce, fault: Fault, isMatch: boolean): Produce["topicData"] {
  return request.topicData.flatMap((topic) => {
    const name = call.services.store.image.topicById(topic.topicId)?.name ?? topic.name;
    const partitionData = topic.partitionData.filter(
      ({ index }) => ((fault.topic ?? name) === name && (fault.partition ?? index) === index) === isMatch,
    );
    return partitionData.length === 0 ? [] : { ...topic, partitionData };
  });
}

/** The handler gets the rest of the request, and the errors are added to its response. */
function refuse(served: ServedApi, call: Call, request: Produce, fault: Fault): void {
  const matched = topicsOf(call, request, fault, true);
  const relay: Relay = new Relay(call, (reply) => {
    if (reply === NO_ANSWER) return call.caller.abort("an error with acks=0");
    const writer = new Writer();
    reply.writeBody(writer, call);
    const response = decode(produceResponse, call.version, writer.take());
    const responses = request.topicData.map(({ name, topicId }) => {
      const isSame = (other: { name: string; topicId: string }) => other.name === name && other.topicId === topicId;
      const errors = (matched.find(isSame)?.partitionData ?? []).map(({ index }) => ({
        index,
        errorCode: fault.errorCode!,
        baseOffset: -1,
      }));
      const others = response.responses.find(isSame)?.partitionResponses ?? [];
      return { name, topicId, partitionResponses: [...others, ...errors] };
    });
    call.write = relay.write;
    call.answer(new MessageReply(produceResponse, { ...response, responses }));
  });
  const topicData = topicsOf(call, request, fault, false);
  const bytes = encode(produceRequest, call.version, { ...request, topicData });
  served.serve(relay, { bytes, start: 0, end: bytes.length, length: bytes.length, rest: [] }, 0);
}
