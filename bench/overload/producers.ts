/** Producers that keep five requests in flight, as Kafka's clients do, and never retry. */
import type { Socket } from "bun";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { decode, encode } from "../../engine/core/wire/codec.ts";
import { FrameSplitter, joinFrame } from "../../engine/core/wire/frame_splitter.ts";
import { requestHeader } from "../../engine/core/wire/headers.ts";
import { loadNative } from "../../native/native.ts";

const VERSION = 7;
const IN_FLIGHT = 5;
/** The Java producer's default. With the OS default, 1,000 producers on one machine exhaust its TCP memory. */
const SEND_BUFFER_BYTES = 128 * 1024;
const DRAIN_MS_MAX = 180_000;

export interface Tally {
  sent: number;
  closed: number;
  acknowledged: number;
}

export function produceFrame(name: string, records: Uint8Array): Buffer {
  const header = { requestApiKey: 0, requestApiVersion: VERSION, correlationId: 1, clientId: "overload" };
  const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData: [{ index: 0, records }] }] };
  const frame = Buffer.concat([
    Buffer.alloc(4),
    encode(requestHeader, 1, header),
    encode(produceRequest, VERSION, body),
  ]);
  frame.writeInt32BE(frame.length - 4);
  return frame;
}

/** Sends five requests, and one more for each response until `endMs`. Resolves when all have their response. */
export async function produce(port: number, frame: Buffer, endMs: number, tally: Tally): Promise<void> {
  const splitter = new FrameSplitter();
  const closed = Promise.withResolvers<void>();
  let requests = IN_FLIGHT;
  let responses = 0;
  let writtenBytes = 0;
  const drain = (socket: Socket): void => {
    for (let isTaken = true; isTaken && writtenBytes < requests * frame.length;) {
      const at = writtenBytes % frame.length;
      const taken = Math.max(0, socket.write(frame, at, frame.length - at));
      writtenBytes += taken;
      isTaken = at + taken === frame.length;
    }
  };
  const open = (socket: Socket): void => {
    loadNative().setSendBuffer((socket as unknown as { fd: number }).fd, SEND_BUFFER_BYTES);
    drain(socket);
  };
  const data = (socket: Socket, chunk: Buffer): void => {
    splitter.push(chunk);
    for (let next = splitter.next(); next !== null; next = splitter.next()) {
      const { bytes, end, start } = joinFrame(next);
      const [topic] = decode(produceResponse, VERSION, bytes, start + 4, end).responses;
      if (topic!.partitionResponses[0]!.errorCode === 0) tally.acknowledged++;
      if (performance.now() < endMs) requests++;
      if (++responses === requests) socket.end();
    }
    drain(socket);
  };
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port,
    socket: { open, drain, data, close: () => closed.resolve() },
  });
  const timer = setTimeout(() => socket.terminate(), Math.max(0, endMs - performance.now()) + DRAIN_MS_MAX);
  await closed.promise;
  clearTimeout(timer);
  tally.sent += requests;
  if (responses < requests) tally.closed++;
}
