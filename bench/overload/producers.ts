/** Producers that keep five requests in flight, as Kafka's clients do, and never retry. */
import { connect } from "node:net";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { decode, encode } from "../../engine/core/wire/codec.ts";
import { FrameSplitter, joinFrame } from "../../engine/core/wire/frame_splitter.ts";
import { requestHeader } from "../../engine/core/wire/headers.ts";

const VERSION = 7;
const IN_FLIGHT = 5;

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
export function produce(port: number, frame: Buffer, endMs: number, tally: Tally): Promise<void> {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true });
  const splitter = new FrameSplitter();
  let pending = 0;
  let written = Promise.resolve();
  const send = (): void => {
    pending++;
    tally.sent++;
    // One write at a time, or the runtime would copy them all.
    written = written.then(() => new Promise((resolve) => socket.write(frame, () => resolve())));
  };
  for (let count = 0; count < IN_FLIGHT; count++) send();
  socket.on("data", (chunk: Buffer) => {
    splitter.push(chunk);
    for (let next = splitter.next(); next !== null; next = splitter.next()) {
      const { bytes, end, start } = joinFrame(next);
      const { responses } = decode(produceResponse, VERSION, bytes, start + 4, end);
      if (responses[0]!.partitionResponses[0]!.errorCode === 0) tally.acknowledged++;
      if (performance.now() < endMs) send();
      if (--pending === 0) socket.destroy();
    }
  });
  socket.setTimeout(120_000, () => socket.destroy()).on("error", () => {});
  return new Promise((resolve) =>
    socket.on("close", () => {
      if (pending > 0) tally.closed++;
      resolve();
    }),
  );
}
