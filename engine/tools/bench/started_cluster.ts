/** Starts a cluster of Millrace or Apache Kafka on this machine. Every node is both broker and controller. */
import { formatProperties } from "../../core/config/properties.ts";
import { startDelayProxy } from "../../io/system/delay_proxy.ts";
import type { DelayProxy } from "../../io/system/delay_proxy.ts";
import type { ClusterShape } from "./cluster_shape.ts";
import { KAFKA_CLUSTER_ID, kafkaCommand, kafkaFormatCommand, kafkaLibs } from "./kafka_side.ts";
import type { ChildProgram, ProcessHost } from "./process_host.ts";
import { MATCHED_PROPERTIES, ready, runToEnd } from "./started_broker.ts";
import type { Side, StartOptions } from "./started_broker.ts";

interface Commands {
  format(file: string): readonly string[];
  serve(file: string): readonly string[];
}

interface Node {
  readonly id: number;
  readonly port: number;
  readonly controllerPort: number;
  /** The proxy's port, if there is a proxy. */
  readonly advertisedPort: number;
  readonly file: string;
  readonly dataDir: string;
}

const PORTS_PER_NODE = 3;

export async function startCluster(name: string, shape: ClusterShape, options: StartOptions): Promise<Side> {
  const { clock, host } = options;
  const commands = await commandsOf(name, options);
  const dir = host.newDirectory(name);
  const programs: ChildProgram[] = [];
  let proxy: DelayProxy | null = null;
  const stop = async (): Promise<void> => {
    // The data is discarded, and the last node's controlled shutdown would wait for a quorum that is gone.
    for (const program of programs) program.signal("SIGKILL");
    await Promise.all(programs.map(({ exited }) => exited));
    await proxy?.stop();
    host.removeDirectory(dir);
  };
  try {
    const nodes = await planNodes(host, shape, dir);
    const routes = nodes.map(({ advertisedPort, port }) => ({ from: advertisedPort, to: port }));
    if (shape.rttMs > 0) proxy = await startDelayProxy(routes, shape.rttMs);
    for (const node of nodes) {
      host.writeFile(node.file, propertiesOf(node, nodes, shape));
      await runToEnd(host, commands.format(node.file), `node ${node.id} of ${name} could not be formatted`);
    }
    const startedAt = clock.monotonicMs();
    for (const { file } of nodes) programs.push(host.start(commands.serve(file)));
    for (const { port } of nodes) await ready(name, programs, `127.0.0.1:${port}`, clock);
    return {
      name,
      address: nodes.map(({ advertisedPort }) => `127.0.0.1:${advertisedPort}`).join(),
      commandLine: commands.serve(nodes[0]!.file).join(" "),
      startMs: clock.monotonicMs() - startedAt,
      program: programs[0]!,
      nodePids: programs.map(({ pid }) => pid),
      flushesAsStarted: false,
      refusedConfigs: [],
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function commandsOf(name: string, options: StartOptions): Promise<Commands> {
  if (name === "kafka") {
    const libs = await kafkaLibs(options);
    return { format: (file) => kafkaFormatCommand(libs, file), serve: (file) => kafkaCommand(libs, file) };
  }
  const { flush, millrace } = options;
  return {
    format: (file) => [...millrace, "format", "--cluster-id", KAFKA_CLUSTER_ID, "--config", file],
    serve: (file) => [...millrace, "serve", "--config", file, "--flush", flush, "--log-level", "error"],
  };
}

async function planNodes(host: ProcessHost, { nodes, rttMs }: ClusterShape, dir: string): Promise<Node[]> {
  // Requested together, because the system may hand out a released port again.
  const ports = await Promise.all(Array.from({ length: nodes * PORTS_PER_NODE }, () => host.freePort()));
  return Array.from({ length: nodes }, (_, index) => {
    const [port, controllerPort, proxyPort] = ports.slice(index * PORTS_PER_NODE) as [number, number, number];
    const id = index + 1;
    const advertisedPort = rttMs > 0 ? proxyPort : port;
    return { id, port, controllerPort, advertisedPort, file: `${dir}/${id}.properties`, dataDir: `${dir}/${id}` };
  });
}

function propertiesOf(node: Node, nodes: readonly Node[], shape: ClusterShape): string {
  return formatProperties(
    Object.entries({
      "process.roles": "broker,controller",
      "node.id": String(node.id),
      "controller.quorum.voters": nodes.map(({ controllerPort, id }) => `${id}@127.0.0.1:${controllerPort}`).join(),
      "controller.listener.names": "CONTROLLER",
      listeners: `PLAINTEXT://127.0.0.1:${node.port},CONTROLLER://127.0.0.1:${node.controllerPort}`,
      "advertised.listeners": `PLAINTEXT://127.0.0.1:${node.advertisedPort}`,
      "log.dirs": node.dataDir,
      "min.insync.replicas": String(shape.minInSyncReplicas),
      ...MATCHED_PROPERTIES,
    }),
  );
}
