/** What the scenarios of a large cluster share. */
import { describeQuorumRequest, describeQuorumResponse } from "../../engine/core/wire/api/55_describe_quorum.ts";
import { ask, eventually } from "../../test/support/node/nodes.ts";
import { bundledEntry } from "../load/targets.ts";
import { kafkaKind, millraceKind } from "../nodes/kinds.ts";
import type { Kind } from "../nodes/trio.ts";
import { LOG_COLLECTIONS } from "./stall_probe.ts";

export interface LargeRun {
  readonly side: "millrace" | "kafka";
  readonly partitions: number;
}

export type Figures = Readonly<Record<string, number>>;

export async function kindOf({ side }: LargeRun): Promise<Kind> {
  return side === "kafka" ? kafkaKind() : { ...millraceKind(bundledEntry(), {}), environment: LOG_COLLECTIONS };
}

export async function quorumEpoch(port: number): Promise<number> {
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const partition = await eventually(
    async () => (await ask(port, describeQuorumRequest, describeQuorumResponse, { topics })).topics[0]!.partitions[0]!,
    ({ errorCode }) => errorCode === 0,
  );
  return partition.leaderEpoch;
}

export function range(length: number): number[] {
  return Array.from({ length }, (_, index) => index);
}

export function secondsSince(beganMs: number): number {
  return Math.round((performance.now() - beganMs) / 10) / 100;
}

export function tell(text: string): void {
  console.error(`  [${Math.round(performance.now() / 1_000)} s] ${text}`);
}
