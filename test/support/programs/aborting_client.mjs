/** Just enough of a Kafka client to abort transactions, for programs that have no package but `millrace`. */
import { ok } from "node:assert";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const API = { produce: 0, findCoordinator: 10, initProducerId: 22, addPartitionsToTxn: 24, endTxn: 26 };
/** The coordinator is loading, is not there yet, or is still ending the previous transaction. */
const RETRIABLE = [14, 15, 16, 51];
const RETRY_MS = 2;
const ATTEMPTS_MAX = 30_000;
const TIMEOUT_MS = 600_000;
const TRANSACTIONAL = 0x10;

const join = (...parts) => Buffer.concat(parts);
const int = (bytes, value) =>
  Buffer.from(
    BigInt.asUintN(8 * bytes, BigInt(value))
      .toString(16)
      .padStart(2 * bytes, "0"),
    "hex",
  );
const string = (text) => join(int(2, text.length), Buffer.from(text));
const sized = (bytes) => join(int(4, bytes.length), bytes);
/** With a varint of one byte, so for fewer than 64 bytes. */
const short = (bytes) => join(int(1, 2 * bytes.length), bytes);
const ofPartitionZero = (topic) => join(int(4, 1), string(topic), int(4, 1), int(4, 0));

function crc32c(bytes) {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc;
}

function batchOf(producer, sequence, key, value) {
  const record = short(join(int(3, 0), short(Buffer.from(key)), short(Buffer.from(JSON.stringify(value))), int(1, 0)));
  const now = int(8, Date.now());
  const checked = join(int(2, TRANSACTIONAL), int(4, 0), now, now, producer, int(4, sequence), int(4, 1), record);
  return join(int(8, 0), sized(join(int(4, -1), int(1, 2), int(4, crc32c(checked)), checked)));
}

/** Calls must not overlap. `send` writes one short record to partition 0. */
export async function abortingClient(port, transactionalId) {
  const socket = connect({ host: "127.0.0.1", port, noDelay: true });
  const chunks = socket[Symbol.asyncIterator]();
  await once(socket, "connect");

  /** A negative `errorAt` counts from the end of the response. */
  async function call(api, version, body, errorAt) {
    for (let attempt = 0; ; attempt++) {
      socket.write(sized(join(int(2, api), int(2, version), int(4, 0), string("test"), body)));
      let frame = Buffer.alloc(0);
      while (frame.length < 4 || frame.length < 4 + frame.readInt32BE(0))
        frame = join(frame, (await chunks.next()).value);
      const response = frame.subarray(8);
      const errorCode = response.subarray(errorAt).readInt16BE(0);
      if (errorCode === 0) return response;
      ok(RETRIABLE.includes(errorCode) && attempt < ATTEMPTS_MAX, `request ${api} failed with error ${errorCode}`);
      await sleep(RETRY_MS);
    }
  }

  const id = string(transactionalId);
  await call(API.findCoordinator, 1, join(id, int(1, 1)), 4);
  const producer = (await call(API.initProducerId, 0, join(id, int(4, TIMEOUT_MS)), 4)).subarray(6);
  const sequences = new Map();
  return {
    async send(topic, key, value) {
      const sequence = sequences.get(topic) ?? 0;
      sequences.set(topic, sequence + 1);
      await call(API.addPartitionsToTxn, 0, join(id, producer, ofPartitionZero(topic)), -2);
      const records = sized(batchOf(producer, sequence, key, value));
      await call(API.produce, 3, join(id, int(2, -1), int(4, TIMEOUT_MS), ofPartitionZero(topic), records), -22);
    },
    abort: () => call(API.endTxn, 0, join(id, producer, int(1, 0)), 4),
    close: () => socket.destroy(),
  };
}
