/** Tells a broker that has stopped or frozen from one that is working on a long request. */
import type { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import { metadataRequest, metadataResponse } from "../../core/wire/api/03_metadata.ts";
import { within } from "../../io/async/wait.ts";
import type { Clock } from "../../io/clock.ts";

const PROBE_MS_MAX = 3_000;
const PROBE_AFTER_MS = 500;

interface Probe {
  readonly verdict: Promise<boolean>;
  isOverdue: boolean;
}

/** The probes without a response, by broker ID. Callers share them, so only the first waits for a frozen broker. */
const pendingProbes = new WeakMap<Cluster, Map<number, Probe>>();

/** A broker that rejects this user responds too. */
export function responds(cluster: Cluster, clock: Clock, id: number): Promise<boolean> {
  const pending = pendingProbes.get(cluster) ?? new Map<number, Probe>();
  pendingProbes.set(cluster, pending);
  const known = pending.get(id);
  if (known !== undefined) return known.verdict;
  const call = { request: metadataRequest, response: metadataResponse };
  const response = cluster
    .broker(id, "probe")
    .then((client) => client.call(call, { topics: [], allowAutoTopicCreation: false }))
    .then(
      () => true,
      (error: unknown) => !(error instanceof ConnectionLost),
    )
    .finally(() => pending.delete(id));
  const probe: Probe = { isOverdue: false, verdict: within(clock, PROBE_MS_MAX, response, giveUp) };
  function giveUp(): boolean {
    probe.isOverdue = true;
    return false;
  }
  pending.set(id, probe);
  return probe.verdict;
}

/** Settles like `work`, but rejects with ConnectionLost as soon as the broker is found to be silent. */
export async function unlessSilent<Result>(
  cluster: Cluster,
  clock: Clock,
  id: number,
  work: () => Promise<Result>,
): Promise<Result> {
  if (pendingProbes.get(cluster)?.get(id)?.isOverdue !== true) {
    const result = work();
    const isSettled = Promise.allSettled([result]).then(() => true);
    do {
      if (await within(clock, PROBE_AFTER_MS, isSettled)) return result;
    } while (await Promise.race([isSettled, responds(cluster, clock, id)]));
  }
  throw new ConnectionLost(`node ${id} does not respond`);
}
