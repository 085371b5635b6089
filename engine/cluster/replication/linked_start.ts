/** A replica that replaces a leader of its own machine links that leader's segments, and fetches only the rest. */
import { ErrorCode, errorName } from "../../core/model/error_code.ts";
import { DiskFault, KafkaError } from "../../core/model/errors.ts";
import { sealedSegmentsRequest, sealedSegmentsResponse } from "../../core/wire/api/1003_sealed_segments.ts";
import type { Lifetime } from "../../io/async/lifetime.ts";
import { Semaphore } from "../../io/async/semaphore.ts";
import { within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";
import type { Logger } from "../../io/logger.ts";
import { partitionDirectoryName } from "../../storage/log/directory_names.ts";
import { isLinkable } from "../../storage/log/linked_files.ts";
import type { SegmentList } from "../../storage/log/linked_files.ts";
import { LOG_SUFFIX, segmentPath } from "../../storage/segment/segment_names.ts";
import type { Log } from "../../storage/log/log.ts";
import type { Client } from "../client/client.ts";
import { ConnectionLost } from "../client/connection_lost.ts";
import type { PartitionImage } from "../metadata/image.ts";
import type { Follower } from "./follower.ts";

export interface LinkedStartOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly lifetime: Lifetime;
  readonly connect: (brokerId: number) => Promise<Client>;
  /** The data directories of the machine's other brokers. Throws DiskFault. */
  readonly neighborDirs: () => readonly string[];
}

const SEALED_SEGMENTS = { request: sealedSegmentsRequest, response: sealedSegmentsResponse };
const LINKS_AT_ONCE = 4;
const RESPONSE_MS_MAX = 30_000;
/** The leader may learn of the reassignment later than this broker. */
const RETRY_MS = 50;
const RETRIES_MAX = 100;

/** Owner: Replication. Errors: none; whatever fails, the replica is copied instead. */
export class LinkedStart {
  readonly #options: LinkedStartOptions;
  readonly #turns = new Semaphore(LINKS_AT_ONCE);

  constructor(options: LinkedStartOptions) {
    this.#options = options;
  }

  /** Resolves when the follower may fetch. Null: it may now. */
  prepare(follower: Follower, log: Log, state: PartitionImage): Promise<void> | null {
    // Replicas that both stay must not share files, or one bad sector would damage both.
    const isHeir = state.addingReplicas[0] === this.#options.nodeId && state.removingReplicas.includes(state.leader);
    if (!isHeir || log.isOnDisk || log.logEndOffset > 0 || !isLinkable(log)) return null;
    const folders = this.#foldersLike(log);
    return folders.length === 0 ? null : this.#turns.run(() => this.#link(follower, log, folders));
  }

  #foldersLike({ disk, dir, partition, topic }: Log): string[] {
    if (disk.linkLater === undefined) return [];
    try {
      const fileSystem = disk.fileSystemOf?.(dir.slice(0, dir.lastIndexOf("/")));
      return this.#options
        .neighborDirs()
        .map((each) => `${each}/${partitionDirectoryName(topic, partition)}`)
        .filter((folder) => disk.fileSystemOf?.(folder) === fileSystem);
    } catch (error) {
      if (error instanceof DiskFault) return [];
      throw error;
    }
  }

  async #link(follower: Follower, log: Log, folders: readonly string[]): Promise<void> {
    const { logger } = this.#options;
    const { disk, partition, topic } = log;
    try {
      const list = await this.#ask(follower);
      if (list === null || list.segments.length === 0) return;
      const { baseOffset, identity } = list.segments[0]!;
      const dir = folders.find((each) => disk.identityOf(segmentPath(each, baseOffset, LOG_SUFFIX)) === identity);
      if (dir === undefined) return;
      await follower.beginWithLinks(log, { ...list, dir });
      const bytes = list.segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      logger.info("replica starts with links to the leader's segments", { topic, partition, bytes });
    } catch (error) {
      if (!(error instanceof DiskFault || error instanceof KafkaError || error instanceof ConnectionLost)) throw error;
      logger.info("the leader's segments are copied, and not linked", { topic, partition, reason: error.message });
    }
  }

  /** Null: the follower's role has ended. */
  async #ask(follower: Follower): Promise<SegmentList | null> {
    const { clock, connect, lifetime } = this.#options;
    const { index: partition, leaderEpoch, leaderId, topicId } = follower;
    const isWanted = (): boolean => !lifetime.isStopped && follower.isFollowing(leaderEpoch);
    if (!isWanted()) return null;
    const client = await connect(leaderId);
    try {
      for (let retries = 0; isWanted(); retries++) {
        // The API is not advertised, so its version is explicit.
        const sent = client.call(SEALED_SEGMENTS, { topicId, partition, leaderEpoch }, 0);
        const response = await within(clock, RESPONSE_MS_MAX, sent, () => null);
        const errorCode = (response?.errorCode ?? ErrorCode.REQUEST_TIMED_OUT) as ErrorCode;
        if (errorCode === ErrorCode.NONE) return response as unknown as SegmentList;
        if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER || retries === RETRIES_MAX) {
          throw new KafkaError(errorCode, `the leader lists no segments: ${errorName(errorCode)}`);
        }
        await lifetime.sleep(RETRY_MS);
      }
      return null;
    } finally {
      client.close();
    }
  }
}
