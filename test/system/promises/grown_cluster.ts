/** Three nodes of any release, started as in docs/operate/create-a-cluster.md: one plain, two with --join. */
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { millrace } from "../../support/cli/harness.ts";
import { Program } from "../../support/programs/process.ts";
import { eventually } from "../../support/node/nodes.ts";
import { must } from "./asking.ts";
import { serverEntryOf } from "../../support/programs/server_entry.ts";

/**
 * The metadata log names the voters' addresses, so these are fixed. Test files may run in parallel, so only
 * cluster.test.ts may use them.
 */
const HOSTS = ["127.77.0.1", "127.77.0.2", "127.77.0.3"];
const PORT = 19_092;
const READY_MS_MAX = 300_000;
/** The topics from contents.ts that get three replicas. */
export const REPLICATED = ["codec-zstd", "compacted", "rolled", "transacted"];
const READ = [...REPLICATED, "later", "codec-none", "trimmed"];

export class GrownCluster {
  readonly #main: string;
  readonly #root: string;
  readonly #settings: readonly string[];
  readonly #programs: Program[] = [];

  constructor(release: string, root: string, properties: Readonly<Record<string, string>>) {
    this.#main = serverEntryOf(release);
    this.#root = root;
    this.#settings = Object.entries({ ...properties, "broker.heartbeat.interval.ms": "500" }).flatMap(
      ([name, value]) => ["--set", `${name}=${value}`],
    );
  }

  addressOf(index: number): { host: string; port: number } {
    return { host: HOSTS[index]!, port: PORT };
  }

  dirOf(index: number): string {
    return join(this.#root, `node-${index + 1}`);
  }

  async start(index: number): Promise<void> {
    await this.launch(index).waitFor(/^millrace ready/m, READY_MS_MAX);
  }

  /** Does not wait, because a node without a quorum never becomes ready. */
  launch(index: number): Program {
    const place = ["--dir", this.dirOf(index), "--host", HOSTS[index]!, "--port", String(PORT)];
    const joins = index === 0 ? [] : ["--join", `${HOSTS[0]}:${PORT}`];
    return (this.#programs[index] = Program.start([
      process.execPath,
      this.#main,
      "serve",
      ...place,
      ...joins,
      ...this.#settings,
    ]));
  }

  async stop(index: number): Promise<void> {
    const program = this.#programs[index]!;
    if ((await program.stop()) !== 0) throw new Error(program.output);
  }

  kill(index: number): Promise<void> {
    return this.#programs[index]!.kill();
  }

  async killAll(): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.kill()));
  }

  async says(line: string, input = ""): Promise<string> {
    const { code, error, out } = await millrace([...line.split(" "), "-b", `${HOSTS[0]}:${PORT}`], input);
    if (code !== 0) throw new Error(`millrace ${line}: exit ${code}\n${error}`);
    return out;
  }

  /** Waits until the quorum has three voters and every replica is in the ISR. */
  async untilReplicated(): Promise<void> {
    const voters = async () =>
      (JSON.parse(await this.says("quorum describe --status --json")) as { voters: unknown[] }).voters;
    await eventually(voters, ({ length }) => length === 3);
    const partitions = async () => Object.values(await this.#partitions()).flat();
    await eventually(partitions, (all) => all.every(({ isr, replicas }) => isr.length === replicas.length));
    await eventually(
      () => this.#partitions(),
      (topics) => topics["__consumer_offsets"]!.every(({ isr }) => isr.length === 3),
    );
  }

  /** Returns the client-visible state as plain JSON. */
  async tell(): Promise<Record<string, unknown>> {
    const told: Record<string, unknown> = {};
    for (const [topic, partitions] of Object.entries(await this.#partitions())) {
      if (!topic.startsWith("__")) told[`replicas of ${topic}`] = partitions.map(({ replicas }) => replicas);
    }
    for (const topic of READ) {
      const lines = await this.says(
        `consume --topic ${topic} --from-beginning --exit-at-end --json --isolation-level read_uncommitted`,
      );
      const records = lines
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as Record<string, unknown>);
      told[`records of ${topic}`] = records
        .map(({ key, offset, partition, value }) => JSON.stringify([partition, offset, key, value]))
        .sort();
    }
    const client = await Client.connect({ ...this.addressOf(0), clientId: "promises" });
    try {
      const {
        coordinators: [at],
      } = await must<{ coordinators: { host: string; port: number }[] }>(client, "FindCoordinator", {
        keyType: 0,
        coordinatorKeys: ["later"],
      });
      const coordinator = await Client.connect({ host: at!.host, port: at!.port, clientId: "promises" });
      const request = { groups: [{ groupId: "later", topics: null }], requireStable: false };
      told["offsets"] = (await eventually(() => must(coordinator, "OffsetFetch", request)))["groups"];
      coordinator.close();
    } finally {
      client.close();
    }
    return told;
  }

  async #partitions(): Promise<Record<string, { replicas: number[]; isr: number[] }[]>> {
    const client = await Client.connect({ ...this.addressOf(0), clientId: "promises" });
    type Told = {
      topics: { name: string; partitions: { partitionIndex: number; replicaNodes: number[]; isrNodes: number[] }[] }[];
    };
    const { topics } = await must<Told>(client, "Metadata", { topics: null }).finally(() => client.close());
    return Object.fromEntries(
      topics.map(({ name, partitions }) => [
        name,
        partitions
          .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
          .map(({ isrNodes: isr, replicaNodes: replicas }) => ({ isr, replicas })),
      ]),
    );
  }
}
