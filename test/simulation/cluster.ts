/** The names, timeouts and options of simulated clusters. */
import { parseBrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { BrokerConfig } from "../../engine/core/config/broker_config.ts";
import type { MemberSettings } from "../../engine/cluster/member/cluster_member.ts";
import type { Tuning } from "../../engine/cluster/store/tuning.ts";
import type { MachineOptions } from "./machine.ts";

/** The host of a SteadyCluster's controller. In `ways`, it stands for the controllers of any cluster. */
export const CONTROLLER = "controller";
export const CLUSTER_ID = "c2ltdWxhdGVkLWNsdXN0ZQ";
export const SECOND_DIR = "/second";

/** Short timeouts compress minutes of cluster activity into seconds. */
export const MEMBER_SETTINGS: MemberSettings = {
  heartbeatMs: 400,
  lagMsMax: 2_000,
  waitMsMax: 1_000,
  minBytes: 1,
  responseBytesMax: 1 << 20,
  partitionBytesMax: 1 << 18,
  backoffMs: 200,
  streamWindowBytes: 1 << 20,
};
export const SESSION_MS = 1_500;

export interface ClusterOptions extends MachineOptions {
  readonly brokers: number;
  readonly tuning?: Tuning;
  /** These apply to every broker. */
  readonly properties?: Readonly<Record<string, string>>;
  /** Those of one node. */
  readonly propertiesOf?: (nodeId: number) => Readonly<Record<string, string>>;
  /** These brokers neither offer nor open replication streams, like Apache Kafka's. */
  readonly fetchingBrokers?: readonly number[];
  /** Simulates an older cluster that has no other feature. The default is the current feature levels. */
  readonly metadataVersion?: number | undefined;
  /** Every broker has a second data directory, on a disk of its own. */
  readonly hasSecondDirectory?: boolean;
}

export function configFrom(properties: Readonly<Record<string, string>>): BrokerConfig {
  const { config, problems } = parseBrokerConfig(new Map(Object.entries(properties)));
  if (config === null) throw new Error(problems.join("\n"));
  return config;
}
