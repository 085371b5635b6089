/**
 * Tests connection limits. Waiting connections are admitted in FIFO order, and the requests that they sent meanwhile
 * are served. Only connections over the per-IP limit are rejected.
 */
import { afterEach, expect, test } from "bun:test";
import { Client } from "../../../../engine/cluster/client/client.ts";
import { ConnectionLost } from "../../../../engine/cluster/client/connection_lost.ts";
import { incrementalAlterConfigs } from "../../../../engine/cluster/store/metadata_changes.ts";
import { LeapingClock } from "../../../support/leaping_clock.ts";
import { startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker, TestBrokerOptions } from "../../../support/broker/harness.ts";

const BROKER = 4;
const SET = 0;

const brokers: TestBroker[] = [];
const clients: Client[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  for (const running of brokers.splice(0)) await running.stop();
});

async function start(properties: Record<string, string>, options: TestBrokerOptions = {}): Promise<TestBroker> {
  const running = await startTestBroker({ ...options, properties });
  brokers.push(running);
  return running;
}

interface Caller {
  /** Resolves when the client has connected and received its first response. */
  readonly client: Promise<Client>;
  isIn: boolean;
}

/** Starts a connection without waiting for the broker to admit it. */
function call(running: TestBroker, listener = 0): Caller {
  const { port } = running.broker.addresses[listener]!;
  const client = Client.connect({ host: "127.0.0.1", port, clientId: "t" });
  const caller = { client, isIn: false };
  client.then(
    (connected) => {
      clients.push(connected);
      caller.isIn = true;
    },
    () => {},
  );
  return caller;
}

const waiting = (running: TestBroker, count: number) => () => running.broker.waitingCount === count;

test("beyond max.connections a client waits until another leaves, first come, first served", async () => {
  const running = await start({ "max.connections": "2" });
  const one = await call(running).client;
  const two = await call(running).client;
  const third = call(running);
  await until(waiting(running, 1), "the third waits");
  const fourth = call(running);
  await until(waiting(running, 2), "so does the fourth");
  one.close();
  await third.client;
  expect([fourth.isIn, running.broker.connectionCount]).toEqual([false, 2]);
  two.close();
  await fourth.client;
  expect(running.broker.waitingCount).toBe(0);
});

test("who gives up waiting leaves no place behind", async () => {
  const running = await start({ "max.connections": "1" });
  const one = await call(running).client;
  const gone = Promise.withResolvers<void>();
  const peer = await Bun.connect({
    hostname: "127.0.0.1",
    port: running.port,
    socket: { data() {}, close: () => gone.resolve() },
  });
  peer.write("the beginning of a request");
  await until(waiting(running, 1), "it waits");
  const next = call(running);
  await until(waiting(running, 2), "another waits behind it");
  peer.end();
  await gone.promise;
  await until(waiting(running, 1), "it is forgotten");
  one.close();
  await next.client;
});

test("everything sent while waiting is answered, also what the broker did not read at once", async () => {
  const running = await start({ "max.connections": "1" });
  const one = await call(running).client;
  const requests = 10_000;
  // ApiVersions 0: length, key, version, correlation id, no client id.
  const request = Buffer.from([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff]);
  const sent = Buffer.concat(Array.from({ length: requests }, () => request));
  let at = 0;
  let responseBytes = 0;
  let received = 0;
  const peer = await Bun.connect({
    hostname: "127.0.0.1",
    port: running.port,
    socket: {
      open: (socket) => void (at += socket.write(sent, at)),
      drain: (socket) => void (at += socket.write(sent.subarray(at))),
      data(_socket, bytes) {
        if (received === 0) responseBytes = 4 + bytes.readInt32BE();
        received += bytes.length;
      },
    },
  });
  await until(waiting(running, 1), "it waits");
  one.close();
  await until(() => received > 0 && received === requests * responseBytes, "all are answered");
  peer.end();
});

test("a limit that is raised while running lets in who waits, one that is lowered sends the idlest away", async () => {
  const clock = new LeapingClock();
  const running = await start({ "max.connections": "1" }, { clock });
  await call(running).client;
  const second = call(running);
  await until(waiting(running, 1), "the second waits");
  const allow = async (value: string): Promise<void> => {
    const configs = [{ name: "max.connections", configOperation: SET, value }];
    const change = { resourceType: BROKER, resourceName: "", configs };
    await incrementalAlterConfigs(running.store, [change], { validateOnly: false });
    clock.leap(1000);
  };
  await allow("2");
  await second.client;
  await allow("1");
  await until(() => running.broker.connectionCount === 1, "one has to go");
});

test("beyond max.connection.creation.rate clients come in later, and nobody is refused", async () => {
  const clock = new LeapingClock();
  const running = await start({ "max.connection.creation.rate": "1" }, { clock });
  // The rate limit allows a burst of ten seconds' worth of connections.
  const callers = Array.from({ length: 40 }, () => call(running));
  await until(() => running.broker.connectionCount + running.broker.waitingCount === 40, "all have come");
  expect(running.broker.waitingCount).toBeGreaterThan(20);
  await until(() => {
    clock.leap(1000);
    return callers.every(({ isIn }) => isIn);
  }, "all are in");
});

test("a listener has limits of its own, and that of the brokers is not held up by the others", async () => {
  const running = await start({
    listeners: "PLAINTEXT://127.0.0.1:0,CLIENTS://127.0.0.1:0,FEW://127.0.0.1:0",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT,FEW:PLAINTEXT",
    "max.connections": "2",
    "listener.name.few.max.connections": "1",
  });
  const PLAINTEXT = 0;
  const CLIENTS = 1;
  const FEW = 2;
  const few = await call(running, FEW).client;
  const another = call(running, FEW);
  await until(waiting(running, 1), "its only place is taken");
  await call(running, CLIENTS).client;
  const late = call(running, CLIENTS);
  await until(waiting(running, 2), "max.connections is reached");
  await call(running, PLAINTEXT).client;
  await until(() => few.isLost, "who was idle for longest goes");
  expect([another.isIn, late.isIn, running.broker.connectionCount]).toEqual([false, false, 2]);
});

test("too many of one address are turned away, and told in one line; overrides count", async () => {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (text: string) => void warnings.push(text), error() {} };
  const limits = { "max.connections.per.ip": "0", "max.connections.per.ip.overrides": "10.0.0.1:9, 127.0.0.1:1" };
  const running = await start(limits, { logger });
  const one = await call(running).client;
  await expect(call(running).client).rejects.toBeInstanceOf(ConnectionLost);
  await expect(call(running).client).rejects.toBeInstanceOf(ConnectionLost);
  await until(() => warnings.length > 0, "the warning");
  expect(warnings).toEqual(["connections were refused: max.connections.per.ip is reached"]);
  one.close();
  await until(() => running.broker.connectionCount === 0, "it is gone");
  await call(running).client;
});

test("a stop sends away who waits", async () => {
  const running = await start({ "max.connections": "1" });
  await call(running).client;
  const second = call(running);
  await until(waiting(running, 1), "the second waits");
  await running.broker.stop();
  await expect(second.client).rejects.toBeInstanceOf(ConnectionLost);
});
