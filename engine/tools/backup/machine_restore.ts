/** Divides the plan of a restore among a machine's brokers. */
import type { DirectoryPlace } from "../../cluster/store/several_directories.ts";
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { slotDirectory } from "../../storage/directory/machine_directory.ts";
import { brokersOf } from "./manifest.ts";
import type { SavedBroker } from "./manifest.ts";
import type { PlannedLog, RestorePlan } from "./restore_plan.ts";

export interface PlannedBroker {
  readonly slot: number;
  readonly plan: RestorePlan;
  readonly places: readonly DirectoryPlace[];
}

/**
 * Every replica that the metadata assigns to a broker gets the partition's one chosen log. So it does not matter where
 * the replica was during the backup, or which one is elected afterwards. `places` are the first broker's.
 */
export function planBrokers(plan: RestorePlan, places: readonly DirectoryPlace[]): PlannedBroker[] {
  const { manifest } = plan;
  if (manifest.machine === undefined || !plan.keepsMetadata) return [{ slot: FIRST_SLOT, plan, places }];
  return brokersOf(manifest).map((broker) => {
    const { slot } = broker;
    const placeOf = (path: string): DirectoryPlace => {
      const { dir, disk } = places[manifest.directories.findIndex((one) => slotDirectory(one.path, slot) === path)]!;
      return { dir: slotDirectory(dir, slot), disk };
    };
    // Znodes that begin anew do so on one node, from which the others copy them.
    const { znodes: _, ...withoutZnodes } = broker;
    const own = plan.znodes !== null && slot !== FIRST_SLOT ? withoutZnodes : broker;
    return {
      slot,
      plan: { ...plan, manifest: own, logs: logsOf(plan, broker) },
      places: broker.directories.map(({ path }) => placeOf(path)),
    };
  });
}

function logsOf({ logs, newest }: RestorePlan, { directories, nodeId }: SavedBroker): PlannedLog[] {
  // A directory for the metadata log alone is not registered.
  const registered = newest.brokers.get(nodeId)?.logDirs ?? [];
  const otherwise = Math.max(
    0,
    directories.findIndex(({ id }) => id !== null && registered.includes(id)),
  );
  return logs.flatMap((log) => {
    const partition = newest.topic(log.topic)!.partitions[log.partition]!;
    const at = partition.replicas.indexOf(nodeId);
    const assigned = directories.findIndex(({ id }) => id === partition.directories[at]);
    return at < 0 ? [] : { ...log, directory: assigned < 0 ? otherwise : assigned };
  });
}
