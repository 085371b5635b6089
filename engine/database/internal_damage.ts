/** Names the damage in a coordinator's topic, which the coordinator reports only as being unavailable. */
import type { Store } from "../cluster/store/store.ts";
import { ErrorCode } from "../core/model/error_code.ts";
import { StoredVerdicts } from "../storage/directory/stored_verdicts.ts";
import { LogDamaged } from "../storage/log/verdict.ts";

/** What recovery finds when it opens the partitions. */
export function damageOfTopic(store: Store, name: string): LogDamaged | null {
  const topic = store.image.topic(name);
  for (const index of topic?.partitions.keys() ?? []) {
    const failure = store.partitions.find(name, index) ?? store.partitions.failureOf(topic!.id, index);
    if (failure instanceof LogDamaged) return failure;
  }
  return null;
}

/** After a refusal. A coordinator loads the whole log, so it also meets corruption where recovery does not read. */
export function damageBehind(errorCode: ErrorCode, store: Store, name: string): LogDamaged | null {
  if (errorCode !== ErrorCode.COORDINATOR_NOT_AVAILABLE || store.disk.fault !== null) return null;
  for (const { kind, partition, topic } of store.problems.list(Infinity).problems) {
    if (kind !== "coordinator_not_loaded" || topic !== name) continue;
    const damage = new StoredVerdicts(store.disk, store.dir).damageOf(name, partition!, "all", true);
    if (damage !== null) return damage;
  }
  return damageOfTopic(store, name);
}
