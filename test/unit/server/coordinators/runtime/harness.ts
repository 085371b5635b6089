/** A coordinator over a toy state, on a simulated disk: keys and values, those of transactions held back. */
import { Coordinator } from "../../../../../engine/server/coordinators/runtime/coordinator.ts";
import type { InternalTopic } from "../../../../../engine/server/coordinators/runtime/internal_topic.ts";
import type { Shard } from "../../../../../engine/server/coordinators/runtime/shard.ts";
import type { RecordContext, StateMachine, StateRecord } from "../../../../../engine/server/coordinators/runtime/state_machine.ts";
import type { Clock } from "../../../../../engine/io/clock.ts";
import { SILENT_LOGGER } from "../../../../../engine/io/logger.ts";
import type { Logger } from "../../../../../engine/io/logger.ts";
import type { Codec } from "../../../../../engine/core/model/compression.ts";
import type { Store } from "../../../../../engine/cluster/store/store.ts";
import { codecs } from "../../../../support/log_harness.ts";

const toUtf8 = new TextEncoder();
const fromUtf8 = new TextDecoder();

export class Toy implements StateMachine {
  readonly shard: Shard<Toy>;
  readonly values = new Map<string, string>();
  readonly pending = new Map<number, Map<string, string>>();
  readonly offsets: number[] = [];
  state: "made" | "loaded" | "unloaded" = "made";

  constructor(shard: Shard<Toy>) {
    this.shard = shard;
  }

  replay({ key, value }: StateRecord, { offset, producerId }: RecordContext): void {
    this.offsets.push(offset);
    const name = fromUtf8.decode(key);
    if (value === null) return void this.values.delete(name);
    const text = fromUtf8.decode(value);
    if (producerId < 0) return void this.values.set(name, text);
    const pending = this.pending.get(producerId) ?? new Map<string, string>();
    this.pending.set(producerId, pending.set(name, text));
  }

  endTransaction(producerId: number, _epoch: number, committed: boolean): void {
    const pending = this.pending.get(producerId) ?? [];
    this.pending.delete(producerId);
    if (committed) for (const [name, text] of pending) this.values.set(name, text);
  }

  loaded(): void {
    this.state = "loaded";
  }

  unloaded(): void {
    this.state = "unloaded";
  }
}

export const set = (key: string, value: string | null): StateRecord => ({
  key: toUtf8.encode(key),
  value: value === null ? null : toUtf8.encode(value),
});

export const toyTopic = (partitions = 4, codec: Codec = 0): InternalTopic => ({
  name: "__toys",
  partitionCount: () => partitions,
  replicationFactor: () => 1,
  configs: () => [{ name: "cleanup.policy", value: "compact" }],
  codec: () => codec,
  writeTimeoutMs: () => 5000,
});

export interface ToyOptions {
  readonly clock?: Clock;
  readonly topic?: InternalTopic;
  readonly logger?: Logger;
}

export function toys(store: Store, options: ToyOptions = {}): Coordinator<Toy> {
  return new Coordinator<Toy>({
    store,
    clock: options.clock ?? store.clock,
    codecs,
    logger: options.logger ?? SILENT_LOGGER,
    topic: options.topic ?? toyTopic(),
    makeState: (shard) => new Toy(shard),
  });
}
