import type { MetadataImage, TopicImage } from "../../../cluster/metadata/image.ts";
import type { Uuid } from "../../../core/base/uuid.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError } from "../../../core/model/errors.ts";
import { ensureErasureId } from "../../../database/erasure/erasure_id.ts";
import type { OpenPartition } from "../../../database/open_partition.ts";
import { owned } from "../../../database/owned_partition.ts";
import { cleanUp } from "../../../database/space/clean_up.ts";
import { spendReserveIfFull } from "../../../database/space/reserve.ts";
import type { OpenTopic } from "../../../database/writes/conditions.ts";
import { StoredOffsets } from "../../../database/writes/stored_offsets.ts";
import type { PositionSave } from "../../../database/writes/write.ts";
import type { Stop } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import { positionEpoch, positionOffset } from "../../../server/coordinators/group/committed_offset.ts";
import type { PurgeResult } from "../api.ts";
import type { BackendTopic, Place, Position, Save, Target } from "../backend.ts";
import { purgeResultOf } from "../streams/purge_result.ts";
import type { PartitionOutcome } from "../streams/purge_result.ts";
import { ForeignPartition, withWholeWrites } from "./foreign_partition.ts";
import type { LocalContext, LocalTarget } from "./local_target.ts";

const NO_WAIT = { aborted: true };

export interface LocalTopicContext extends LocalContext {
  targetOf(source: OpenPartition): LocalTarget;
}

/** A topic in this process, with its partitions as the metadata has them now. */
export class LocalTopic implements BackendTopic {
  readonly name: string;
  readonly id: Uuid;
  readonly sources: OpenTopic;
  readonly #context: LocalTopicContext;
  readonly #positions = new WeakMap<Position, StoredOffsets>();
  #all: readonly LocalTarget[];
  #image: MetadataImage | null = null;

  constructor(context: LocalTopicContext, { id, name }: TopicImage, sources: readonly OpenPartition[]) {
    this.name = name;
    this.id = id;
    this.#context = context;
    this.#all = sources.map((source) => context.targetOf(source));
    const all = (): OpenPartition[] => this.all.map(({ source }) => source);
    this.sources = {
      get all() {
        return all();
      },
    };
  }

  get all(): readonly LocalTarget[] {
    const { engine } = this.#context;
    const { image } = engine;
    if (image === this.#image) return this.#all;
    const topic = image.topicById(this.id);
    if (topic === undefined) {
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `topic ${this.name} was deleted`);
    }
    engine.requireWhole?.(topic);
    // A broker may have added partitions.
    for (let index = this.#all.length; index < topic.partitions.length; index++) {
      this.#all = [...this.#all, this.#context.targetOf(engine.openPartition(topic, index))];
    }
    this.#image = image;
    return this.#all;
  }

  refresh(): void {
    this.#context.engine.currentImage();
  }

  refreshOffsets(targets: readonly Target[]): void {
    for (const { partition } of targets.map(sourceOf)) partition.refresh?.();
  }

  /** The offsets are those of one moment. */
  async stableEnds(targets: readonly Target[], stop: Stop | undefined, isNeeded: boolean): Promise<number[]> {
    const { engine } = this.#context;
    const sources = targets.map(sourceOf);
    const wait = isNeeded || !(sources[0] instanceof ForeignPartition) ? stop : NO_WAIT;
    const catchUp = (): Promise<unknown> => {
      for (const source of sources) source.refresh();
      return Promise.all(sources.map((source) => source.untilStable(source.acknowledgedEnd, wait)));
    };
    await catchUp();
    while (sources.length > 1 && engine.committing !== null) await engine.committing;
    const ends = targets.map(({ stableOffset }) => stableOffset);
    if (sources.length === 1 || !sources.every((source) => source instanceof ForeignPartition)) return ends;
    return withWholeWrites(sources, ends, catchUp);
  }

  onChange(listener: () => void): Cancel {
    return this.#context.engine.onImage(listener);
  }

  async loadPosition(position: Position): Promise<Place[]> {
    const stored = new StoredOffsets(this.#context.owner, position.name, this);
    this.#positions.set(position, stored);
    return (await stored.load([...this.all.keys()])).map((committed) => ({
      offset: positionOffset(committed, this.id),
      leaderEpoch: positionEpoch(committed?.metadata),
    }));
  }

  planSave(save: Save): PositionSave {
    const { position } = save;
    const stored = this.#positions.get(position)!;
    const verify = (): void => save.verify((partition) => positionOffset(stored.get(partition), this.id));
    return stored.planSave({ ...save, metadataAt: position.metadataAt, verify });
  }

  async cleanUp(): Promise<void> {
    const { reclaimer, store } = this.#context.owner;
    spendReserveIfFull(store);
    for (const { source } of this.all) await cleanUp(store, reclaimer, owned(source));
  }

  erasureId(): Promise<string> {
    const { machine, store } = this.#context.owner;
    return ensureErasureId(store, this, machine.random);
  }

  async purge(onProgress: (partitionsDone: number) => void): Promise<PurgeResult> {
    const { eraser, store } = this.#context.owner;
    const outcomes: PartitionOutcome[] = [];
    spendReserveIfFull(store);
    for (const { index: partition, source } of this.all) {
      const target = owned(source);
      await target.lastWrite;
      const outcome =
        target.erasureId === null
          ? { left: [], rewrittenBytes: 0 }
          : await eraser.purgeNow(target, target.partition.log.logEndOffset);
      onProgress(outcomes.push({ ...outcome, partition, nodeId: store.nodeId }));
    }
    return purgeResultOf(outcomes);
  }

  async dropIndex(): Promise<void> {
    spendReserveIfFull(this.#context.owner.store);
    for (const { source } of this.all) await this.#context.owner.dropIndex(owned(source));
  }
}

export function sourceOf(target: Target): OpenPartition {
  return (target as LocalTarget).source;
}
