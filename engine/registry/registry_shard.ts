import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import { Turn } from "../io/async/turn.ts";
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
import { RegistryCode, RegistryError } from "./state/errors.ts";
import type { Plan } from "./state/model.ts";
import { ParsedSchemas } from "./state/parsed_schemas.ts";
import { keepHighestId } from "./state/plan_delete.ts";
import type { RegistryState } from "./state/registry_state.ts";
import { takeoverWarnings } from "./state/takeover_warnings.ts";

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
  readonly #partition: Partition;
  readonly #clock: Clock;
  readonly #clusterId: string;
  readonly #schemas: ParsedSchemas;
  #endOffset: number;
  #lastPlan: Promise<unknown> = Promise.resolve();

  /** Must be called in the turn in which the load ends. */
  constructor(shard: Shard<RegistryState>, partition: Partition, clock: Clock, clusterId: string) {
    this.#shard = shard;
    this.#partition = partition;
    this.#clock = clock;
    this.#clusterId = clusterId;
    this.#schemas = new ParsedSchemas(shard.state);
    this.#endOffset = partition.log.logEndOffset;
  }

  /** False after another writer has appended, as it can while the topic is not the registry's. */
  get isCurrent(): boolean {
    return this.#endOffset === this.#partition.log.logEndOffset;
  }

  /** Another registry may have deleted its highest id, which the next compaction would erase. */
  protectHighestId(): Promise<null> {
    return this.#change(() => ({ changes: keepHighestId(this.#shard.state, []), result: null }));
  }

  warnings(): Promise<string[]> {
    return takeoverWarnings({ state: this.#shard.state, schemas: this.#schemas, giveWay: this.#giveWay(Infinity) });
  }

  async respond({ body, method, path, query }: RegistryRequest, permissions: Permissions): Promise<RegistryResponse> {
    const giveWay = this.#giveWay(WORK_MS_MAX);
    const shown = { isCommitted: false };
    let response: RegistryResponse;
    try {
      const { args, handler } = routeOf(method, path);
      const call: ApiCall = {
        state: this.#shard.state,
        schemas: this.#schemas,
        giveWay,
        args,
        query: new URLSearchParams(query),
        body,
        permissions,
        clusterId: this.#clusterId,
        change: async (plan) => {
          const result = await this.#change(() => giveWay().then(plan));
          shown.isCommitted = true;
          return result;
        },
        dependsOnlyOn: (offset) => void (shown.isCommitted = offset < this.#partition.highWatermark),
      };
      const result = await handler(call);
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
      this.#endOffset = this.#partition.log.logEndOffset;
    }
    return writes.length === 0 ? this.#shard.write([]) : Promise.all(writes);
  }

  #giveWay(msMax: number): () => Promise<void> {
    const turn = new Turn(this.#clock);
    const deadline = this.#clock.monotonicMs() + msMax;
    return async () => {
      if (!turn.isOver) return;
      await turn.next();
      if (this.#clock.monotonicMs() < deadline) return;
      const advice = "retry when the registry is less busy, or use a level that is not transitive";
      throw new RegistryError(RegistryCode.TIMEOUT, `The request took more than ${msMax / 1000} s: ${advice}`);
    };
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
