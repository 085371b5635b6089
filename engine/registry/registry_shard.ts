import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { ignore } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import type { Shard } from "../server/coordinators/runtime/shard.ts";
import { recordRuns } from "../server/coordinators/runtime/state_batch.ts";
import type { RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { RawBody } from "./api/call.ts";
import type { ApiCall } from "./api/call.ts";
import type { Permissions } from "./api/permissions.ts";
import { routeOf } from "./api/routes.ts";
import { SchemaError } from "./formats/schema.ts";
import type { Pacer } from "./pacer.ts";
import { RegistryCode, RegistryError } from "./state/errors.ts";
import type { Plan } from "./state/model.ts";
import { ParsedSchemas } from "./state/parsed_schemas.ts";
import type { PlanContext } from "./state/plan_context.ts";
import { keepHighestId } from "./state/plan_delete.ts";
import type { RegistryState } from "./state/registry_state.ts";
import { takeoverWarnings } from "./state/takeover_warnings.ts";

export interface ShardParts {
  readonly partition: Partition;
  readonly clock: Clock;
  readonly pacer: Pacer;
  readonly clusterId: string;
}

/** For waiting behind other changes, parsing and checking. */
const WORK_MS_MAX = 10_000;

/**
 * RegistryShard: serves requests from the loaded state, on the leader of `_schemas`.
 *
 * Invariants:
 *  R1  plans are made and appended one at a time; the waits for their commits overlap
 *  R2  nothing is appended unless the state has replayed the whole log
 *  R3  a response shows only what is committed, because a new leader may truncate the rest and reuse its ids
 *
 * Owner: the Registry, while the shard is loaded. Errors: a KafkaError if the partition cannot be written.
 */
export class RegistryShard {
  readonly #shard: Shard<RegistryState>;
  readonly #parts: ShardParts;
  readonly #schemas: ParsedSchemas;
  #endOffset: number;
  #lastPlan: Promise<unknown> = Promise.resolve();

  /** Must be called in the turn in which the load ends. */
  constructor(shard: Shard<RegistryState>, parts: ShardParts) {
    this.#shard = shard;
    this.#parts = parts;
    this.#schemas = new ParsedSchemas(shard.state);
    this.#endOffset = parts.partition.log.logEndOffset;
  }

  get leaderEpoch(): number {
    return this.#parts.partition.leaderEpoch;
  }

  /** False after another writer has appended, as it can while the topic is not the registry's. */
  get isCurrent(): boolean {
    return this.#endOffset === this.#parts.partition.log.logEndOffset;
  }

  /** Another registry may have deleted its highest id, which the next compaction would erase. */
  protectHighestId(): Promise<null> {
    return this.#change(() => ({ changes: keepHighestId(this.#shard.state, []), result: null }));
  }

  warnings(): Promise<string[]> {
    return takeoverWarnings(this.#context(Infinity));
  }

  async respond({ body, method, path, query }: RegistryRequest, permissions: Permissions): Promise<RegistryResponse> {
    const context = this.#context(WORK_MS_MAX);
    const shown = { isCommitted: false };
    let response: RegistryResponse;
    try {
      const { args, handler } = routeOf(method, path);
      const call: ApiCall = {
        state: context.state,
        schemas: context.schemas,
        paced: context.paced,
        args,
        query: new URLSearchParams(query),
        body,
        permissions,
        clusterId: this.#parts.clusterId,
        change: async (plan) => {
          const result = await this.#change(async () => context.paced(plan));
          shown.isCommitted = true;
          return result;
        },
        dependsOnlyOn: (offset) => void (shown.isCommitted = offset < this.#parts.partition.highWatermark),
      };
      const result = await context.paced(() => handler(call));
      response = { status: 200, body: result instanceof RawBody ? result.text : JSON.stringify(result) };
    } catch (error) {
      response = errorResponse(registryErrorOf(error));
    }
    if (!shown.isCommitted) await this.#shard.write([]); // R3
    return response;
  }

  async #change<Result>(plan: () => Plan<Result> | Promise<Plan<Result>>): Promise<Result> {
    const appended = this.#lastPlan.then(async () => {
      const { changes, result } = await plan();
      if (!this.isCurrent) throw new KafkaError(ErrorCode.NOT_COORDINATOR, "another writer has appended"); // R2
      return { result, committed: this.#append(changes) };
    });
    this.#lastPlan = appended.catch(ignore);
    const { committed, result } = await appended;
    await committed;
    return result;
  }

  /** Stops at a refused batch, so that no tombstone is stored without the reservation before it. */
  #append(changes: Plan<unknown>["changes"]): Promise<unknown> {
    const writes: Promise<void>[] = [];
    for (const run of recordRuns(this.#shard.state.recordsOf(changes))) {
      writes.push(this.#shard.write(run));
      if (this.isCurrent) break;
      this.#endOffset = this.#parts.partition.log.logEndOffset;
    }
    return writes.length === 0 ? this.#shard.write([]) : Promise.all(writes);
  }

  #context(msMax: number): PlanContext {
    const { clock, pacer } = this.#parts;
    const deadline = clock.monotonicMs() + msMax;
    const paced: PlanContext["paced"] = (step) =>
      pacer.run(() => {
        if (clock.monotonicMs() < deadline) return step();
        const advice = "retry when the registry is less busy, or use a level that is not transitive";
        throw new RegistryError(RegistryCode.TIMEOUT, `The request took more than ${msMax / 1000} s: ${advice}`);
      });
    return { state: this.#shard.state, schemas: this.#schemas, paced };
  }
}

export function errorResponse({ code, message, status }: RegistryError): RegistryResponse {
  return { status, body: JSON.stringify({ error_code: code, message }) };
}

/** Throws what is not the client's fault. */
function registryErrorOf(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error;
  if (error instanceof SchemaError)
    return new RegistryError(RegistryCode.INVALID_SCHEMA, `Invalid schema: ${error.message}`);
  if (!(error instanceof KafkaError) || error.errorCode !== ErrorCode.MESSAGE_TOO_LARGE) throw error;
  return new RegistryError(RegistryCode.SCHEMA_TOO_LARGE, "The schema exceeds max.message.bytes of the topic _schemas");
}
