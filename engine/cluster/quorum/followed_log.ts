import { finishNow } from "../../core/base/steps.ts";
import type { Stepwise } from "../../core/base/steps.ts";
import { ZERO_UUID } from "../../core/base/uuid.ts";
import type { LeaderEpoch } from "../../core/model/offsets.ts";
import { lastOffsetOf } from "../../core/model/record_batch.ts";
import { scans } from "../../io/scans.ts";
import { epochCorrections } from "../metadata/epoch_lag.ts";
import type { EpochLag } from "../metadata/epoch_lag.ts";
import { EMPTY_IMAGE } from "../metadata/image.ts";
import type { ControllerImage, MetadataImage } from "../metadata/image.ts";
import type { ImageDelta } from "../metadata/image_delta.ts";
import { imageDifference } from "../metadata/image_difference.ts";
import type { LedMetadata } from "../metadata/led_metadata.ts";
import { readRaftBatches } from "../metadata/log/metadata_batch.ts";
import { hasChangeableVoters } from "../metadata/log/metadata_log.ts";
import { MetadataReplay } from "../metadata/log/metadata_replay.ts";
import type { LogPosition } from "../raft/position.ts";
import { QUORUM_STATE_FILE, formatQuorumState } from "../raft/election/quorum_state.ts";
import type { ControlRecord } from "../raft/log/raft_batch.ts";
import { decodeSnapshotSteps, imageSource } from "../metadata/log/snapshot.ts";
import { RaftLog } from "../raft/log/raft_log.ts";
import type { RaftLogOptions } from "../raft/log/raft_log.ts";
import type { ReplicatedState } from "../raft/replicated_state.ts";
import type { SnapshotId, SnapshotSource } from "../raft/snapshots/snapshot_file.ts";

export type ImageListener = (image: MetadataImage, delta: ImageDelta) => void;

/** FollowedLog: `__cluster_metadata-0`, the RaftLog whose state is the metadata image. */
export class FollowedLog extends RaftLog {
  readonly #state: MetadataState;

  constructor(options: RaftLogOptions, listener: ImageListener) {
    const state = new MetadataState(listener);
    super(options, state);
    this.#state = state;
  }

  /** The committed metadata. */
  get image(): MetadataImage {
    return this.#state.image;
  }

  /** Null when this node no longer leads. */
  setLeader(leader: LedMetadata | null): void {
    this.#state.leader = leader;
  }

  /** Whether the committed log ends inside a metadata transaction. */
  get isInTransaction(): boolean {
    return this.#state.replay.isInTransaction;
  }

  /** Each controller's latest endpoints, committed or not. At a start, the image has only the snapshot. */
  registrations(): Map<number, ControllerImage["endpoints"]> {
    const byId = new Map(Array.from(this.image.controllers, ([id, { endpoints }]) => [id, endpoints]));
    for (const { records } of readRaftBatches(this.readUncommitted(this.appliedOffset, Infinity), scans().crc32c)) {
      for (const { kind, value } of records) {
        if (kind === "registerController") byId.set(value.controllerId, value.endPoints);
      }
    }
    return byId;
  }

  /** Corrects the image, and writes a snapshot so that the correction survives a restart. */
  raiseEpochs(lags: readonly EpochLag[]): void {
    for (const record of epochCorrections(this.image, lags)) this.#state.replay.amend(record);
    this.#state.publish();
    if (!this.isInTransaction) this.snapshotSoon();
  }

  /**
   * Persists the latest quorum leader, as Kafka's observers do. The file also shows a later start that this log belongs
   * to a quorum. Returns false if there is no log yet or the disk has failed.
   */
  noteLeader(leaderId: number, leaderEpoch: number, voterIds: readonly number[]): boolean {
    return this.storeFile(
      QUORUM_STATE_FILE,
      formatQuorumState({
        leaderId,
        leaderEpoch: leaderEpoch as LeaderEpoch,
        votedId: -1,
        votedDirectoryId: ZERO_UUID,
        currentVoters: voterIds.includes(leaderId) ? voterIds : [...voterIds, leaderId],
        version: hasChangeableVoters(this.committedControls) ? 1 : 0,
      }),
    );
  }
}

class MetadataState implements ReplicatedState {
  readonly partition = 0;
  readonly rescueCommand = "millrace quorum rescue";
  image = EMPTY_IMAGE;
  replay = new MetadataReplay({ image: EMPTY_IMAGE, controls: [] });
  /** Null unless this node leads. */
  leader: LedMetadata | null = null;
  readonly #listener: ImageListener;

  constructor(listener: ImageListener) {
    this.#listener = listener;
  }

  get position(): LogPosition {
    return this.image.position;
  }

  get controls(): readonly ControlRecord[] {
    return this.replay.controls;
  }

  apply(batches: readonly Uint8Array[]): void {
    const replayFrom = batches.findIndex((batch) => !this.#adopt(batch));
    if (replayFrom < 0) return;
    for (const batch of batches.slice(replayFrom)) {
      for (const read of readRaftBatches(batch, scans().crc32c)) this.replay.take(read);
    }
    this.publish();
  }

  /** The leader has built the image already, and a replay would be a sixth of a failover's work. */
  #adopt(batch: Uint8Array): boolean {
    const change = this.leader?.changeAt(lastOffsetOf(batch, 0));
    if (change?.isExact !== true || change.delta.base !== this.image || this.replay.isInTransaction) return false;
    this.image = change.image;
    this.replay = new MetadataReplay(this);
    this.#listener(change.image, change.delta);
    return true;
  }

  publish(): void {
    const { delta, image } = this.replay.next();
    this.image = image;
    this.#listener(image, delta);
  }

  *prepare(bytes: Uint8Array, id: SnapshotId): Stepwise<(isAtStart: boolean) => void> {
    const snapshot = yield* decodeSnapshotSteps(bytes, id, scans().crc32c);
    const prepared = yield* imageDifference(this.image, snapshot.image);
    return (isAtStart) => {
      // Committed batches may have been applied meanwhile.
      const delta = prepared.base === this.image ? prepared : finishNow(imageDifference(this.image, snapshot.image));
      this.replay = new MetadataReplay(snapshot);
      this.image = snapshot.image;
      if (!isAtStart) this.#listener(this.image, delta);
    };
  }

  source(): SnapshotSource {
    return imageSource(this);
  }
}
