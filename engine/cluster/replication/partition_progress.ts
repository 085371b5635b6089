import type { Clock } from "../../io/clock.ts";
import type { Disk } from "../../io/disk.ts";
import type { FollowedPartition } from "./followed_partition.ts";
import { nextMode, wantedMode } from "./partition_mode.ts";
import type { ConnectionStates, Mode, ModeEvent, ModeFacts } from "./partition_mode.ts";

/** A partition is heavy if one frame brings it this much, or a quarter of a smaller `replica.fetch.max.bytes`. */
const HEAVY_BYTES = 256 * 1024;
/** A change of stream drops the frames in flight, so it should be rare. */
const HEAVY_MS = 10_000;

/** What the partitions of one leader share. */
export interface ProgressContext {
  readonly clock: Clock;
  readonly settings: { readonly partitionBytesMax: number; readonly backoffMs: number };
  readonly connections: ConnectionStates & Readonly<Record<Mode, { open(): void }>>;
  /** Both nodes have streams enabled, and no stream has found this disk stalled. */
  readonly streamsTo: (disk: Disk) => boolean;
}

/** PartitionProgress: a followed partition's mode, and the facts that decide the next one. Owner: LeaderConnections. */
export class PartitionProgress implements ModeFacts {
  readonly partition: FollowedPartition;
  readonly #context: ProgressContext;
  #mode: Mode = "fetching";
  #streamAtMs = -Infinity;
  #heavyUntilMs = -Infinity;

  constructor(partition: FollowedPartition, context: ProgressContext) {
    this.partition = partition;
    this.#context = context;
  }

  get mode(): Mode {
    return this.#mode;
  }

  get isBehind(): boolean {
    return this.partition.isBehind;
  }

  get isHeavy(): boolean {
    return this.#heavyUntilMs !== -Infinity && this.#context.clock.monotonicMs() < this.#heavyUntilMs;
  }

  /** A partition without records in this epoch is idle, and cheaper in a fetch session. */
  get mayStream(): boolean {
    const { clock, streamsTo } = this.#context;
    const { partition } = this;
    const { leaderEpoch } = partition;
    if (!partition.isFollowing(leaderEpoch) || partition.epochs.latestEpoch !== leaderEpoch) return false;
    if (partition.durableOffset < partition.logEndOffset || !partition.isStreamable) return false;
    return streamsTo(partition.disk) && clock.monotonicMs() >= this.#streamAtMs;
  }

  /** One frame has brought the partition this many bytes. */
  weigh(bytes: number): void {
    const { clock, settings } = this.#context;
    if (bytes < Math.min(HEAVY_BYTES, settings.partitionBytesMax / 4)) return;
    this.#heavyUntilMs = clock.monotonicMs() + HEAVY_MS;
  }

  /** Returns the mode after the event. A connection that is wanted but does not work is opened for a later event. */
  step(event: ModeEvent): Mode {
    const { clock, connections, settings } = this.#context;
    const mode = this.#mode;
    const next = nextMode(mode, event, this, connections);
    if (next === mode) {
      const wanted = wantedMode(mode, event, this);
      if (wanted !== mode) connections[wanted].open();
      return mode;
    }
    if (event === "detached" || event === "stalled") this.#streamAtMs = clock.monotonicMs() + settings.backoffMs;
    this.#mode = next;
    return next;
  }
}
