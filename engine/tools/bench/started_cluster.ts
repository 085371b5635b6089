/** Starts a cluster of Millrace or Apache Kafka on this machine. Every node is both broker and controller. */
import { formatProperties } from "../../core/config/properties.ts";
import { allOf } from "../../io/async/wait.ts";
import { startDelayProxy } from "../../io/system/delay_proxy.ts";
import type { DelayProxy } from "../../io/system/delay_proxy.ts";
import type { ClusterShape } from "./cluster_shape.ts";
import { KAFKA_CLUSTER_ID, kafkaCommand, kafkaFormatCommand, kafkaLibs } from "./kafka_side.ts";
import { PortRuns, brokerFlags } from "./machine_brokers.ts";
import type { ChildProgram, ProcessHost } from "./process_host.ts";
import { processTree } from "./process_tree.ts";
import { MATCHED_PROPERTIES, exitOf, ready, runToEnd } from "./started_broker.ts";
import type { Side, StartOptions } from "./started_broker.ts";

interface Commands {
  format(file: string): readonly string[];
  serve(file: string): readonly string[];
}

interface Node {
  readonly id: number;
  /** They have consecutive ports, from those below. */
  readonly brokers: number;
  readonly port: number;
  readonly controllerPort: number;
  /** The proxy's port, if there is a proxy. */
  readonly advertisedPort: number;
  readonly file: string;
  readonly dataDir: string;
}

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
    const brokers = name === "kafka" ? 1 : (options.brokers ?? 1);
    const nodes = await planNodes(host, shape, brokers, dir);
    const routes = nodes.flatMap(({ advertisedPort, port }) =>
      Array.from({ length: brokers }, (_, at) => ({ from: advertisedPort + at, to: port + at })),
    );
    if (shape.rttMs > 0) proxy = await startDelayProxy(routes, shape.rttMs);
    const format = async (node: Node): Promise<void> => {
      host.writeFile(node.file, propertiesOf(node, nodes, shape, options));
      await runToEnd(host, commands.format(node.file), `node ${node.id} of ${name} could not be formatted`);
    };
    await allOf(nodes.map(format));
    const startedAt = clock.monotonicMs();
    for (const { file } of nodes) programs.push(host.start(commands.serve(file)));
    for (const { port } of nodes) await ready(name, programs, `127.0.0.1:${port}`, clock, nodes.length * brokers);
    return {
      name,
      address: nodes.map(({ advertisedPort }) => `127.0.0.1:${advertisedPort}`).join(),
      commandLine: commands.serve(nodes[0]!.file).join(" "),
      startMs: clock.monotonicMs() - startedAt,
      program: programs[0]!,
      nodePids: programs.flatMap(({ pid }) => processTree(pid)),
      exit: Promise.race(programs.map((program, at) => exitOf(`node ${at + 1} of ${name}`, program))),
      ...(proxy !== null && { proxy }),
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
  const { brokers = 1, flush, millrace } = options;
  const flags = ["--flush", flush, "--log-level", "error", ...brokerFlags(brokers)];
  return {
    format: (file) => [...millrace, "format", "--cluster-id", KAFKA_CLUSTER_ID, "--config", file],
    serve: (file) => [...millrace, "serve", "--config", file, ...flags],
  };
}

async function planNodes(host: ProcessHost, shape: ClusterShape, brokers: number, dir: string): Promise<Node[]> {
  const ports = new PortRuns(host);
  const nodes: Node[] = [];
  for (let id = 1; id <= shape.nodes; id++) {
    const port = await ports.take(brokers);
    const controllerPort = await ports.take(1);
    const advertisedPort = shape.rttMs > 0 ? await ports.take(brokers) : port;
    const paths = { file: `${dir}/${id}.properties`, dataDir: `${dir}/${id}` };
    nodes.push({ id, brokers, port, controllerPort, advertisedPort, ...paths });
  }
  return nodes;
}

function propertiesOf(node: Node, nodes: readonly Node[], shape: ClusterShape, options: StartOptions): string {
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
      // All nodes advertise the same host, which would make them one machine.
      ...(node.brokers > 1 && { "machine.name": `node-${node.id}` }),
      ...(options.properties ?? MATCHED_PROPERTIES),
    }),
  );
}
