/** Lets a machine's first broker report further brokers that nobody starts, because their directory is gone. */
import type { Store } from "../../../cluster/store/store.ts";
import type { Problem } from "../../../core/model/problem.ts";
import type { Logger } from "../../../io/logger.ts";
import { missingBrokerTexts } from "../../../tools/salvage/missing_brokers.ts";
import { MachineFiles } from "./machine_files.ts";

export function watchMissingSlots(store: Store, dirs: readonly [string, ...string[]], logger: Logger): void {
  const files = new MachineFiles(dirs);
  const problems = (): Problem[] => {
    const { image, nodeId } = store;
    // A healthy cluster's probes cost no disk access.
    if (!image.brokers.values().some(({ fenced }) => fenced)) return [];
    const stored = files.readableNodeIds();
    if (stored === null) return [];
    return missingBrokerTexts(image, [nodeId, ...stored]).map((reason) => ({ kind: "broker_down", reason }));
  };
  store.problems.add(problems);
  for (const { reason } of problems()) logger.error(reason);
}
