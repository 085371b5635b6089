/** The brokers that the rows share. */
import { SIDE_NAMES } from "../clients/table.ts";
import { otherEntryOf, startKafka, startMillrace } from "../load/targets.ts";
import type { BrokerOptions, Target } from "../load/targets.ts";
import type { Tally } from "./clients.ts";

export interface Side {
  readonly name: string;
  readonly target: Target;
  /** By topic: what a consumer must receive from the backlogs that are written so far. */
  readonly backlogs: Map<string, Tally>;
}

export interface SidesOptions {
  /** "kafka", "none", or the folder of another checkout. */
  readonly versus: string;
  readonly flush: BrokerOptions["flush"];
  /** Of this checkout's broker. */
  readonly properties: BrokerOptions["properties"];
  /** Where this checkout's broker writes a CPU profile when it stops. */
  readonly profileDir: string | undefined;
}

/** The same on all sides. They fit a single node, or shorten the waits before a slice. */
const COMMON = {
  "group.initial.rebalance.delay.ms": "0",
  "group.share.heartbeat.interval.ms": "500",
  "group.share.min.heartbeat.interval.ms": "500",
  "group.share.assignment.interval.ms": "0",
  "share.coordinator.state.topic.replication.factor": "1",
  "share.coordinator.state.topic.min.isr": "1",
  "transaction.partition.verification.enable": "false",
  "log.cleaner.backoff.ms": "2000",
  "log.segment.delete.delay.ms": "100",
};

export async function startSides(options: SidesOptions, dirRoot: string | null): Promise<Side[]> {
  const { flush, profileDir, properties, versus } = options;
  const common: BrokerOptions = { flush, dirRoot, properties: COMMON, environment: {}, bunArguments: [] };
  const side = (name: string, target: Target): Side => ({ name, target, backlogs: new Map() });
  const bunArguments = profileDir === undefined ? [] : ["--cpu-prof", "--cpu-prof-md", `--cpu-prof-dir=${profileDir}`];
  const ours = side(
    SIDE_NAMES.commit,
    await startMillrace({ ...common, bunArguments, properties: { ...COMMON, ...properties } }),
  );
  if (versus === "none") return [ours];
  const entry = otherEntryOf(versus);
  if (entry !== undefined) return [ours, side("Other checkout", await startMillrace({ ...common, entry }))];
  return [ours, side(SIDE_NAMES.kafka, await startKafka({ ...common, flush: "os" }))];
}
