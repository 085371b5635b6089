/** Runs the nodes of a cluster as separate processes on free local ports. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { formatDirectory } from "../../../engine/cluster/metadata/log/format.ts";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import type { Fields, InputOfFields, Message, ValueOfFields } from "../../../engine/core/wire/schema.ts";
import { Program, freePort } from "../programs/process.ts";
import { checkErrors, requireNoErrors } from "../check_errors.ts";
import { SERVER_ENTRY } from "../programs/server_entry.ts";

/** The third-party nodes in test/external/foreign use the same ID. */
export const CLUSTER_ID = "bWlsbHJhY2UtZ29sZGVuLQ";
/** This timeout only guards against hangs. */
const READY_MS_MAX = 300_000;
const LOOK_MS = 20;

type Role = "broker" | "controller" | "broker,controller";
type Properties = Readonly<Record<string, string>>;

/** Short timeouts keep the tests fast. */
const SOON: Properties = {
  "broker.heartbeat.interval.ms": "200",
  "broker.session.timeout.ms": "1500",
  "replica.lag.time.max.ms": "2000",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "300",
  "group.initial.rebalance.delay.ms": "0",
};

export class Nodes {
  readonly root = mkdtempSync(join(tmpdir(), "millrace-nodes-"));
  readonly all: WholeNode[];

  /** One node for each role; their ids count from 1. */
  constructor(roles: readonly Role[], properties: Properties = {}) {
    const places = roles.map((role, index) => ({ id: index + 1, role, port: freePort(), controllerPort: freePort() }));
    const voters = places
      .filter(({ role }) => role.includes("controller"))
      .map(({ controllerPort, id }) => `${id}@127.0.0.1:${controllerPort}`)
      .join(",");
    this.all = places.map(
      (place) =>
        new WholeNode(this.root, place, {
          "controller.quorum.voters": voters,
          "controller.listener.names": "CONTROLLER",
          ...SOON,
          ...properties,
        }),
    );
  }

  node(id: number): WholeNode {
    return this.all[id - 1]!;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.all.map((node) => node.start()));
  }

  /** Rejects if `millrace check` finds errors on a node that the test has killed. */
  async remove(): Promise<void> {
    const killed = this.all.filter(({ dir, wasKilled }) => wasKilled && existsSync(dir));
    await Promise.all(this.all.map((node) => node.kill()));
    const errors = killed.flatMap(({ dir }) => checkErrors([dir]));
    rmSync(this.root, { recursive: true, force: true });
    requireNoErrors(errors);
  }
}

interface Place {
  readonly id: number;
  readonly role: Role;
  readonly port: number;
  readonly controllerPort: number;
}

export class WholeNode {
  readonly id: number;
  /** The client port, or the controller port on a controller-only node. */
  readonly port: number;
  readonly controllerPort: number;
  readonly dir: string;
  readonly config: string;
  wasKilled = false;
  /** Additional environment variables for the next start. */
  env: Properties = {};
  #program: Program | null = null;

  constructor(root: string, { controllerPort, id, port, role }: Place, shared: Properties) {
    this.id = id;
    this.controllerPort = controllerPort;
    this.port = role === "controller" ? controllerPort : port;
    this.dir = join(root, `node-${id}`);
    this.config = join(root, `node-${id}.properties`);
    const listeners = [
      ...(role.includes("broker") ? [`PLAINTEXT://127.0.0.1:${port}`] : []),
      ...(role.includes("controller") ? [`CONTROLLER://127.0.0.1:${controllerPort}`] : []),
    ];
    const own = { "process.roles": role, "node.id": String(id), listeners: listeners.join(","), "log.dirs": this.dir };
    writeFileSync(this.config, formatProperties(Object.entries({ ...shared, ...own })));
    mkdirSync(this.dir);
    formatDirectory({
      disk: systemDisk({ readOnly: false }),
      clock: new SystemClock(),
      random: new SystemRandom(),
      dir: this.dir,
      nodeId: id,
      clusterId: CLUSTER_ID,
    });
  }

  get isRunning(): boolean {
    return this.#program?.hasExited === false;
  }

  get pid(): number {
    return this.#program!.pid;
  }

  get log(): string {
    return this.#program?.output ?? "";
  }

  signal(signal: NodeJS.Signals): void {
    this.#program!.signal(signal);
  }

  /** Resolves when the node reports that it is ready. */
  async start(flags: readonly string[] = []): Promise<void> {
    this.#program = Program.start([process.execPath, SERVER_ENTRY, "serve", "--config", this.config, ...flags], {
      env: this.env,
    });
    await this.#program.waitFor(/^millrace ready/m, READY_MS_MAX);
  }

  async stop(): Promise<void> {
    const code = await this.#program!.stop();
    if (code !== 0) throw new Error(`node ${this.id} ended with ${code}\n${this.log.slice(-3_000)}`);
  }

  async kill(): Promise<void> {
    this.wasKilled ||= this.isRunning;
    await this.#program?.kill();
  }

  ask<Q extends Fields, S extends Fields>(
    request: Message<Q>,
    response: Message<S>,
    value: InputOfFields<Q>,
    port = this.port,
  ): Promise<ValueOfFields<S>> {
    return ask(port, request, response, value);
  }
}

/** Sends one request on a new connection. */
export async function ask<Q extends Fields, S extends Fields>(
  port: number,
  request: Message<Q>,
  response: Message<S>,
  value: InputOfFields<Q>,
): Promise<ValueOfFields<S>> {
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  try {
    return await client.call({ request, response }, value);
  } finally {
    client.close();
  }
}

/** Polls until the response satisfies `isWanted`. Also retries after errors. */
export async function eventually<Response>(
  ask: () => Promise<Response>,
  isWanted: (response: Response) => boolean = () => true,
): Promise<Response> {
  const deadline = performance.now() + READY_MS_MAX;
  for (;;) {
    const response = await ask().catch((error: Error) => error);
    if (!(response instanceof Error) && isWanted(response)) return response;
    if (performance.now() > deadline) throw new Error(`never as wanted: ${Bun.inspect(response)}`);
    await Bun.sleep(LOOK_MS);
  }
}
