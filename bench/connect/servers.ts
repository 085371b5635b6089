/** The servers of suites/connect.ts and suites/queue.ts. */
import { join } from "node:path";
import { Cluster } from "../../engine/cluster/client/cluster.ts";
import { formatProperties } from "../../engine/core/config/properties.ts";
import { connect } from "../../engine/embed/index.ts";
import { startDelayProxy } from "../../engine/io/system/delay_proxy.ts";
import { fromCondaForge } from "../../test/support/programs/obtained.ts";
import { startPeer } from "../../test/support/programs/peer.ts";
import { freePort, freePorts, mustRun } from "../../test/support/programs/process.ts";
import { millraceEntry, newDir, startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";

const ROUND_TRIP_MS = 20;
const PROXY_HOST = "127.0.0.2";

export interface Server extends AsyncDisposable {
  readonly address: string;
}

export interface SingleServer extends Server {
  readonly pid: number;
}

function startBroker(properties: Record<string, string>, place: { dir?: string } = {}): Promise<Target> {
  return startMillrace({ flush: "commit", dirRoot: null, properties, environment: {}, bunArguments: [], ...place });
}

export async function oneNode(): Promise<SingleServer> {
  const { pid, port, stop } = await startBroker({ "group.initial.rebalance.delay.ms": "0" });
  return { address: `127.0.0.1:${port}`, pid, [Symbol.asyncDispose]: stop };
}

export async function valkey(fsync: "always" | "everysec" = "always", ...more: string[]): Promise<SingleServer> {
  const bin = await fromCondaForge("valkey", ["valkey-server"]);
  const port = freePort();
  const settings = ["--bind", "127.0.0.1", "--port", String(port), "--appendonly", "yes", "--appendfsync", fsync];
  const program = await startPeer("Valkey", [join(bin, "valkey-server"), ...settings, ...more], {
    cwd: newDir(null, "valkey"),
    untilReady: (started) => started.waitFor(/Ready to accept/, 60_000),
  });
  return { address: `127.0.0.1:${port}`, pid: program.pid, [Symbol.asyncDispose]: () => program.kill() };
}

/** Clients and replicas reach each node through a delay. `leaders` are those of the topic "latency". */
export async function threeDistantNodes(): Promise<Server & { readonly leaders: readonly number[] }> {
  const ports = freePorts(3);
  const controllers = freePorts(3);
  const clusterId = "Y29ubmVjdC1iZW5jaG1hcg";
  await using stack = new AsyncDisposableStack();
  const routes = ports.map((port) => ({ from: port, to: port }));
  const proxy = stack.adopt(await startDelayProxy(routes, ROUND_TRIP_MS, PROXY_HOST), ({ stop }) => stop());
  proxy.setRoundTrip(0);
  const address = `${PROXY_HOST}:${ports[0]}`;
  const starting = ports.map(async (port, at) => {
    const dir = newDir(null, "node");
    const properties = {
      "process.roles": "broker,controller",
      "node.id": String(at + 1),
      "controller.quorum.voters": controllers.map((each, id) => `${id + 1}@127.0.0.1:${each}`).join(),
      "controller.listener.names": "CONTROLLER",
      listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllers[at]}`,
      "advertised.listeners": `PLAINTEXT://${PROXY_HOST}:${port}`,
      "default.replication.factor": "3",
      "min.insync.replicas": "2",
      "log.dirs": join(dir, "data"),
    };
    await Bun.write(join(dir, "config"), formatProperties(Object.entries(properties)));
    await mustRun([
      process.execPath,
      millraceEntry(),
      "format",
      "--config",
      join(dir, "config"),
      "--cluster-id",
      clusterId,
    ]);
    stack.adopt(await startBroker(properties, { dir: join(dir, "data") }), ({ kill }) => kill());
  });
  await Promise.all(starting);
  await using db = await connect(`kafka://${address}`);
  await db.topic("latency", { partitions: 6 });
  const cluster = await Cluster.connect(address, "bench");
  const { isrs, leaders } = await cluster.topic("latency", false).finally(() => cluster.close());
  if (isrs.some(({ length }) => length !== 3)) throw new Error(`the topic's ISRs are ${isrs.join(" ")}`);
  proxy.setRoundTrip(ROUND_TRIP_MS);
  const started = stack.move();
  return { address, leaders, [Symbol.asyncDispose]: () => started.disposeAsync() };
}
