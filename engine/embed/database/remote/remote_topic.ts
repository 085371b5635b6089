import type { TopicPlace } from "../../../cluster/client/cluster.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { BATCH_HEADER_BYTES } from "../../../core/model/record_batch.ts";
import { Upkeep } from "../../../core/wire/api/1006_maintain_partition.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import type { Operation } from "../../../tools/client/operations.ts";
import { TopicRoutes } from "../../../tools/client/routes.ts";
import type { PurgeResult } from "../api.ts";
import type { BackendTopic, Place, Position, Target } from "../backend.ts";
import type { Link } from "./link.ts";
import { heldBack } from "./lookups.ts";
import { allowErasure, maintain } from "./partition_requests.ts";
import type { Positions } from "./positions.ts";
import { purgeReplicas } from "./purge_replicas.ts";
import { RemoteTarget } from "./remote_target.ts";
import type { Bounds, Readers } from "./remote_target.ts";
import { describeConfigs } from "./topic_requests.ts";

/** The default of max.message.bytes holds a little more. */
const BATCH_BYTES = 1 << 20;
/** A broker may compress a batch, and incompressible records then grow a little. */
const COMPRESSED_SHARE = 0.8;

/** A topic on a server. A connection has one of these for each topic id. */
export class RemoteTopic implements BackendTopic {
  readonly name: string;
  readonly id: Uuid;
  readonly routes: TopicRoutes;
  /** For the records of one batch. */
  recordBytesMax = BATCH_BYTES - BATCH_HEADER_BYTES;
  readonly #link: Link;
  readonly #readers: Readers;
  readonly #positions: Positions;
  #all: readonly RemoteTarget[] = [];

  constructor(link: Link, readers: Readers, positions: Positions, place: TopicPlace) {
    this.name = place.name;
    this.id = place.id;
    this.routes = new TopicRoutes(link.cluster, link.machine.clock, place);
    this.#link = link;
    this.#readers = readers;
    this.#positions = positions;
  }

  get all(): readonly RemoteTarget[] {
    const { deletion, partitions } = this.routes;
    if (deletion !== null) throw deletion;
    if (partitions.length > this.#all.length) {
      this.#all = partitions.map(
        (route, at) => this.#all[at] ?? new RemoteTarget(this.#link, this.#readers, route, this),
      );
    }
    return this.#all;
  }

  /** Each response tells of new partitions. */
  refresh(): void {}

  /** The markers of this connection's transactions are written after it has heard of their commit. */
  async refreshOffsets(targets: readonly Target[]): Promise<void> {
    const own = targets as readonly RemoteTarget[];
    const acknowledged = own.map(({ acknowledgedEnd }) => acknowledgedEnd);
    await this.#untilStable(own, undefined, ({ highWatermark }, at) => Math.min(highWatermark, acknowledged[at]!));
  }

  /** Any record below the high watermark may have been acknowledged to another process. */
  stableEnds(targets: readonly Target[], stop: Stop | undefined, isNeeded: boolean): Promise<number[]> {
    return this.#untilStable(targets as RemoteTarget[], stop, ({ highWatermark }) => (isNeeded ? highWatermark : 0));
  }

  onChange(listener: () => void): Cancel {
    this.routes.listeners.add(listener);
    return () => void this.routes.listeners.delete(listener);
  }

  async loadPosition(position: Position): Promise<Place[]> {
    await Promise.all(this.all.map((target) => target.bounds()));
    return this.#link.operations.run((operation) =>
      this.#positions.places(operation, position, [...this.all.keys()], true),
    );
  }

  async cleanUp(): Promise<void> {
    for (const { route } of this.all) await maintain(this.#link, route, Upkeep.CLEAN_UP);
  }

  async dropIndex(): Promise<void> {
    for (const { route } of this.all) await maintain(this.#link, route, Upkeep.DROP_INDEX);
  }

  async erasureId(target: Target): Promise<string> {
    const own = target as RemoteTarget;
    return (own.erasureId ??= await allowErasure(this.#link, own.route));
  }

  purge(onProgress: (partitionsDone: number) => void): Promise<PurgeResult> {
    return purgeReplicas(this.#link, this, onProgress);
  }

  /** After a batch was too large. Resolves to whether batches are smaller from now on. */
  async learnBatchLimit(operation: Operation): Promise<boolean> {
    const configs = await describeConfigs(operation, this.name, ["max.message.bytes", "segment.bytes"]);
    const limit = Math.min(
      BATCH_BYTES / COMPRESSED_SHARE,
      ...Array.from(configs.values(), ({ value }) => Number(value)),
    );
    const before = this.recordBytesMax;
    this.recordBytesMax = limit * COMPRESSED_SHARE - BATCH_HEADER_BYTES;
    return this.recordBytesMax < before;
  }

  /** Resolves to the last stable offsets, once they have reached what `wanted` takes from the first response. */
  async #untilStable(
    targets: readonly RemoteTarget[],
    stop: Stop | undefined,
    wanted: (first: Bounds, at: number) => number,
  ): Promise<number[]> {
    const { operations } = this.#link;
    const look = (): Promise<Bounds[]> => Promise.all(targets.map((target) => target.bounds()));
    return operations.run(async (operation) => {
      let all = await operations.stoppable(look(), stop);
      for (const ends = all.map(wanted); ; all = await operation.during(look())) {
        const isLate = ({ highWatermark, stableOffset }: Bounds, at: number): boolean =>
          stableOffset < Math.min(ends[at]!, highWatermark);
        const late = all.findIndex(isLate);
        if (late < 0) return all.map(({ stableOffset }) => stableOffset);
        await operation.pause(heldBack(targets[late]!.name, all[late]!));
      }
    }, stop);
  }
}
