/** A broker and what the cases of error codes need: topics, raw requests, the codes of an answer. */
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import type { Client } from "../../../../engine/cluster/client/client.ts";
import { SimulatedDisk } from "../../simulated/disk_simulated.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { ErrorCode, errorName } from "../../../../engine/core/model/error_code.ts";
import type { Fields, Message } from "../../../../engine/core/wire/schema.ts";
import { batchOf, startTestBroker } from "../harness.ts";
import type { TestBroker, TestBrokerOptions } from "../harness.ts";
import type { CodeName } from "./expected.ts";

export type Value = Record<string, unknown>;

/** One request that deserves one code. */
export interface ErrorCase {
  readonly api: string;
  readonly code: CodeName;
  /** Ends with the answer that carries the code. */
  readonly answer: (world: World) => Promise<Value>;
}

/** Why one node never answers a code, by API and code. */
export type Unreachable = Readonly<Record<string, Partial<Record<CodeName, string>>>>;

export class World {
  readonly running: TestBroker;
  readonly client: Client;
  /** Topics "plain" (2 partitions) and "compacted" (1). */
  readonly topicId: Uuid;
  #names = 0;

  private constructor(running: TestBroker, client: Client, topicId: Uuid) {
    this.running = running;
    this.client = client;
    this.topicId = topicId;
  }

  /** `beforeRequests`: the topics are there from an earlier start; called once the broker listens. */
  static async start(
    options: TestBrokerOptions & { readonly beforeRequests?: () => void } = {},
  ): Promise<World> {
    const properties = {
      "auto.create.topics.enable": "false",
      "group.initial.rebalance.delay.ms": "0",
      ...options.properties,
    };
    const running = await startTestBroker({ ...options, properties });
    const client = await running.connect();
    if (options.beforeRequests !== undefined) {
      options.beforeRequests();
      return new World(running, client, running.store.image.topic("plain")!.id);
    }
    const fields = { numPartitions: 2, replicationFactor: 1, assignments: [] };
    const compact = { name: "cleanup.policy", value: "compact" };
    await running.store.createTopics(
      [
        { name: "plain", ...fields, configs: [] },
        { name: "compacted", ...fields, numPartitions: 1, configs: [compact] },
      ],
      { validateOnly: false },
    );
    // From an earlier start, or new.
    return new World(running, client, running.store.image.topic("plain")!.id);
  }

  /** A name that no other case uses. */
  unused(prefix: string): string {
    return `${prefix}-${++this.#names}`;
  }

  /** Asks in the newest version, or the one given; over a connection of its own where the answer may park. */
  async ask(api: string, request: Value, version?: number, client = this.client): Promise<Value> {
    const served = SERVED_APIS.find((one) => one.api.name === api);
    if (served === undefined) throw new Error(`${api} is not served`);
    const call = {
      request: served.api.request as Message<Fields>,
      response: served.api.response as Message<Fields>,
    };
    const answer = await client.call(
      call,
      request as never,
      version ?? served.api.advertisedVersions.last,
    );
    return answer as Value;
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.running.stop();
  }
}

/** Runs `work` on a broker of its own. */
export async function elsewhere(
  options: TestBrokerOptions,
  work: (world: World) => Promise<Value>,
): Promise<Value> {
  const world = await World.start(options);
  try {
    return await work(world);
  } finally {
    await world.stop();
  }
}

/** Runs `work` on a broker whose disk has failed. */
export async function onFailingDisk(work: (world: World) => Promise<Value>): Promise<Value> {
  const disk = new SimulatedDisk();
  return elsewhere({ disk, dir: "/data", properties: { "flush.mode": "commit" } }, async (world) => {
    const produce = (value: string) => {
      const topicData = [{ name: "plain", partitionData: [{ index: 0, records: batchOf([value]) }] }];
      return world.ask("Produce", { acks: -1, timeoutMs: 1000, topicData }, 12);
    };
    await produce("kept");
    disk.plan = ({ kind, path }) => (kind === "sync" && path.endsWith(".log") ? "EIO" : "go");
    await produce("lost");
    return work(world);
  });
}

/** The names of all codes but NONE in an answer, wherever they stand. */
export function codesIn(answer: unknown): Set<string> {
  const codes = new Set<string>();
  const visit = (value: unknown): void => {
    if (Array.isArray(value)) for (const one of value) visit(one);
    if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
    for (const [name, inner] of Object.entries(value)) {
      const isCode = /errorCode$/i.test(name) && typeof inner === "number" && inner !== ErrorCode.NONE;
      if (isCode) codes.add(errorName(inner));
      else visit(inner);
    }
  };
  visit(answer);
  return codes;
}
