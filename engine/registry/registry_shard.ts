import { EPOCHS_SKIPPED } from "../cluster/metadata/rewound.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import type { Offset } from "../core/model/offsets.ts";
import { ignore } from "../io/async/wait.ts";
import type { Clock } from "../io/clock.ts";
import type { StateMemory } from "../io/state_memory.ts";
import type { Shard } from "../server/coordinators/runtime/shard.ts";
import { recordRuns } from "../server/coordinators/runtime/state_batch.ts";
import type { RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { dispatch } from "./api/dispatch.ts";
import type { RegistryPermissions } from "./api/permissions.ts";
import { WORK_MS_MAX } from "./pacer.ts";
import type { Pacer } from "./pacer.ts";
import { notPermitted } from "./state/errors.ts";
import { reservationAfterRewind } from "./state/id_reservation.ts";
import { idsAtRisk } from "./state/message_indexes.ts";
import type { Plan } from "./state/model.ts";
import { ParsedSchemas } from "./state/parsed_schemas.ts";
import type { PlanContext } from "./state/plan_context.ts";
import { keepHighestId } from "./state/plan_delete.ts";
import type { RegistryState } from "./state/registry_state.ts";
import { findingsOf, lastingFindings, lineOf, takeoverFindings } from "./state/takeover_warnings.ts";

export interface ShardParts {
  readonly partition: Partition;
  readonly memory: StateMemory;
  readonly pacer: Pacer;
  readonly clock: Clock;
  readonly clusterId: string;
}

const AT_RISK =
  "Java clients may confuse the nested messages of these Protobuf ids (docs/operate/upgrade.md#ids-at-risk)";

/**
 * RegistryShard: serves requests from the loaded state, on the leader of `_schemas`.
 *
 * Invariants:
 *  R1  plans are made and appended one at a time; the waits for their commits overlap
 *  R2  nothing is appended unless the state has replayed the whole log
 *  R3  a response shows only what is committed, because a new leader may truncate the rest and reuse its ids
 *  R4  no plan is made on a rewound log until the ids that it may have lost are reserved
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

  get isUnloaded(): boolean {
    return this.#shard.state.isUnloaded;
  }

  /** False after another writer has appended, as it can while the topic is not the registry's. */
  get isCurrent(): boolean {
    return this.#endOffset === this.#parts.partition.log.logEndOffset;
  }

  /** Another registry may have deleted its highest id, which the next compaction would erase. */
  protectHighestId(): Promise<null> {
    return this.#change(() => ({ changes: keepHighestId(this.#shard.state, []), result: null }));
  }

  /** Rejects with a KafkaError if the shard is unloaded meanwhile. */
  async warnings(): Promise<string[]> {
    const context = this.#scanContext();
    return [...(await lastingFindings(context)), ...findingsOf([await idsAtRisk(context), AT_RISK])].map(lineOf);
  }

  async takeoverWarnings(): Promise<string[]> {
    return (await takeoverFindings(this.#scanContext(), null)).map(lineOf);
  }

  async respond(request: RegistryRequest, permissions: RegistryPermissions): Promise<RegistryResponse> {
    const { clusterId, pacer, partition } = this.#parts;
    const paced = pacer.within(WORK_MS_MAX);
    const shown = { isCommitted: false, isFixed: false };
    const { body, status } = await dispatch(request, {
      state: this.#shard.state,
      schemas: this.#schemas,
      paced,
      permissions,
      clusterId,
      change: async (plan) => {
        const result = await this.#change(async () => paced(plan));
        shown.isCommitted = shown.isFixed = true;
        return result;
      },
      dependsOnlyOn: ({ offset }) => {
        shown.isCommitted ||= offset < partition.highWatermark;
        shown.isFixed = true;
      },
    });
    if (!shown.isCommitted) await this.#shard.write([]); // R3
    return { status, body, highWatermark: partition.highWatermark, mayBeOutdated: !shown.isFixed };
  }

  async #change<Result>(plan: () => Plan<Result> | Promise<Plan<Result>>): Promise<Result> {
    const appended = this.#lastPlan.then(async () => {
      if (this.#isRewound()) await this.#skipLostIds(); // R4
      const { changes, result } = await plan();
      this.#requireCurrent();
      const full = this.#parts.memory.admit("schemas", this.#shard.state.addedBytes(changes), "growth");
      if (full !== null) throw notPermitted(full.message);
      return { result, committed: this.#append(changes) };
    });
    this.#lastPlan = appended.catch(ignore);
    const { committed, result } = await appended;
    await committed;
    return result;
  }

  /**
   * A restore or a rescue skips leader epochs, so the gap after the last record shows the rewind to whichever replica
   * leads, and the next record closes it. The margin is for metadata that is older than the log. As many elections
   * without a write look the same, and only cost unused ids.
   */
  #isRewound(): boolean {
    const { leaderEpoch, log } = this.#parts.partition;
    return leaderEpoch - log.epochs.epochAt((log.logEndOffset - 1) as Offset) >= EPOCHS_SKIPPED / 2;
  }

  #skipLostIds(): Promise<unknown> {
    this.#requireCurrent();
    return this.#append([reservationAfterRewind(this.#shard.state.highestId, this.#parts.clock.wallMs())]);
  }

  #requireCurrent(): void {
    if (!this.isCurrent) throw new KafkaError(ErrorCode.NOT_COORDINATOR, "another writer has appended"); // R2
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

  #scanContext(): PlanContext {
    const { state } = this.#shard;
    const paced: PlanContext["paced"] = (step) => {
      if (state.isUnloaded) throw new KafkaError(ErrorCode.NOT_COORDINATOR, "the registry is no longer loaded");
      return this.#parts.pacer.run(step);
    };
    return { state, schemas: this.#schemas, paced };
  }
}
