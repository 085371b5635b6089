/** Starts a broker process, and calls the API of its web UI as a browser would. */
import { join } from "node:path";
import { Kafka, Partitioners, logLevel } from "kafkajs";
import type { KafkaConfig, Message } from "kafkajs";
import { Cluster } from "../../../engine/cluster/client/cluster.ts";
import { commit } from "../../../engine/tools/client/group_commit.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import type { ApiResponse, Api, ApiRequest } from "../../../engine/tools/ui/browser/api.ts";
import type { MessageQuery, MessageRow } from "../../../engine/tools/ui/browser/message_api.ts";
import { eventually } from "../node/nodes.ts";
import { Program } from "../programs/process.ts";

export const FROM_SOURCES = [process.execPath, join(import.meta.dir, "../../../engine/cli/main.ts")];
export const LAUNCHED = [
  Bun.which("node") ?? process.execPath,
  join(import.meta.dir, "../../../engine/cli/launcher.mjs"),
];
/** This timeout only guards against hangs. */
export const WAIT_MS = 300_000;
export const LIST = { filter: "", sort: "name", descending: false, skip: 0, internal: false, topic: null };
export const QUERY = {
  partition: null,
  start: "newest",
  at: 0,
  text: "",
  committed: false,
  rowsMax: 50,
  rest: null,
  after: null,
} as const;
export const QUICK_GROUPS = { "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0" };

export function settings(properties: Readonly<Record<string, string>>): string[] {
  return Object.entries(properties).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
}

export async function startSite(dir: string, args: readonly string[], command = FROM_SOURCES) {
  const program = Program.start([...command, "serve", "--dir", dir, "--flush", "os", ...args]);
  await program.waitFor(/^try: .*\n/m, WAIT_MS);
  return { program, site: new Site(program.output) };
}

export class Site {
  readonly url: string;
  readonly token: string;
  readonly broker: string;
  readonly registry: string;
  readonly #printed: string;

  constructor(printed: string, token?: string) {
    this.#printed = printed;
    this.url = /^page: ([^#\s]+)/m.exec(printed)?.[1] ?? "";
    this.token = token ?? /#token=(\S+)/.exec(printed)?.[1] ?? "";
    this.registry = /^registry: (\S+)/m.exec(printed)?.[1] ?? "";
    this.broker = /^millrace ready on ([^,]+)/m.exec(printed)![1]!;
  }

  with(token: string): Site {
    return new Site(this.#printed, token);
  }

  async as(user: string, password: string): Promise<Site> {
    return this.with((await this.call("login", { user, password, mechanism: "PLAIN" })).token);
  }

  post(name: string, body: string, headers: Record<string, string> = {}): Promise<Response> {
    const usual = { "Content-Type": "application/json", Authorization: `Bearer ${this.token}` };
    const tls = { rejectUnauthorized: false };
    return fetch(`${this.url}api/${name}`, { method: "POST", body, headers: { ...usual, ...headers }, tls });
  }

  async call<Name extends keyof Api>(name: Name, ask: ApiRequest<Name>): Promise<ApiResponse<Name>> {
    const response = await this.post(name, JSON.stringify(ask));
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return (await response.json()) as ApiResponse<Name>;
  }

  /** Returns the HTTP status and error message of a call that is expected to fail. */
  refusal<Name extends keyof Api>(name: Name, ask: ApiRequest<Name>): Promise<string> {
    return this.call(name, ask).then(
      () => `${name} was not refused`,
      (error: Error) => error.message,
    );
  }

  /** Waits until this many brokers are in service and respond. */
  async untilBrokers(count: number): Promise<void> {
    await eventually(
      () => this.call("cluster", {}),
      ({ nodes }) => nodes.filter(({ status }) => status === "in service").length === count,
    );
  }

  async create(topic: string, partitions = 1, replicas = 1): Promise<void> {
    await this.call("createTopic", { topic, partitions, replicas, policy: "" });
  }

  /** Pages through all results of a message search. */
  async walk(topic: string, query: Partial<MessageQuery> = {}): Promise<MessageRow[]> {
    const rows: MessageRow[] = [];
    for (let rest: MessageQuery["rest"] = null; rest?.length !== 0;) {
      const found: ApiResponse<"messages"> = await this.call("messages", { ...QUERY, topic, ...query, rest });
      rows.push(...found.rows);
      rest = found.rest;
    }
    return rows;
  }

  kafka(config: Partial<KafkaConfig> = {}): Kafka {
    const patience = {
      connectionTimeout: WAIT_MS,
      requestTimeout: WAIT_MS,
      retry: { initialRetryTime: 20, retries: 15 },
    };
    return new Kafka({ brokers: [this.broker], logLevel: logLevel.NOTHING, ...patience, ...config });
  }

  /** Sends one produce request for each batch. */
  async write(topic: string, batches: readonly Message[][], compression = 0): Promise<void> {
    const producer = this.kafka().producer({ createPartitioner: Partitioners.DefaultPartitioner });
    await producer.connect();
    for (const messages of batches) await producer.send({ topic, messages, compression });
    await producer.disconnect();
  }

  /** `offsets` is indexed by partition. */
  async commit(group: string, topic: string, offsets: readonly number[]): Promise<void> {
    const cluster = await Cluster.connect(this.broker, "test");
    const all = offsets.map((offset, partition) => ({ topic, partition, offset }));
    await commit({ clock: new SystemClock(), cluster }, group, all).finally(() => cluster.close());
  }
}
