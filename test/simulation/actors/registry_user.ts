/**
 * Registers, reads and permanently deletes schemas through any broker, while `_schemas` is compacted and moved and a
 * second registry tries to write to it. No id may ever stand for two schemas, and no acknowledged schema may be lost.
 */
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { SCHEMAS_TOPIC } from "../../../engine/core/model/topic_name.ts";
import { produceRequest, produceResponse } from "../../../engine/core/wire/api/00_produce.ts";
import type { RegistryResponse } from "../../../engine/server/kafka/registry_service.ts";
import type { Chance } from "../../support/chance.ts";
import { makeBatch } from "../../support/log_harness.ts";
import { avroRecord } from "../../support/registry/rest.ts";
import { createTopic, reassign, someBrokers } from "./admin.ts";
import { NoResponse } from "./caller.ts";
import type { Caller } from "./caller.ts";
import { Violation } from "../history.ts";
import type { Machine } from "../machine.ts";

const PRODUCE = { request: produceRequest, response: produceResponse } as const;
const BY_NAME = 12;
const PATIENCE_MS = 2_000;

/** Compaction soon removes a deleted schema, and then its tombstone. */
export const SCHEMAS_CONFIGS = {
  "schema.registry.managed": "true",
  "cleanup.policy": "compact",
  "flush.mode": "commit",
  "unclean.leader.election.enable": "false",
  "min.insync.replicas": "2",
  "internal.segment.bytes": "1000",
  "segment.ms": "500",
  "min.cleanable.dirty.ratio": "0.01",
  "delete.retention.ms": "1",
  "file.delete.delay.ms": "1000",
};

export class RegistryUser {
  readonly #caller: Caller;
  readonly #nodes: readonly Machine[];
  /** Every pair of id and schema that a response has shown. */
  readonly #seen = new Map<number, string>();
  /** The subjects that were acknowledged and that nobody has tried to delete, by id. */
  readonly #kept = new Map<number, string>();
  #count = 0;

  constructor(caller: Caller, nodes: readonly Machine[]) {
    this.#caller = caller;
    this.#nodes = nodes;
  }

  async act(chance: Chance): Promise<void> {
    const brokers = this.#nodes.length;
    if (this.#count === 0)
      await createTopic(this.#caller, SCHEMAS_TOPIC, [someBrokers(chance, brokers, 3)], SCHEMAS_CONFIGS);
    const next = Math.max(0, ...this.#seen.keys()) + 1;
    await Promise.all([
      this.#register(chance),
      this.#register(chance),
      // A reader may ask for an id whose record is not committed yet.
      this.#caller.pause(chance.below(10)).then(() => this.#read(chance.one(this.#nodes), next)),
      chance.is(0.3) && this.#writeAsSecondRegistry(next),
    ]);
    if (chance.is(0.6)) await this.#deleteHighest(chance);
    if (chance.is(0.2)) await reassign(this.#caller, SCHEMAS_TOPIC, 0, someBrokers(chance, brokers, 2));
    if (chance.is(0.3)) await this.#caller.pause(chance.below(3_000));
  }

  /** Retries until every kept schema was read. */
  async check(): Promise<void> {
    for (const id of this.#kept.keys()) {
      while (!(await this.#read(this.#nodes[id % this.#nodes.length]!, id))) await this.#caller.pause();
    }
  }

  async #register(chance: Chance): Promise<void> {
    const subject = `s${this.#count++}`;
    const schema = avroRecord(subject);
    const response = await this.#ask(chance.one(this.#nodes), "POST", `/subjects/${subject}/versions`, { schema });
    if (response === null) return;
    if (response.status !== 200) throw new Violation(`${subject} is refused: ${response.body}`);
    const { id } = JSON.parse(response.body) as { id: number };
    this.#saw(id, schema);
    this.#kept.set(id, subject);
  }

  /** Returns false without a response. */
  async #read(node: Machine, id: number): Promise<boolean> {
    const wasKept = this.#kept.has(id);
    const response = await this.#ask(node, "GET", `/schemas/ids/${id}`);
    if (response?.status === 200) this.#saw(id, (JSON.parse(response.body) as { schema: string }).schema);
    else if (response !== null && wasKept) throw new Violation(`schema ${id} is lost: ${response.body}`);
    return response !== null;
  }

  async #deleteHighest(chance: Chance): Promise<void> {
    const id = Math.max(...this.#kept.keys());
    const subject = this.#kept.get(id);
    if (subject === undefined) return;
    this.#kept.delete(id);
    for (const query of ["", "?permanent=true"]) {
      await this.#ask(chance.one(this.#nodes), "DELETE", `/subjects/${subject}${query}`);
    }
  }

  async #writeAsSecondRegistry(id: number): Promise<void> {
    const key = Buffer.from(`{"keytype":"SCHEMA","subject":"other","version":${id},"magic":1}`);
    const value = Buffer.from(JSON.stringify({ subject: "other", version: id, id, schema: '"int"', deleted: false }));
    const topicData = [{ name: SCHEMAS_TOPIC, partitionData: [{ index: 0, records: [makeBatch([{ key, value }])] }] }];
    try {
      const host = await this.#caller.leaderOf(SCHEMAS_TOPIC, 0);
      const { responses } = await this.#caller.ask(host, PRODUCE, { acks: -1, timeoutMs: 1_500, topicData }, BY_NAME);
      if (responses[0]!.partitionResponses[0]!.errorCode === ErrorCode.NONE) this.#saw(id, '"int"');
    } catch (error) {
      if (!(error instanceof NoResponse)) throw error;
    }
    this.#caller.forgetLeader(SCHEMAS_TOPIC, 0);
  }

  #saw(id: number, schema: string): void {
    const before = this.#seen.get(id) ?? schema;
    if (before !== schema) throw new Violation(`id ${id} is given to two schemas: ${before} and ${schema}`);
    this.#seen.set(id, schema);
  }

  /** Returns null if the node is down, dies, or has no result in time. */
  async #ask(node: Machine, method: string, target: string, body?: object): Promise<RegistryResponse | null> {
    const { broker } = node;
    const registry = node.isRunning ? broker?.registry : null;
    if (registry == null) return null;
    const [path = "", query = ""] = target.split("?");
    const response = await Promise.race([
      registry.respond({ method, path, query, body: body === undefined ? "" : JSON.stringify(body) }, null),
      this.#caller.pause(PATIENCE_MS).then(() => null),
    ]);
    return response === null || response.status >= 500 || node.broker !== broker ? null : response;
  }
}
