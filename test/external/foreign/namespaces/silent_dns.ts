/** Runs in a namespace whose name server is 127.0.0.1. Prints what completes while lookups get no answer. */
import { open } from "node:fs/promises";
import { availableParallelism } from "node:os";
import { resolve } from "../../../../engine/io/runtime/dial.ts";

const HEADER_BYTES = 12;
/** A pointer to the question's name, type A, class IN, a TTL of 0 and the address 192.0.2.1. */
const RESPONSE = Buffer.from("c00c00010001000000000004c0000201", "hex");

function responseTo(query: Buffer): Buffer {
  const question = query.subarray(HEADER_BYTES, query.indexOf(0, HEADER_BYTES) + 5);
  const isIpv4 = question.readUInt16BE(question.length - 4) === 1;
  const header = Buffer.from([query[0]!, query[1]!, 0x81, 0x80, 0, 1, 0, Number(isIpv4), 0, 0, 0, 0]);
  return Buffer.concat([header, question, ...(isIpv4 ? [RESPONSE] : [])]);
}

const asked = Promise.withResolvers<void>();
await Bun.udpSocket({
  hostname: "127.0.0.1",
  port: 53,
  socket: {
    data(socket, query, port, address) {
      asked.resolve();
      if (query.includes("known")) socket.send(responseTo(query), port, address);
    },
  },
});

for (let index = 0; index < 2 * availableParallelism(); index++) {
  resolve(`silent-${index}.test`).catch(() => console.log("a lookup timed out"));
}
await asked.promise;
const file = await open(process.argv[2]!, "r+");
await file.sync();
console.log("synced");
console.log((await resolve("known.test")).join());
process.exit(0);
