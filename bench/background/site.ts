/** One broker on the measured volume, with a topic for the steady load and one for a job to work on. */
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { ConfigResourceType } from "../../engine/cluster/metadata/image.ts";
import { produceRequest, produceResponse } from "../../engine/core/wire/api/00_produce.ts";
import { metadataRequest, metadataResponse } from "../../engine/core/wire/api/03_metadata.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import {
  alterReplicaLogDirsRequest,
  alterReplicaLogDirsResponse,
} from "../../engine/core/wire/api/34_alter_replica_log_dirs.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { describeLogDirsRequest, describeLogDirsResponse } from "../../engine/core/wire/api/35_describe_log_dirs.ts";
import { systemDisk } from "../../engine/io/system/disk_system.ts";
import { batchOf } from "../../test/support/broker/harness.ts";
import { dropCache } from "../../test/support/drop_cache.ts";
import { ask } from "../../test/support/node/nodes.ts";
import { freePort } from "../../test/support/programs/process.ts";
import { waitForLeader } from "../load/admin.ts";
import { connect } from "../load/many_partitions.ts";
import { newDir, removeDir, startMillrace } from "../load/targets.ts";
import type { Target } from "../load/targets.ts";
import { MIB, until } from "../tiered/tools.ts";
import type { Texts } from "../tiered/tools.ts";

export const HISTORY = "history";
export const LIVE = "live";
export const LIVE_PARTITIONS = 6;
export const HISTORY_MIB = 640;
const VALUE_BYTES = 64 * 1024;
const SEGMENT_BYTES = 64 * MIB;
const TIMEOUT_MS = 30_000;

export interface Layout {
  readonly historyOn: "volume" | "other" | null;
  /** What `otherDir` is. Absent: a plain folder. */
  readonly has?: "directory" | "node" | "remote";
  readonly properties?: Texts;
}

export class Site implements AsyncDisposable {
  readonly dir: string;
  /** In memory, so that it is never the bound. */
  readonly otherDir = newDir("/dev/shm", "other");
  readonly metricsPort = freePort();
  port = 0;
  /** The measured node comes first. */
  nodeIds: readonly number[] = [];
  readonly #entry: string;
  readonly #nodes: Target[] = [];
  #backup: Subprocess | null = null;

  constructor(entry: string, root: string | null) {
    this.#entry = entry;
    this.dir = newDir(root, "data");
  }

  async prepare({ has, historyOn, properties }: Layout): Promise<void> {
    const remote = has === "remote" ? ["--remote", this.otherDir] : [];
    const dirs = has === "directory" ? `${this.dir},${this.otherDir}` : this.dir;
    this.port = await this.#start(dirs, ["--metrics-port", String(this.metricsPort), ...remote], properties);
    const [ownId] = await this.#brokerIds();
    let historyPort = this.port;
    if (has === "node") {
      const port = await this.#start(this.otherDir, ["--join", `127.0.0.1:${this.port}`]);
      if (historyOn === "other") historyPort = port;
      await until(async () => (await this.#brokerIds().catch(() => [])).length === 2);
    }
    this.nodeIds = [ownId!, ...(await this.#brokerIds()).filter((id) => id !== ownId)];
    await this.#create(LIVE, LIVE_PARTITIONS, ownId!);
    if (historyOn === null) return;
    await this.#create(HISTORY, 1, this.nodeIds.at(historyOn === "other" ? -1 : 0)!);
    const historyDir = historyOn === "other" ? this.otherDir : this.dir;
    if (has === "directory") {
      await this.move(LIVE, this.dir, LIVE_PARTITIONS);
      await this.move(HISTORY, historyDir);
      // Moves take turns, so this one is the last.
      await until(async () => (await this.#historyDirs()).join() === historyDir);
    }
    await waitForLeader(historyPort, HISTORY);
    await fill(historyPort);
    Bun.spawnSync(["sync", "-f", historyDir]);
    evict(join(historyDir, `${HISTORY}-0`));
  }

  /** What the measured node has read from devices. */
  get readBytes(): number {
    return Number(/^read_bytes: (\d+)/m.exec(readFileSync(`/proc/${this.#nodes[0]!.pid}/io`, "latin1"))![1]);
  }

  async move(name: string, path: string, count = 1): Promise<void> {
    const dirs = [{ path, topics: [{ name, partitions: [...Array(count).keys()] }] }];
    const { results } = await ask(this.port, alterReplicaLogDirsRequest, alterReplicaLogDirsResponse, { dirs });
    for (const { errorCode } of results[0]!.partitions) requireNone(errorCode, "a move");
  }

  /** Null: of the broker. */
  async configure(topic: string | null, settings: Texts): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }));
    const resourceType = topic === null ? ConfigResourceType.BROKER : ConfigResourceType.TOPIC;
    const request = { resources: [{ resourceType, resourceName: topic ?? "", configs }], validateOnly: false };
    const { responses } = await ask(
      this.port,
      incrementalAlterConfigsRequest,
      incrementalAlterConfigsResponse,
      request,
    );
    requireNone(responses[0]!.errorCode, "a config change");
  }

  startBackup(): void {
    this.#backup = Bun.spawn([process.execPath, this.#entry, "backup", this.dir, this.otherDir], { stdout: "ignore" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#backup?.kill("SIGKILL");
    await Promise.all([this.#backup?.exited, ...this.#nodes.map((node) => node.kill())]);
    removeDir(this.dir);
    removeDir(this.otherDir);
  }

  async #start(dir: string, flags: readonly string[], properties: Texts = {}): Promise<number> {
    const port = freePort();
    this.#nodes.push(
      await startMillrace({
        dir,
        entry: this.#entry,
        flush: "commit",
        dirRoot: null,
        properties: { listeners: `PLAINTEXT://127.0.0.1:${port}`, ...properties },
        environment: {},
        bunArguments: [],
        flags: ["--page-port", "off", ...flags],
      }),
    );
    return port;
  }

  async #historyDirs(): Promise<string[]> {
    const topics = [{ topic: HISTORY, partitions: [0] }];
    const { results } = await ask(this.port, describeLogDirsRequest, describeLogDirsResponse, { topics });
    return results.filter((result) => result.topics.length > 0).map(({ logDir }) => logDir);
  }

  async #brokerIds(): Promise<number[]> {
    const { brokers } = await ask(this.port, metadataRequest, metadataResponse, { topics: [] });
    return brokers.map(({ nodeId }) => nodeId);
  }

  async #create(name: string, partitions: number, brokerId: number): Promise<void> {
    const assignments = [...Array(partitions).keys()].map((partitionIndex) => ({
      partitionIndex,
      brokerIds: [brokerId],
    }));
    const configs = name === HISTORY ? [{ name: "segment.bytes", value: String(SEGMENT_BYTES) }] : [];
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }];
    const response = await ask(this.port, createTopicsRequest, createTopicsResponse, { topics, timeoutMs: TIMEOUT_MS });
    requireNone(response.topics[0]!.errorCode, `creating ${name}`);
    await waitForLeader(this.port, name);
  }
}

/** Every key is new, so compaction keeps all records. */
async function fill(port: number): Promise<void> {
  const client = await connect(port);
  const value = crypto.getRandomValues(new Uint8Array(VALUE_BYTES));
  let left = (HISTORY_MIB * MIB) / VALUE_BYTES;
  const produce = async (): Promise<void> => {
    while (left-- > 0) {
      const partitionData = [{ index: 0, records: batchOf([{ key: Buffer.from(String(left)), value }]) }];
      const request = { acks: 1, timeoutMs: TIMEOUT_MS, topicData: [{ name: HISTORY, partitionData }] };
      const { responses } = await client.call({ request: produceRequest, response: produceResponse }, request, 9);
      requireNone(responses[0]!.partitionResponses[0]!.errorCode, "a produce request");
    }
  };
  await Promise.all(Array.from({ length: 64 }, produce)).finally(() => client.close());
}

function evict(folder: string): void {
  for (const name of readdirSync(folder).filter((each) => each.endsWith(".log"))) {
    const file = systemDisk({ readOnly: true }).file(join(folder, name));
    dropCache(file, 0, 0);
    file.close();
  }
}

function requireNone(errorCode: number, what: string): void {
  if (errorCode !== 0) throw new Error(`${what} failed with error code ${errorCode}`);
}
