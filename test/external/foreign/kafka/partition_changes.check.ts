/** Compares thousands of random elections, ISR changes and reassignments with Apache Kafka's controller. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { nextPartition } from "../../../../engine/cluster/controller/partition_change.ts";
import { completedReassignment } from "../../../../engine/cluster/controller/reassignment.ts";
import type { PartitionImage } from "../../../../engine/cluster/metadata/image.ts";
import { formatLastKnown, parseLastKnown } from "../../../../engine/cluster/metadata/last_known.ts";
import { randomCase, rulesOf } from "../../../support/controller/random_partitions.ts";
import type { RandomCase } from "../../../support/controller/random_partitions.ts";
import { Chance } from "../../../support/chance.ts";
import { seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";

const CASES = 20_000;
const TIMEOUT_MS = 600_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: partition changes beside Kafka: ${WHY_NOT}`);

function fieldsOf(partition: PartitionImage): (readonly number[] | number)[] {
  return [
    partition.replicas,
    partition.isr,
    partition.removingReplicas,
    partition.addingReplicas,
    partition.leader,
    partition.leaderRecoveryState,
    partition.leaderEpoch,
    partition.partitionEpoch,
  ];
}

function question({ alive, edit, election, hasElr, minIsr, partition }: RandomCase): string {
  const { eligibleLeaderReplicas: eligible, lastKnownElr } = partition;
  const { isr = "-", leaderRecoveryState = "-", lostReplicas = "" } = edit;
  return [
    ...fieldsOf(partition),
    eligible,
    lastKnownElr,
    alive,
    minIsr,
    hasElr,
    election,
    isr,
    lostReplicas,
    leaderRecoveryState,
  ].join("|");
}

function response(partition: PartitionImage): string {
  // Kafka does not remember restarted replicas.
  const lastKnownElr = formatLastKnown({ ...parseLastKnown(partition.lastKnownElr), restarted: [] });
  return [...fieldsOf(partition), partition.eligibleLeaderReplicas, lastKnownElr].join("|");
}

const EPOCH = 7;
const ELIGIBLE = 8;

/**
 * Normalizes three Kafka quirks. Kafka keeps the ELR in a hash set and bumps the partition epoch when only its order
 * changes, so the ELR is sorted and the epoch is compared only if another field changed. Kafka records -1 as the last
 * leader when a replica is removed from a leaderless partition. It also keeps removed replicas in the ELR, although
 * they could lead without a log if they were added again.
 */
function essence(line: string, before: string): string {
  const sorted = (text: string) => {
    const fields = text.replace(/\|-1$/, "|").split("|");
    const replicas = fields[0]!.split(",");
    return fields.with(
      ELIGIBLE,
      fields[ELIGIBLE]!.split(",")
        .filter((id) => replicas.includes(id))
        .sort()
        .join(","),
    );
  };
  const fields = sorted(line);
  const old = sorted(before);
  const isChanged = fields.some((field, at) => at !== EPOCH && field !== old[at]);
  return fields.with(EPOCH, isChanged ? fields[EPOCH]! : "").join("|");
}

/** Kafka completes a reassignment although no remaining replica can lead. Millrace waits until one can. */
function waitsForLeader(given: RandomCase): boolean {
  const edited = { ...given.partition, ...given.edit };
  return (
    completedReassignment(edited, () => true) !== edited &&
    completedReassignment(edited, rulesOf(given).canLead) === edited
  );
}

/**
 * With a minimum ISR of 1, several replicas are eligible only if our controller restored them after a config change. An
 * election must then clear them.
 */
function isOursAlone({ minIsr, partition: { eligibleLeaderReplicas, isr } }: RandomCase): boolean {
  return minIsr === 1 && eligibleLeaderReplicas.length > 0 && eligibleLeaderReplicas.length + isr.length > 1;
}

test.skipIf(WHY_NOT !== null)(
  "every change leads where Kafka's controller takes it",
  async () => {
    const chance = new Chance(seedFromEnvironment());
    const cases = Array.from({ length: 2 * CASES }, () => randomCase(chance))
      .filter((given) => !waitsForLeader(given) && !isOursAlone(given))
      .slice(0, CASES);
    const input = `${cases.map(question).join("\n")}\n`;
    const { stdout } = await kafkaTool(join(import.meta.dir, "PartitionChanges.java"), [], {
      input,
      timeoutMs: TIMEOUT_MS,
    });
    const theirs = stdout.trimEnd().split("\n");
    expect(theirs.length).toBe(CASES);
    const different = cases.flatMap((given, index) => {
      const before = response(given.partition);
      const our = essence(response(nextPartition(given.partition, given.edit, rulesOf(given))), before);
      const their = essence(theirs[index]!, before);
      return our === their ? [] : [{ given: question(given), our, their }];
    });
    expect(different.slice(0, 5)).toEqual([]);
    expect(different.length).toBe(0);
  },
  TIMEOUT_MS,
);
