/** Every recovery procedure in docs/, by its page and heading, and the tests that follow it. */
import { BACKUPS, DISASTERS, DISKS, JOURNAL, MEMBERS, REPLICAS, SERVICES, SINGLE, TIERED, ZNODES } from "./coverage.ts";
import { COPIES, USAGE, followed, open, repeated } from "./coverage.ts";
import type { Entry } from "./coverage.ts";

/** Every heading of these pages needs an entry, from this text on. */
export const RECOVERY_HEADINGS: readonly (readonly [page: string, from: string])[] = [
  ["recovery.md", "# "],
  ["cluster.md", "## Disaster recovery"],
];

const MISTAKES = "simulation/tier/tiered_mistakes.test.ts";

// prettier-ignore
export const PROCEDURES: readonly Entry[] = [
  ["backup.md", "Walkthrough", followed("system/docs/backup.test.ts", "goes back to before a mistake")],
  ["backup.md", "Failures", repeated(BACKUPS, "the same command then succeeds")],
  ["backup.md", "Backing up a cluster", repeated("external/foreign/backup.check.ts", "one node comes back, all come back")],
  ["cluster.md", "Replace a node", repeated(DISKS, "the flags that millrace cluster prints")],
  ["cluster.md", "Replace a node", followed(REPLICAS, "an emptied replica is not elected")],
  ["cluster.md", "Remove a node", repeated(MEMBERS, "lost for good is removed")],
  ["cluster.md", "Common operations", repeated(MEMBERS, "gets the voters that it lacks")],
  ["cluster.md", "Disaster recovery", repeated(DISASTERS, "disk under the metadata log")],
  ["cluster.md", "A disk is full or stalled", repeated("simulation/impaired_disks.test.ts", "retention frees them")],
  ["cluster.md", "A replica is damaged", followed(REPLICAS, "is rebuilt as the manual says")],
  ["cluster.md", "Replicas differ", repeated("system/node/compare.test.ts", "two reassignments repair it")],
  ["cluster.md", "A copy of a running node", repeated(COPIES, "as the refusal says")],
  ["cluster.md", "Wrong or damaged metadata", repeated("system/node/growing.test.ts", "copies a lost metadata log")],
  ["cluster.md", "Wrong or damaged metadata", repeated("simulation/operator/mistakes.test.ts", "grows to three if it starts first")],
  ["cluster.md", "A majority of controllers is permanently lost", repeated(DISASTERS, "one is rescued")],
  ["containers.md", "What needs an edit", repeated("external/foreign/containers/compose.check.ts", 'add user: "1001:0"')],
  ["embedding.md", "Damage", repeated("system/cli/recover.test.ts", "one flipped bit")],
  ["embedding.md", "A removed partition", repeated("system/cli/recover.test.ts", "a removed directory is reported and accepted")],
  ["migrate.md", "Roll back", repeated(JOURNAL, "into the segments")],
  ["migrate.md", "Troubleshooting", repeated(DISKS, "follows the other advice")],
  ["migrate.md", "Differences in a cluster", open("--replace is not tested under Apache Kafka's controllers")],
  ["operating.md", "When the disk fails", repeated("simulation/disk_faults.test.ts", "takes part again when there is room")],
  ["operating.md", "Several disks", followed(SINGLE, "goes on with a new second disk")],
  ["operating.md", "Scrub", followed(SINGLE, "only a full read finds")],
  ["operating.md", "Switching to Kafka after a crash", followed(JOURNAL, "into the segments")],
  ["operating.md", "A lost partition directory", repeated("integration/embed/database/lost_partitions.test.ts", "until the topic is deleted")],
  ["operating.md", "A lost metadata log", followed(SINGLE, "a metadata log from a backup")],
  ["recovery.md", "Repair a single copy", followed(SINGLE, "only a full read finds")],
  ["recovery.md", "Repair a replica", followed(REPLICAS, "the manual's election continues")],
  ["recovery.md", "Repair a replica", followed(REPLICAS, "the manual's salvage")],
  ["recovery.md", "Rebuild a replica", followed(REPLICAS, "is rebuilt as the manual says")],
  ["recovery.md", "A damaged journal", repeated(JOURNAL, "a damaged journal")],
  ["recovery.md", "What cannot be told from a torn write", USAGE],
  ["registry.md", "Ids", followed(SERVICES, "its old ids are skipped")],
  ["registry.md", "Moving from another registry", repeated(SERVICES, "released and deleted")],
  ["security.md", "Quick start", repeated("system/cli/secure.test.ts", "also after --renew")],
  ["tiered.md", "Failures", repeated(MISTAKES, "continues behind its remote segments")],
  ["tiered.md", "Ownership", followed(TIERED, "a store that has moved")],
  ["tiered.md", "Ownership", repeated(TIERED, "a restored node takes over")],
  ["tiered.md", "Recovery from the store", followed(TIERED, "recovered on an empty node")],
  ["zookeeper.md", "Operations", repeated(ZNODES, "one copy is rescued")],
  ["zookeeper.md", "Growing and shrinking", repeated("simulation/operator/ensemble.test.ts", "shrinks to one server and grows again")],
  ["zookeeper.md", "Moving from Apache ZooKeeper", repeated("simulation/operator/import.test.ts", "ZooKeeper has run since the import")],
];
