/** `millrace cluster compare`: finds replicas that hold different records. */
import { refuseError } from "../../../cluster/client/coordinators.ts";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { metadataRequest, metadataResponse } from "../../../core/wire/api/03_metadata.ts";
import { SystemClock } from "../../../io/clock.ts";
import { comparePartition } from "../../client/compare/compare_partition.ts";
import type { PartitionComparison } from "../../client/compare/compare_partition.ts";
import { digestClient } from "../../client/compare/digest_client.ts";
import type { ReplicatedPartition } from "../../client/compare/replica_set.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { withCluster } from "../../shell/connection_flags.ts";
import { Progress } from "../../shell/progress.ts";
import { allBrokers } from "../../client/brokers.ts";
import { comparisonText, countVerdicts, exitCodeOf } from "./comparison_report.ts";

export function compareReplicas(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  if (positionals.length > 0) throw new UsageError(`${positionals[0]}: select a topic with --topic`);
  if (flags.has("partition") && !flags.has("topic")) throw new UsageError("--partition needs --topic");
  return withCluster(flags, async (cluster) => {
    const clock = new SystemClock();
    const targets = await selectPartitions(cluster, flags);
    const client = digestClient(
      cluster,
      (await allBrokers(cluster)).map(({ id }) => id),
      clock,
    );
    const progress = new Progress("comparing", terminal, clock);
    const partitions: PartitionComparison[] = [];
    try {
      for (const target of targets) {
        const show = (share: number): void => progress.update(partitions.length + share, targets.length, "partitions");
        show(0);
        partitions.push(await comparePartition(target, client, clock, show));
      }
    } finally {
      progress.end();
    }
    const summary = countVerdicts(partitions);
    terminal.out(
      flags.switch("json") ? `${JSON.stringify({ summary, partitions }, null, 2)}\n` : comparisonText(partitions),
    );
    return exitCodeOf(summary);
  });
}

async function selectPartitions(cluster: Cluster, flags: Flags): Promise<ReplicatedPartition[]> {
  const named = Array.from(new Set(flags.list("topic")), (name) => ({ name }));
  const wanted = flags.text("partition");
  const { topics } = await cluster.any(
    { request: metadataRequest, response: metadataResponse },
    { topics: named.length === 0 ? null : named, allowAutoTopicCreation: false },
  );
  // ACLs hide topics without an error, and that must not look like a clean result.
  if (topics.length === 0) throw new UsageError("there is no topic that this user may describe");
  const selected = topics.flatMap(({ errorCode, name, partitions, topicId }) => {
    refuseError(errorCode, `topic ${name}`, null);
    const chosen = partitions.filter(({ partitionIndex }) => wanted === undefined || String(partitionIndex) === wanted);
    if (chosen.length === 0) throw new UsageError(`topic ${name} has no partition ${wanted}`);
    return chosen.map(({ isrNodes: isr, partitionIndex: partition, replicaNodes: replicas }) => ({
      topic: name!,
      topicId,
      partition,
      replicas,
      isr,
    }));
  });
  return selected.sort((one, other) => one.topic.localeCompare(other.topic) || one.partition - other.partition);
}
