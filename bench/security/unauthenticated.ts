/**
 * Measures what unauthenticated clients cost a broker that this run starts: memory per connection, and a producer's p99
 * latency while they connect, relative to its p99 just before.
 */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { USERS } from "../../test/support/broker/secured.ts";
import { RAW_CLIENTS } from "../../test/support/broker/raw_clients.ts";
import type { RawClient } from "../../test/support/broker/raw_clients.ts";
import { identityProvider } from "../../test/support/identity_provider.ts";
import { newDir } from "../load/targets.ts";
import { SLICE_MS, load, newTopic, startSecured } from "./sides.ts";
import type { Run, SecuredTarget } from "./sides.ts";
import { median } from "../../engine/tools/bench/statistics.ts";

const HELD = 1_000;
const CONNECTIONS_PER_SECOND = 500;
const PRODUCER = { mode: "produce", "batch-bytes": 170, "value-bytes": 100, rate: 5_000, "in-flight": 100 };

export async function unauthenticated(run: Run): Promise<void> {
  const properties = {
    ...identityProvider(newDir(null, "keys")).propertiesFor("sasl_ssl"),
    "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
    "listener.name.sasl_ssl.plain.sasl.jaas.config": USERS,
  };
  for (const [name, connect] of Object.entries(RAW_CLIENTS)) {
    const target = await startSecured(run, "millrace", "SASL_SSL", properties);
    const kibEach = await memoryOfEach(target, connect);
    run.tell(`unauthenticated: ${name}`, { kibEach, ...(await delayOfOthers(run, target, connect)) });
    await target.kill();
  }
}

async function memoryOfEach({ pid, securedPort }: SecuredTarget, connect: RawClient): Promise<number> {
  const sockets: Socket[] = [];
  const kibWith = async (count: number) => {
    for (let made = 0; made < count; made++) sockets.push(await connect(securedPort));
    return Number(/^RssAnon:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]);
  };
  // The first connections make the broker load and compile its code.
  const before = await kibWith(HELD / 5);
  const after = await kibWith(HELD);
  for (const socket of sockets) socket.destroy();
  return (after - before) / HELD;
}

async function delayOfOthers({ rounds }: Run, target: SecuredTarget, connect: RawClient) {
  const topic = await newTopic(target);
  const p99 = async () => (await load({ target, port: target.port }, { ...PRODUCER, topic })).latencyUs.p99;
  await p99();
  const pairs: [number, number][] = [];
  while (pairs.length < rounds) {
    const usual = await p99();
    const [during, sockets] = await Promise.all([p99(), stream(() => connect(target.securedPort))]);
    for (const socket of sockets) socket.destroy();
    pairs.push([usual, during]);
  }
  return {
    usualP99Us: median(pairs.map(([usual]) => usual)),
    p99Us: median(pairs.map(([, during]) => during)),
    ratio: median(pairs.map(([usual, during]) => during / usual)),
  };
}

async function stream(come: () => Promise<Socket>): Promise<Socket[]> {
  const sockets: Promise<Socket>[] = [];
  const began = performance.now();
  for (let ms = 0; ms < SLICE_MS; ms = performance.now() - began) {
    while (sockets.length < (ms * CONNECTIONS_PER_SECOND) / 1000) sockets.push(come());
    await Bun.sleep(1);
  }
  return Promise.all(sockets);
}
