/** Tests who gets the connections that a broker reserves for its peers, once clients have reached max.connections. */
import { afterEach, expect, test } from "bun:test";
import { Client } from "../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { USERS, credentials } from "../../support/broker/secured.ts";
import { Nodes } from "../../support/node/nodes.ts";

const PASSWORDS = { node: "n", alice: "wonder land", bob: 'b"ob' };
/** One broker with one fetcher. */
const RESERVED = 9;

let nodes: Nodes;
const clients: Client[] = [];
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await nodes.remove();
});

async function startFull(properties: Readonly<Record<string, string>>): Promise<void> {
  nodes = new Nodes(["controller", "broker"], {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": USERS,
    "listener.name.plaintext.max.connections": "1",
    ...properties,
  });
  await nodes.startAll();
  await logIn("alice", "app");
}

async function logIn(user: keyof typeof PASSWORDS, clientId: string): Promise<void> {
  const properties: Record<string, string> = {
    "security.protocol": "SASL_PLAINTEXT",
    ...credentials("PLAIN", user, PASSWORDS[user]),
  };
  const security = readClientSecurity((name) => properties[name] ?? null);
  // The clock ends the attempt of a client that is left waiting.
  const options = { host: "127.0.0.1", port: nodes.node(2).port, clientId, clock: new SystemClock() };
  clients.push(await Client.connect({ ...options, ...security }));
}

/** Returns how many of `count` connections with a broker's client id are served. */
async function admitted(user: keyof typeof PASSWORDS, count: number): Promise<number> {
  const before = clients.length;
  for (let left = count; left > 0; left--) await Promise.allSettled([logIn(user, "broker-7")]);
  return clients.length - before;
}

test("with an authorizer, only principals with ClusterAction get them", async () => {
  await startFull({ authorizer: "acl", "super.users": "User:ANONYMOUS;User:node;User:bob" });
  expect(await admitted("alice", RESERVED)).toBe(0);
  expect([await admitted("node", 1), await admitted("bob", RESERVED - 1)]).toEqual([1, RESERVED - 1]);
}, 180_000);

test("without one, other users than the broker's own get at most half of them", async () => {
  await startFull({});
  expect([await admitted("alice", RESERVED), await admitted("node", 5)]).toEqual([4, 5]);
}, 180_000);
