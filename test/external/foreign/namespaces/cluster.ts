/** What the programs that run a cluster in namespaces have in common. */
import { CONTROLLER_PORT, Machine } from "./machine.ts";
import { hostOf } from "./network.ts";

/** This timeout only guards against hangs. */
const STEP_MS_MAX = 120_000;
const LOG_LINES_SHOWN = 100;
const PROPERTIES = {
  "broker.heartbeat.interval.ms": "300",
  "broker.session.timeout.ms": "1500",
  "replica.lag.time.max.ms": "2000",
  "controller.quorum.fetch.timeout.ms": "1000",
  "controller.quorum.election.timeout.ms": "500",
  "replica.socket.timeout.ms": "3000",
  "leader.imbalance.check.interval.seconds": "5",
  "metadata.log.max.record.bytes.between.snapshots": "20000",
  "auto.create.topics.enable": "false",
  "min.insync.replicas": "2",
  "offsets.topic.num.partitions": "2",
  "transaction.state.log.num.partitions": "2",
  "share.coordinator.state.topic.num.partitions": "2",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms": "1000",
};

export function machinesOf(ids: readonly number[], properties: Readonly<Record<string, string>> = {}): Machine[] {
  const voters = ids.map((id) => `${id}@${hostOf(id)}:${CONTROLLER_PORT}`).join();
  return ids.map((id) => new Machine(id, { ...PROPERTIES, "controller.quorum.voters": voters, ...properties }));
}

export function tell(line: string): void {
  console.error(`${new Date().toISOString().slice(11, 23)} ${line}`);
}

/** Waits for `work`. Rejects if a node exits, or with the error that `failure` returns. */
export function supervised<Result>(
  machines: readonly Machine[],
  work: Promise<Result>,
  failure: (isLate: boolean) => Error | null,
): Promise<Result> {
  const failed = Promise.withResolvers<never>();
  const deadline = performance.now() + STEP_MS_MAX;
  const watch = setInterval(() => {
    try {
      for (const machine of machines) machine.supervise();
    } catch (error) {
      failed.reject(error);
    }
    const error = failure(performance.now() > deadline);
    if (error !== null) failed.reject(error);
  }, 50);
  return Promise.race([work, failed.promise]).finally(() => clearInterval(watch));
}

export function printLogs(machines: readonly Machine[]): void {
  for (const { id, log } of machines)
    console.log(`\nnode ${id}\n${log.split("\n").slice(-LOG_LINES_SHOWN).join("\n")}`);
}
