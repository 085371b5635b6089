import { SetMap } from "../../../core/base/set_map.ts";
import type { Cancel } from "../../../io/clock.ts";
import { groupConfig } from "../../../cluster/metadata/configs/group_configs.ts";
import { resetDurationMs } from "../../../core/config/group_config.ts";
import { queueOf } from "../../../core/model/queue_names.ts";
import type { Partition } from "../../../storage/partition/partition.ts";
import { deadJobsTopicOf, deadLetterTopicOf } from "./dead_letter.ts";
import { DeadLetterWriter } from "./dead_letter_writer.ts";
import type { DeadLetterCounts } from "./dead_letter_writer.ts";
import { rewindToLog } from "./queue_state.ts";
import { isRefusal } from "./share_coordinator.ts";
import type { ShareCoordinator, ShareCoordinatorOptions } from "./share_coordinator.ts";
import { SharePartition } from "./share_partition.ts";
import type { Persister, ShareRules } from "./share_partition.ts";
import { shareKeyText } from "./share_state.ts";
import type { ShareKey } from "./share_state.ts";
import type { ShareStates } from "./share_states.ts";

export interface SharePartitionsOptions extends ShareCoordinatorOptions {
  readonly coordinator: ShareCoordinator;
  readonly states: ShareStates;
}

/**
 * SharePartitions: the partitions that share groups are reading now, made when a member first asks for one.
 *
 * Invariants:
 *  T1  one share partition is there at most once; one that is gone is not there
 *  T2  it does not outlive its partition, the lead of this node, or a change of its state from elsewhere
 *
 * Owner: the broker.
 */
export class SharePartitions {
  readonly deadLetterCounts: DeadLetterCounts = { written: 0, dropped: 0, retries: 0 };
  readonly #options: SharePartitionsOptions;
  readonly #byKey = new Map<string, SharePartition>();
  readonly #byGroup = new SetMap<string, SharePartition>();
  readonly #busyWriters = new Set<DeadLetterWriter>();
  readonly #cancels: Cancel[];

  constructor(options: SharePartitionsOptions) {
    this.#options = options;
    this.#cancels = [
      options.coordinator.onReset((key) => this.#byKey.get(shareKeyText(key))?.retire()),
      options.store.problems.add(() => [...this.#busyWriters].flatMap(({ problem }) => problem ?? [])),
    ];
  }

  get size(): number {
    return this.#byKey.size;
  }

  get pendingDeadLetters(): number {
    return this.#busyWriters.values().reduce((sum, { pendingCount }) => sum + pendingCount, 0);
  }

  stop(): void {
    for (const cancel of this.#cancels) cancel();
    for (const share of [...this.#byKey.values()]) share.retire();
  }

  /** Null: nobody of the group has read it since it was last forgotten. */
  find(key: ShareKey): SharePartition | null {
    return this.#byKey.get(shareKeyText(key)) ?? null;
  }

  /** Null: there is no such partition here. It may not be loaded yet. */
  open(key: ShareKey): SharePartition | null {
    const text = shareKeyText(key);
    const present = this.#byKey.get(text);
    present?.retireWhenIdle(false);
    if (present !== undefined) return present;
    const { clock, states, store } = this.#options;
    const partition = store.partitions.findById(key.topicId, key.partition);
    if (partition?.isLed !== true) return null;
    let cancel: Cancel = () => {};
    const share: SharePartition = new SharePartition({
      key,
      partition,
      clock,
      persister: queueOf(key.groupId) === null ? states : queuePersister(states, partition),
      rules: this.#rulesFor(key.groupId, partition.topic),
      newDeadLetterWriter: (onDone) => {
        const [counts, busy] = [this.deadLetterCounts, this.#busyWriters];
        return new DeadLetterWriter({ ...this.#options, groupId: key.groupId, partition, counts, busy, onDone });
      },
      onGone: () => {
        cancel();
        this.#byGroup.delete(key.groupId, share);
        if (this.#byKey.get(text) === share) this.#byKey.delete(text);
      },
    });
    const { leaderEpoch } = partition;
    cancel = partition.wait({
      onProgress: () => {
        // In another epoch somebody else may have led it meanwhile.
        if (!partition.isLed || partition.leaderEpoch !== leaderEpoch) share.retire();
      },
    });
    this.#byKey.set(text, share);
    this.#byGroup.add(key.groupId, share);
    return share;
  }

  /** Nobody of the group is connected any more: what is stored is all that is to be known. */
  forgetGroup(groupId: string): void {
    for (const share of [...this.#byGroup.get(groupId)]) share.retireWhenIdle(true);
  }

  lockMsOf(groupId: string): number {
    const { store } = this.#options;
    return groupConfig(store.image, store.config, groupId).number("share.record.lock.duration.ms");
  }

  /** Each fetch asks several times for each of its partitions: they are found out once for each change. */
  #rulesFor(groupId: string, topic: string): () => ShareRules {
    const { store } = this.#options;
    let { config, image } = store;
    let rules = this.#rulesOf(groupId, topic);
    return () => {
      if (store.image === image && store.config === config) return rules;
      ({ config, image } = store);
      rules = this.#rulesOf(groupId, topic);
      return rules;
    };
  }

  #rulesOf(groupId: string, topic: string): ShareRules {
    const { store } = this.#options;
    const config = groupConfig(store.image, store.config, groupId);
    const isCommitted = config.text("share.isolation.level") === "read_committed";
    return {
      recordsMax: config.number("share.partition.max.record.locks"),
      deliveriesMax: config.number("share.delivery.count.limit"),
      hasDeadLetters:
        (deadJobsTopicOf(groupId, topic) ?? deadLetterTopicOf(store.image, store.config, groupId)) !== null,
      isQueue: queueOf(groupId) !== null,
      lockMs: config.number("share.record.lock.duration.ms"),
      mayRenew: config.flag("share.renew.acknowledge.enable"),
      isolation: isCommitted ? "committed" : "uncommitted",
      offsetReset: offsetReset(config.text("share.auto.offset.reset")),
    };
  }
}

function queuePersister(states: ShareStates, partition: Partition): Persister {
  return {
    write: (key, planned) => states.write(key, planned),
    async read(key, leaderEpoch) {
      const rewound = await rewindToLog(states, key, partition);
      return isRefusal(rewound) ? rewound : states.read(key, leaderEpoch);
    },
  };
}

function offsetReset(text: string): ShareRules["offsetReset"] {
  const beforeMs = resetDurationMs(text);
  if (beforeMs !== null) return { beforeMs };
  return text === "earliest" ? "earliest" : "latest";
}
