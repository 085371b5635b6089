/** The output and exit code of `millrace cluster compare`. */
import type { PartitionComparison } from "../../client/compare/compare_partition.ts";
import type { Difference } from "../../client/compare/differences.ts";

const NAMES_SHOWN = 5;

type VerdictCounts = Record<PartitionComparison["verdict"], number>;

export function countVerdicts(partitions: readonly PartitionComparison[]): VerdictCounts {
  const counts: VerdictCounts = { equal: 0, different: 0, incomplete: 0, unreplicated: 0 };
  for (const { verdict } of partitions) counts[verdict]++;
  return counts;
}

/** Every command exits with code 1 after an error, so a difference has a code of its own. */
export function exitCodeOf({ different, incomplete }: VerdictCounts): number {
  if (different > 0) return 2;
  return incomplete > 0 ? 1 : 0;
}

export function comparisonText(partitions: readonly PartitionComparison[]): string {
  const { different, equal, incomplete, unreplicated } = countVerdicts(partitions);
  const lines = [
    ...partitions.flatMap(({ differences, partition, topic }) =>
      differences.map((difference) => `different: ${topic}-${partition} ${differenceText(difference)}`),
    ),
    ...notComparedLines(partitions),
    `partitions: ${equal} equal, ${different} different, ${incomplete} not fully compared, ` +
      `${unreplicated} with one replica`,
    ...(different > 0 ? ['To rebuild a replica, see "Replicas differ" in docs/operate/repair-data.md.'] : []),
  ];
  return `${lines.join("\n")}\n`;
}

function differenceText({ firstOffset, groups, lastOffset, missing, offsetCount }: Difference): string {
  const where =
    offsetCount === 1 ? `offset ${firstOffset}` : `${offsetCount} offsets from ${firstOffset} to ${lastOffset}`;
  const sides = groups.map((brokers, index) => `${brokersHave(brokers)} ${index === 0 ? "one version" : "another"}`);
  if (missing.length > 0) sides.push(`${brokersHave(missing)} no record`);
  return `at ${where}: ${sides.join("; ")}`;
}

function brokersHave(ids: readonly number[]): string {
  return ids.length === 1 ? `broker ${ids[0]} has` : `brokers ${ids.join(", ")} have`;
}

/** One line per broker and reason, because a broker that is down affects all its partitions. */
function notComparedLines(partitions: readonly PartitionComparison[]): string[] {
  const all = partitions.flatMap(({ notCompared, partition, topic }) =>
    notCompared.map(({ broker, reason }) => ({ name: `${topic}-${partition}`, cause: `broker ${broker}: ${reason}` })),
  );
  return Array.from(
    Map.groupBy(all, ({ cause }) => cause),
    ([cause, affected]) => {
      const names = affected.slice(0, NAMES_SHOWN).map(({ name }) => name);
      const more = affected.length > NAMES_SHOWN ? ` and ${affected.length - NAMES_SHOWN} more` : "";
      return `not compared: ${names.join(", ")}${more} on ${cause}`;
    },
  );
}
