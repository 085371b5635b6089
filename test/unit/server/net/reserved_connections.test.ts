import { expect, test } from "bun:test";
import { parseBrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import { SILENT_LOGGER } from "../../../../engine/io/logger.ts";
import { SYSTEM_BUFFERS } from "../../../../engine/io/net.ts";
import { SimulatedNet } from "../../../support/simulated/net_simulated.ts";
import { claimsToBePeer } from "../../../../engine/server/kafka/peer_connections.ts";
import { Admission } from "../../../../engine/server/net/admission.ts";
import type { AdmittedConnection } from "../../../../engine/server/net/admission.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

/** An echo server with descriptors for 16 connections, of which 2 are reserved. */
function open(properties: [string, string][] = [], { authenticates = false, listener = "A" } = {}) {
  const served: AdmittedConnection[] = [];
  const net = new SimulatedNet();
  const clock = new ManualClock();
  const { config } = parseBrokerConfig(new Map(properties));
  net.connectionsMax = 16;
  const admission: Admission = new Admission({
    net,
    clock,
    logger: SILENT_LOGGER,
    config: () => config!,
    listeners: ["A"],
    closeIdlest() {},
    peers: { listener, connectionsMax: () => 2, claimsToBePeer },
    authenticates: () => authenticates,
    serve: (socket, client) => {
      served.push(client);
      return {
        onData: (bytes) => void socket.write(bytes, 0, bytes.length),
        onWritable() {},
        onEnd() {},
        onClose: () => admission.left(client),
      };
    },
  });
  net.listen({ host: "", port: 1, buffers: SYSTEM_BUFFERS, accept: (socket) => admission.arrive(socket, "A") });
  const arrive = (clientId: string) => {
    const peer = net.connect(1);
    for (const byte of [...Buffer.alloc(13), clientId.length, ...Buffer.from(clientId)])
      peer?.send(Uint8Array.of(byte));
    return {
      peer,
      state: peer?.isClosed !== false ? "closed" : peer.available === 14 + clientId.length ? "served" : "waits",
    };
  };
  return { admission, arrive, clock, net, served };
}

test("brokers get in when clients have all other descriptors, also past silent ones", () => {
  const { admission, arrive, clock, net } = open();
  expect(Array.from({ length: 20 }, () => arrive("app")).filter(({ state }) => state === "served")).toHaveLength(14);
  const silent = Array.from({ length: 5 }, () => net.connect(1)!);
  const first = arrive("broker-2");
  expect([first.state, silent.filter(({ isClosed }) => !isClosed).length]).toEqual(["served", 1]);
  clock.advance(5_001);
  admission.sweep();
  expect(silent.every(({ isClosed }) => isClosed)).toBe(true);
  expect(["broker-3-fetcher-0", "broker-4"].map((id) => arrive(id).state)).toEqual(["served", "closed"]);
  first.peer!.close();
  expect(arrive("broker-4").state).toBe("served");
});

test("brokers do not wait for max.connections", () => {
  const { arrive } = open([["max.connections", "1"]]);
  expect(["app", "app", "broker-2", "broker-app"].map((id) => arrive(id).state)).toEqual([
    "served",
    "waits",
    "served",
    "waits",
  ]);
});

test("a broker's client id gives nothing on another listener than the brokers'", () => {
  const { arrive } = open([["max.connections", "1"]], { listener: "B" });
  expect(["app", "broker-2"].map((id) => arrive(id).state)).toEqual(["served", "waits"]);
});

test.each([
  ["max.connections", 1],
  ["the descriptors", 14],
])("beyond %s, clients that claim to be brokers and never authenticate keep no broker out", (_, clients) => {
  const { admission, arrive, served } = open([["max.connections", String(clients)]], { authenticates: true });
  for (let count = 0; count < clients; count++) arrive("app");
  const claimants = Array.from({ length: 5 }, () => arrive("broker-7").peer!);
  const broker = arrive("broker-2");
  expect([broker.state, admission.decide(served.at(-1)!, "peer")]).toEqual(["served", true]);
  claimants.push(arrive("broker-7").peer!);
  expect([claimants.filter(({ isClosed }) => !isClosed).length, broker.peer!.isClosed]).toEqual([1, false]);
});
