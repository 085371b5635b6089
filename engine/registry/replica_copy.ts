import { assert } from "../core/base/assert.ts";
import type { Codecs } from "../core/model/compression.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { KafkaError } from "../core/model/errors.ts";
import type { Offset } from "../core/model/offsets.ts";
import type { Lifetime } from "../io/async/lifetime.ts";
import type { Clock } from "../io/clock.ts";
import { replayReplica } from "../server/coordinators/runtime/shard_load.ts";
import type { ReplayTarget } from "../server/coordinators/runtime/shard_load.ts";
import type { RegistryRequest, RegistryResponse } from "../server/kafka/registry_service.ts";
import type { Partition } from "../storage/partition/partition.ts";
import { dispatch } from "./api/dispatch.ts";
import type { RegistryPermissions } from "./api/permissions.ts";
import { subjectOfPath } from "./api/routes.ts";
import { WORK_MS_MAX } from "./pacer.ts";
import type { Pacer } from "./pacer.ts";
import { ParsedSchemas } from "./state/parsed_schemas.ts";
import { RegistryState } from "./state/registry_state.ts";
import type { StoredVersion } from "./state/registry_state.ts";
import { Tail } from "./state/tail.ts";

export interface CopyParts {
  readonly partition: Partition;
  readonly clock: Clock;
  readonly codecs: Codecs;
  readonly lifetime: Lifetime;
  readonly pacer: Pacer;
  readonly clusterId: string;
}

/**
 * Where the acknowledged writes are: all below this replica's high watermark ("leading"), all in its log ("in sync"),
 * or perhaps not here ("behind").
 */
export type Standing = "leading" | "in sync" | "behind";

/**
 * ReplicaCopy: the committed part of this node's replica of `_schemas`. It serves reads while the leader cannot.
 *
 * Invariants:
 *  C1  the state has only records below the high watermark, so no id that it shows is assigned again
 *  C2  it serves nothing that a record beyond the high watermark would change, unless that cannot be acknowledged yet
 *  C3  it belongs to one log and one leader epoch, because the next leader may truncate the log
 *
 * Owner: ReadFallback. Errors: a KafkaError if only the leader can respond.
 */
export class ReplicaCopy {
  readonly #parts: CopyParts;
  readonly #log: Partition["log"];
  readonly #leaderEpoch: number;
  readonly #state = new RegistryState();
  readonly #schemas = new ParsedSchemas(this.#state);
  #committedOffset = 0 as Offset;
  #tail = new Tail(0);
  #reading: Promise<void> | null = null;

  constructor(parts: CopyParts) {
    this.#parts = parts;
    this.#log = parts.partition.log;
    this.#leaderEpoch = parts.partition.leaderEpoch;
  }

  /** C3 */
  get isValid(): boolean {
    const { highWatermark, isGone, leaderEpoch, log } = this.#parts.partition;
    return !isGone && log === this.#log && leaderEpoch === this.#leaderEpoch && highWatermark >= this.#committedOffset;
  }

  /** `confirm` rejects unless `standing` is current, which a broker that is cut off cannot know by itself. */
  async respond(
    request: RegistryRequest,
    permissions: RegistryPermissions,
    standing: Standing,
    confirm: () => Promise<void>,
  ): Promise<RegistryResponse> {
    const { clusterId, pacer, partition } = this.#parts;
    const acknowledgedEnd = standing === "leading" ? partition.highWatermark : this.#log.stableOffset;
    await this.#reading; // it may have begun before the client's last write
    await (this.#reading ??= this.#catchUp().finally(() => (this.#reading = null)));
    const tail = standing === "leading" ? new Tail(this.#committedOffset) : this.#tail;
    const shown: { pinned?: StoredVersion } = {};
    const response = await dispatch(request, {
      state: this.#state,
      schemas: this.#schemas,
      paced: pacer.within(WORK_MS_MAX),
      permissions,
      clusterId,
      change: async (plan) => {
        const { changes, result } = await plan();
        return changes.length === 0 ? result : needsLeader();
      },
      dependsOnlyOn: (stored) => void (shown.pinned = stored),
    });
    const isComplete = standing !== "behind" && tail.endOffset >= acknowledgedEnd;
    const { pinned } = shown;
    // C2. A POST finds its version by the schema.
    const isSure =
      pinned === undefined
        ? isComplete && !tail.changes(subjectOfPath(request.path))
        : !tail.removesFrom(pinned.subject) && !(request.method === "POST" && tail.repeats(pinned));
    // Clients give up after a 404, and a replica cannot know that it is still in the ISR.
    const isFinal = response.status === 200 || (standing === "leading" && !request.path.includes("/schemas/"));
    if (!isSure || !isFinal) needsLeader();
    if (pinned === undefined) await confirm();
    return this.isValid ? response : needsLeader();
  }

  async #catchUp(): Promise<void> {
    const { highWatermark } = this.#parts.partition;
    if (highWatermark === this.#committedOffset && this.#tail.endOffset >= this.#log.writtenOffset) return;
    const committed: ReplayTarget = {
      replay: (record, context) => {
        assert(
          context.offset < this.#parts.partition.highWatermark || !this.isValid,
          "C1: not committed",
          context.offset,
        );
        this.#state.replay(record, context);
        this.#committedOffset = (context.offset + 1) as Offset;
      },
      endTransaction() {},
    };
    this.#committedOffset = await this.#replay(committed, "uncommitted");
    const tail = new Tail(this.#committedOffset);
    await this.#replay(tail, "written");
    this.#tail = tail;
  }

  #replay(target: ReplayTarget, isolation: "uncommitted" | "written"): Promise<Offset> {
    const isCancelled = (): boolean => this.#parts.lifetime.isStopped || !this.isValid;
    return replayReplica({ ...this.#parts, isCancelled }, target, this.#committedOffset, isolation);
  }
}

export function needsLeader(): never {
  throw new KafkaError(ErrorCode.NOT_COORDINATOR, "only the leader can respond to this request");
}
