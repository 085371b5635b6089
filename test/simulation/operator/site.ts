/** Voters on simulated machines that an operator starts, stops and edits by hand. No supervisor restarts them. */
import { formatDirectory } from "../../../engine/cluster/metadata/log/format.ts";
import { ConfigResourceType } from "../../../engine/cluster/metadata/image.ts";
import { configRecord } from "../../../engine/cluster/metadata/configs/topic_configs.ts";
import { DataDirectoryError } from "../../../engine/core/model/errors.ts";
import type { Logger } from "../../../engine/io/logger.ts";
import type { Dialer } from "../../../engine/io/tcp_stream.ts";
import type { Node } from "../../../engine/node/node.ts";
import { startNode } from "../../../engine/node/start_node.ts";
import { readZooConfig } from "../../../engine/zookeeper/zoo_cfg.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";
import { CLUSTER_ID, configFrom } from "../cluster.ts";
import { Violation } from "../history.ts";
import { Machine } from "../machine.ts";
import type { World } from "../world.ts";

/** "combined" nodes are brokers too, and one of them alone runs without a quorum. */
export const KINDS = ["znodes", "controllers", "combined"] as const;
export type Kind = (typeof KINDS)[number];

const CLIENT_PORT = 2181;
const WRITE_MS_MAX = 1_500;
const WAIT_MS_MAX = 60_000;
/** Large enough that a clean shutdown writes a snapshot after a few writes. */
const VALUE = "x".repeat(700);

export class Site {
  readonly world: World;
  readonly kind: Kind;
  /** The prefix of the site's host names and of all keys written to it. */
  readonly name: string;
  readonly voters: readonly Voter[];
  readonly acknowledged: string[] = [];
  readonly lines: string[] = [];
  settings: Readonly<Record<string, string>> = {};
  #writes = 0;

  constructor(world: World, kind: Kind, name: string, voterIds: readonly number[]) {
    this.world = world;
    this.kind = kind;
    this.name = name;
    this.voters = [1, 2, 3, 4].map((id) => new Voter(this, id, voterIds));
  }

  at(id: number): Voter {
    return this.voters[id - 1]!;
  }

  configure(ids: readonly number[]): void {
    for (const voter of this.voters) voter.voterIds = ids;
  }

  note(line: string): void {
    this.lines.push(`${Math.round(this.world.time.nowMs)} ${line}`);
  }

  /** Returns whether the node acknowledged a write. If so, it must have all earlier writes and no foreign ones. */
  write(voter: Voter): boolean {
    const name = `${this.name}-${this.#writes++}`;
    if (!voter.write(name)) return false;
    const { names } = voter;
    const lost = this.acknowledged.filter((each) => !names.includes(each));
    const foreign = names.filter((each) => !each.startsWith(`${this.name}-`));
    if (lost.length + foreign.length > 0)
      throw new Violation(`${voter.name} serves without [${lost.join()}], and with [${foreign.join()}]`);
    this.acknowledged.push(name);
    return true;
  }

  /** Starts these nodes. Returns when a new write, and every earlier one, is on all of them. */
  serve(...ids: number[]): void {
    const voters = ids.map((id) => this.at(id));
    for (const voter of voters) void voter.start();
    this.until(() => this.voters.some((voter) => this.write(voter)), "no write is acknowledged");
    this.until(
      () =>
        voters.every(({ isStarted, names }) => isStarted && this.acknowledged.every((name) => names.includes(name))),
      "a node lags",
    );
    this.world.time.advance(100); // a node that has just caught up stores that it may vote
  }

  until(isSo: () => boolean, otherwise: string): void {
    const { time } = this.world;
    for (const endMs = time.nowMs + WAIT_MS_MAX; !isSo(); time.advance(100)) {
      const refusals = this.voters.flatMap(({ name, refusal }) => (refusal === null ? [] : `${name}: ${refusal}`));
      if (time.nowMs > endMs) throw new Violation([otherwise, ...refusals].join("; "));
    }
  }

  killAll(): void {
    for (const voter of this.voters) voter.kill();
  }
}

export class Voter extends Machine {
  voterIds: readonly number[];
  node: Node | null = null;
  readonly #site: Site;
  #failure: Error | null = null;

  constructor(site: Site, id: number, voterIds: readonly number[]) {
    const logger = (name: string): Logger => {
      const note: Logger["info"] = (text, fields) => site.note(`${name} ${text} ${JSON.stringify(fields ?? {})}`);
      return { debug() {}, info: note, warn: note, error: note };
    };
    super(site.world, id, [`${site.name}${id}`], { syncMsMax: 4, logger });
    this.#site = site;
    this.voterIds = voterIds;
  }

  /** Why the last process exited on its own. Any failure other than a DataDirectoryError fails the run. */
  get refusal(): string | null {
    if (this.#failure !== null && !(this.#failure instanceof DataDirectoryError)) throw this.#failure;
    return this.#failure?.message ?? null;
  }

  get isStarted(): boolean {
    return this.node !== null;
  }

  /** The directory of the Raft log. */
  get folder(): string {
    return this.#site.kind === "znodes"
      ? `${DATA_DIR}/millrace/__cluster_metadata-1`
      : `${DATA_DIR}/__cluster_metadata-0`;
  }

  /** The writes that it has applied. */
  get names(): string[] {
    const { broker, controller, znodes } = this.node ?? {};
    const names = znodes
      ? Array.from(znodes.service!.state.tree.frozen(), ({ path }) => path.slice(1))
      : [...((controller?.quorum ?? broker?.store)?.image.configs(ConfigResourceType.BROKER, "").keys() ?? [])];
    return names.filter((name) => /^\w+-\d+$/.test(name));
  }

  wipe(): void {
    this.disk = this.newDisk();
  }

  /** A copy of the files below `path`. */
  files(path = DATA_DIR): Map<string, Uint8Array> {
    if (!this.disk.exists(path)) return new Map();
    if (!this.disk.isDirectory(path)) return new Map([[path, new Uint8Array(this.disk.readAll(path)!)]]);
    return new Map(this.disk.list(path).flatMap((name) => [...this.files(`${path}/${name}`)]));
  }

  replaceFiles(files: ReadonlyMap<string, Uint8Array>, path = DATA_DIR): void {
    this.disk.removeTree(path);
    for (const [name, bytes] of files) this.disk.install(name, new Uint8Array(bytes));
    this.disk.settle();
  }

  async start(): Promise<void> {
    if (this.isUp) return;
    this.#site.note(`${this.name} starts with voters ${this.voterIds.join()}`);
    this.#failure = null;
    this.powerOn();
    const { at, isAlive, parts } = this.begin();
    const { disk } = this;
    const net = at(this.name);
    const platform = { ...parts, hostName: this.name, diskOf: () => disk, netOf: () => net, dialerOf: () => net };
    // Formats like a container, where every cluster gets the image's cluster id.
    if (this.#site.kind !== "znodes" && !disk.exists(`${DATA_DIR}/meta.properties`)) {
      disk.makeDirectory(DATA_DIR);
      formatDirectory({ ...parts, disk, dir: DATA_DIR, nodeId: this.id, clusterId: CLUSTER_ID });
      disk.settle();
    }
    try {
      const node = await startNode(platform, { ...this.#options(), logger: parts.logger });
      if (isAlive()) this.node = node;
      const end = await node.ended;
      throw end.kind === "excluded" ? end.error : new Error(`the node has ended: ${end.kind}`);
    } catch (error) {
      if (!isAlive()) return;
      this.#failure = error as Error;
      this.#site.note(`${this.name} exits: ${String(error)}`);
      this.kill();
    }
  }

  async stop(): Promise<void> {
    await this.node?.stop();
    this.kill();
  }

  /** Returns whether the write was acknowledged. */
  write(name: string, value = VALUE, msMax = WRITE_MS_MAX): boolean {
    const late = new Promise<boolean>((resolve) => this.world.time.after(msMax, () => resolve(false)));
    return this.world.wait(Promise.race([this.#write(name, value).catch(() => false), late]));
  }

  connect(timeoutMs = 30_000): Promise<ZooClient> {
    const net = this.world.network.host("client");
    const dialer: Dialer = { connect: (_, port, events) => net.connect(this.name, port, events) };
    return ZooClient.connect(CLIENT_PORT, { dialer, timeoutMs });
  }

  protected override gone(): void {
    if (this.isUp) this.#site.note(`${this.name} is down`);
    this.member = this.node?.member ?? null;
    super.gone();
    this.node = null;
  }

  async #write(name: string, value: string): Promise<boolean> {
    const { broker, controller, znodes } = this.node ?? {};
    if (znodes) {
      if (znodes.service!.server.mode === null) return false;
      const client = await this.connect();
      return (await client.create(`/${name}`, value).finally(() => client.drop())).error === 0;
    }
    const writer = controller ? controller.role.active : broker?.store;
    await writer?.change(() => ({ records: [configRecord(ConfigResourceType.BROKER, "", name, value)], results: [] }));
    return writer != null;
  }

  #options() {
    const { kind, name, settings } = this.#site;
    if (kind === "znodes") {
      const servers = this.voterIds.map((id) => [`server.${id}`, `${name}${id}:2888:3888`] as const);
      const own = { dataDir: DATA_DIR, clientPort: String(CLIENT_PORT), tickTime: "2000", ...settings };
      return { zookeeper: readZooConfig(new Map([...Object.entries(own), ...servers]), () => String(this.id)) };
    }
    const config = configFrom({
      "node.id": String(this.id),
      "process.roles": kind === "combined" ? "broker,controller" : "controller",
      listeners: `${kind === "combined" ? `PLAINTEXT://${this.name}:9092,` : ""}CONTROLLER://${this.name}:9093`,
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": this.voterIds.map((id) => `${id}@${name}${id}:9093`).join(),
      "controller.quorum.retry.backoff.ms": "100",
      "initial.broker.registration.timeout.ms": "600000",
      ...settings,
    });
    return { config, dirs: [DATA_DIR] as const };
  }
}
