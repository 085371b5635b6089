/** The topologies in which a remedy can appear, with the records that they have acknowledged. */
import { expect } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { killAll } from "../node/machines.ts";
import { match, quoted, succeeds } from "./advice.ts";
import { OperatedNode } from "./operated_node.ts";
import { consume, produce } from "./records.ts";

type Properties = Readonly<Record<string, string>>;
export type Role = "broker" | "controller" | "broker,controller";

/** These speed up shutdown and failover, but leave a busy machine seconds before a broker is fenced. */
const SOON: Properties = {
  "broker.heartbeat.interval.ms": "200",
  "broker.session.timeout.ms": "4000",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "400",
  "replica.lag.time.max.ms": "5000",
  "replica.fetch.backoff.ms": "100",
  "group.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "2",
};

export function setFlags(properties: Properties): string[] {
  return Object.entries(properties).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
}

export class Site implements AsyncDisposable {
  /** The space shows whether a printed command quotes its paths. */
  readonly root = mkdtempSync(join(tmpdir(), "millrace remedies-"));
  readonly nodes: OperatedNode[] = [];
  /** The values in each partition, keyed by names such as orders-0. */
  readonly acknowledged = new Map<string, string[]>();
  readonly #dirCount: number;
  #written = 0;

  /** `dirCount` is the number of data directories of each node. */
  constructor(dirCount = 1) {
    this.#dirCount = dirCount;
  }

  node(id: number): OperatedNode {
    return this.nodes[id - 1]!;
  }

  /** A running node. */
  get any(): OperatedNode {
    return this.nodes.find(({ isRunning }) => isRunning)!;
  }

  /** Adds a node that has only flags, without starting it. */
  add(...flags: string[]): OperatedNode {
    const id = this.nodes.length + 1;
    const dirs = Array.from({ length: this.#dirCount }, (_, index) => join(this.root, `node${id}-disk${index + 1}`));
    const node = new OperatedNode(id, dirs);
    const place = dirs.length === 1 ? ["--dir", node.dir] : setFlags({ "log.dirs": dirs.join(",") });
    node.usual = [...place, "--port", String(node.port), ...setFlags(SOON), ...flags];
    node.login = this.nodes[0]?.login ?? [];
    this.nodes.push(node);
    return node;
  }

  configOf({ id }: OperatedNode): string {
    return join(this.root, `node${id}.properties`);
  }

  /** Gives a node a server.properties in place of its flags. */
  configure(node: OperatedNode, role: Role, quorum: Properties): void {
    const listeners = [
      ...(role.includes("broker") ? [`PLAINTEXT://${node.address}`] : []),
      ...(role.includes("controller") ? [`CONTROLLER://127.0.0.1:${node.port + 1}`] : []),
    ];
    const properties = {
      ...SOON,
      ...quorum,
      "process.roles": role,
      "node.id": String(node.id),
      "controller.listener.names": "CONTROLLER",
      listeners: listeners.join(","),
      "log.dirs": node.dirs.join(","),
    };
    writeFileSync(this.configOf(node), formatProperties(Object.entries(properties)));
    node.usual = ["--config", this.configOf(node)];
  }

  /** Starts a single node, and lets the others join it. */
  async startJoined(count: number, ...flags: string[]): Promise<void> {
    await this.add(...flags).start();
    while (this.nodes.length < count) await this.add(...flags, ...this.node(1).join).start();
    if (count >= 3) await this.any.untilVoters(1, 2, 3);
  }

  /** The same with the TLS, SASL and ACLs of `millrace secure`. */
  async startSecured(count: number): Promise<void> {
    const files = join(this.root, "secure");
    await succeeds(`millrace secure ${quoted([files])} --host localhost`);
    const config = ["--config", join(files, "server.properties"), "--host", "127.0.0.1"];
    const first = this.add(...config);
    first.login = ["--command-config", join(files, "client.properties")];
    await first.start();
    while (this.nodes.length < count) await this.add(...config, ...first.join).start();
    await first.untilVoters(1, 2, 3);
  }

  /** Formats and starts a cluster with `controller.quorum.voters`. */
  async startStatic(roles: readonly Role[]): Promise<void> {
    const nodes = roles.map(() => this.add());
    const voters = nodes.filter((_, index) => roles[index] !== "broker");
    const quorum = { "controller.quorum.voters": voters.map(({ id, port }) => `${id}@127.0.0.1:${port + 1}`).join() };
    let known = "";
    for (const [index, node] of nodes.entries()) {
      this.configure(node, roles[index]!, quorum);
      const text = await succeeds(`millrace format ${quoted(node.usual)} ${known}`);
      known ||= `--cluster-id=${match(text, /of cluster (\S+)/)}`;
    }
    await Promise.all(nodes.map((node) => node.start()));
  }

  /** `assignment` is as for --replica-assignment. Each partition gets records. */
  async create(topic: string, assignment: string, minInSync = 1, via = this.any): Promise<void> {
    const config = `--config min.insync.replicas=${minInSync}`;
    await via.says(`topics --create --topic ${topic} --replica-assignment ${assignment} ${config}`);
    for (const index of assignment.split(",").keys()) {
      this.acknowledged.set(`${topic}-${index}`, []);
      await this.write(`${topic}-${index}`, via);
    }
  }

  async drop(topic: string): Promise<void> {
    await this.any.says(`topics --delete --topic ${topic}`);
    for (const name of this.acknowledged.keys()) if (name.startsWith(`${topic}-`)) this.acknowledged.delete(name);
  }

  /** Appends one batch with acks=all, and returns its only value. */
  async write(partition: string, via = this.any): Promise<string> {
    const value = `record ${++this.#written}.`;
    await produce(via, partition, [value]);
    this.acknowledged.get(partition)!.push(value);
    return value;
  }

  /** Each of these partitions takes a new record, and then has exactly the acknowledged ones. */
  async expectServed(partitions = [...this.acknowledged.keys()], via = this.any): Promise<void> {
    for (const partition of partitions) {
      await this.write(partition, via);
      expect(await consume(via, partition), partition).toEqual(this.acknowledged.get(partition)!);
    }
  }

  /** Expects records to be gone, because the remedy says that they are lost. */
  giveUp(partition: string, ...values: string[]): void {
    const kept = this.acknowledged.get(partition)!.filter((each) => !values.includes(each));
    this.acknowledged.set(partition, kept);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await killAll(...this.nodes);
    rmSync(this.root, { recursive: true, force: true });
  }
}

/** Three nodes that are brokers and voters, in each way to form such a cluster. */
export const CLUSTERS: readonly (readonly [name: string, start: (site: Site) => Promise<void>])[] = [
  ["static voters", (site) => site.startStatic(["broker,controller", "broker,controller", "broker,controller"])],
  ["--join", (site) => site.startJoined(3)],
];
