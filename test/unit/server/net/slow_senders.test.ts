/** A server with 1 MiB for requests, and clients that are slow, silent or parked. */
import { expect, test } from "bun:test";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import type { Frame } from "../../../../engine/core/wire/frame_splitter.ts";
import type { Writer } from "../../../../engine/core/wire/writer.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { SYSTEM_BUFFERS } from "../../../../engine/io/net.ts";
import { SimulatedNet } from "../../../support/simulated/net_simulated.ts";
import { Connection } from "../../../../engine/server/net/connection.ts";
import { Server } from "../../../../engine/server/net/server.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const PARKED_BYTES = 270_000;

/** Responds with one byte. A request of PARKED_BYTES stays parked until the server calls `onHurry`. */
class Protocol extends Connection {
  protected isPipelined = () => true;
  protected onTurnEnded() {}
  protected onColdRead() {}
  protected onClosed() {}
  protected dispatch({ length }: Frame) {
    const call = {
      header: { frameBytes: length + 4 },
      takenUpAt: this.activeAt,
      reply: null as object | null,
      isDoneWithBytes: true,
      holdsBytes: true,
      streamAt: 0,
      onAbandoned: null,
      writeAnswer: (writer: Writer) => writer.raw(Uint8Array.of(1)),
      onHurry: (): void => {
        call.reply = {};
        this.answered(call);
      },
    };
    if (length !== PARKED_BYTES) call.onHurry();
    return call;
  }
}

test.each([
  { clients: "slow", length: 500_000, sent: 50_000, trickles: true, losesSome: false },
  { clients: "slow after a fast start", length: 500_000, sent: 300_000, trickles: true, losesSome: true },
  { clients: "silent", length: 500_000, sent: 300_000, trickles: false, losesSome: true },
  { clients: "parked", length: PARKED_BYTES, sent: PARKED_BYTES, trickles: false, losesSome: false },
])("$clients clients give way to a large request", async ({ length, losesSome, sent, trickles }) => {
  const net = new SimulatedNet();
  const clock = new ManualClock();
  const { config } = parseBrokerConfig(new Map([["queued.max.request.bytes", "1048576"]]));
  const server = new Server({
    net,
    clock,
    logger: SILENT_LOGGER,
    config: () => config!,
    listeners: ["A"],
    onSweep() {},
    connect: (host, socket) => new Protocol(host, socket),
  });
  server.listen("A", { host: "", port: 1, buffers: SYSTEM_BUFFERS });
  const begin = (declared: number, bytes: number) => {
    const peer = net.connect(1)!;
    const prefix = Buffer.alloc(4);
    prefix.writeInt32BE(declared);
    peer.send(prefix);
    for (let at = 0; at < bytes; at += 1_000) peer.send(new Uint8Array(1_000));
    return peer;
  };
  const others = Array.from({ length: 10 }, () => begin(length, sent));
  const small = begin(1_000, 1_000);
  const large = begin(900_000, 900_000);
  expect([small.available, large.available]).toEqual([1, 0]);
  for (let sweeps = 0; sweeps < 240 && large.available === 0; sweeps++) {
    expect(server.requestMemory.pendingRequestBytes).toBeLessThan(1_048_576);
    if (trickles) for (const peer of others) peer.send(new Uint8Array(10));
    clock.advance(500);
    await new Promise(setImmediate);
  }
  expect([large.available, others.some(({ isClosed }) => isClosed)]).toEqual([1, losesSome]);
});
