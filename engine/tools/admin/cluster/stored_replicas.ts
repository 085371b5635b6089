import { storedReplicas } from "../../../cluster/balance/balance_admin.ts";
import type { StoredReplicas } from "../../../cluster/balance/balance_admin.ts";
import type { PartitionName } from "../../../cluster/balance/layout.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { within } from "../../../io/async/wait.ts";
import { SystemClock } from "../../../io/clock.ts";

const RESPONSE_MS_MAX = 3_000;
const NOTHING: StoredReplicas = { isCordoned: false, sizes: new Map() };

/** For commands that must also work while a broker is silent or denies the request. */
export function storedOrNothing(
  cluster: Cluster,
  brokerId: number,
  wanted: readonly PartitionName[] | null,
): Promise<StoredReplicas> {
  const asked = cluster.broker(brokerId).then((client) => storedReplicas(client, wanted));
  return within(
    new SystemClock(),
    RESPONSE_MS_MAX,
    asked.catch(() => NOTHING),
    () => NOTHING,
  );
}
