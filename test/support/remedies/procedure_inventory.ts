/** Every recovery procedure in docs/, by its page and heading, and the tests that follow it. */
import { BACKUPS, DISASTERS, DISKS, JOURNAL, MEMBERS, REPLICAS, SERVICES, SINGLE, TIERED, ZNODES } from "./coverage.ts";
import { COPIES, USAGE, followed, open, repeated } from "./coverage.ts";
import type { Entry } from "./coverage.ts";

/** Every heading of these pages needs an entry, from this text on. */
export const RECOVERY_HEADINGS: readonly (readonly [page: string, from: string])[] = [
  ["operate/repair-data.md", "# "],
  ["operate/disaster-recovery.md", "# "],
  ["reference/damage.md", "## Accepting a loss"],
  ["reference/cluster-failures.md", "## Disaster recovery"],
  ["reference/replica-failures.md", "# "],
  ["reference/wrong-directories.md", "# "],
];

const MISTAKES = "simulation/tier/tiered_mistakes.test.ts";

// prettier-ignore
export const PROCEDURES: readonly Entry[] = [
  ["operate/backup-and-restore.md", "Walkthrough", followed("system/docs/backup.test.ts", "goes back to before a mistake")],
  ["reference/backup.md", "Failures", repeated(BACKUPS, "the same command then succeeds")],
  ["operate/backup-and-restore.md", "Backing up a cluster", repeated("external/foreign/backup.check.ts", "one node comes back, all come back")],
  ["operate/change-nodes.md", "Replace a node", repeated(DISKS, "the flags that millrace cluster prints")],
  ["operate/change-nodes.md", "Replace a node", followed(REPLICAS, "an emptied replica is not elected")],
  ["operate/change-nodes.md", "Remove a node", repeated(MEMBERS, "lost for good is removed")],
  ["operate/change-nodes.md", "Common operations", repeated(MEMBERS, "gets the voters that it lacks")],
  ["reference/cluster-failures.md", "Disaster recovery", repeated(DISASTERS, "disk under the metadata log")],
  ["reference/replica-failures.md", "A disk is full or stalled", repeated("simulation/disks/impaired_disks.test.ts", "retention frees them")],
  ["reference/replica-failures.md", "A replica is damaged", followed(REPLICAS, "is rebuilt as the manual says")],
  ["reference/cluster-failures.md", "A clock is wrong", repeated("simulation/replication/wrong_clocks.test.ts", "a jump of all clocks")],
  ["reference/replica-failures.md", "A replica has lost its oldest segments", repeated(COPIES, "until the broker has fetched it again")],
  ["reference/replica-failures.md", "A replica was away during compaction", repeated("simulation/replication/missed_purges.test.ts", "does not bring its key back")],
  ["operate/repair-data.md", "Replicas differ", repeated("system/node/compare.test.ts", "two reassignments repair it")],
  ["reference/wrong-directories.md", "A copy of a running node", repeated(COPIES, "as the refusal says")],
  ["reference/wrong-directories.md", "Wrong or damaged metadata", repeated("system/node/growing.test.ts", "copies a lost metadata log")],
  ["reference/wrong-directories.md", "Wrong or damaged metadata", repeated("simulation/operator/mistakes.test.ts", "grows to three if it starts first")],
  ["operate/disaster-recovery.md", "A majority of controllers is permanently lost", repeated(DISASTERS, "one is rescued")],
  ["start/containers.md", "What needs an edit", repeated("external/foreign/containers/compose.check.ts", 'add user: "1001:0"')],
  ["reference/database-directory.md", "Damage", repeated("system/cli/recover.test.ts", "one flipped bit")],
  ["reference/database-directory.md", "A removed partition", repeated("system/cli/recover.test.ts", "a removed directory is reported and accepted")],
  ["start/migrate-from-kafka.md", "Roll back", repeated(JOURNAL, "into the segments")],
  ["start/migrate-from-kafka.md", "Troubleshooting", repeated(DISKS, "follows the other advice")],
  ["reference/mixed-clusters.md", "Differences in a cluster", open("--replace is not tested under Apache Kafka's controllers")],
  ["reference/disks.md", "When the disk fails", repeated("simulation/disks/disk_faults.test.ts", "takes part again when there is room")],
  ["reference/disks.md", "Several disks", followed(SINGLE, "goes on with a new second disk")],
  ["reference/disks.md", "Scrub", followed(SINGLE, "only a full read finds")],
  ["operate/single-node.md", "Switching to Kafka after a crash", followed(JOURNAL, "into the segments")],
  ["operate/disaster-recovery.md", "A lost partition directory", repeated("integration/embed/database/lost_partitions.test.ts", "until the topic is deleted")],
  ["operate/disaster-recovery.md", "A lost metadata log", followed(SINGLE, "a metadata log from a backup")],
  ["reference/data-directory.md", "Adopting topics", followed(SINGLE, "a metadata log from a backup")],
  ["operate/repair-data.md", "Repair a single copy", followed(SINGLE, "only a full read finds")],
  ["operate/repair-data.md", "Repair a replica", followed(REPLICAS, "the manual's election continues")],
  ["operate/repair-data.md", "Repair a replica", followed(REPLICAS, "the manual's salvage")],
  ["operate/repair-data.md", "Rebuild a replica", followed(REPLICAS, "is rebuilt as the manual says")],
  ["reference/damage.md", "Accepting a loss", followed(SINGLE, "only a full read finds")],
  ["reference/damage.md", "A damaged journal", repeated(JOURNAL, "a damaged journal")],
  ["reference/damage.md", "What cannot be told from a torn write", USAGE],
  ["reference/damage.md", "Files that decide about deletion", repeated("unit/storage/log/checkpoint_checksums.test.ts", "every flipped bit")],
  ["reference/damage.md", "Retention is held back", repeated("unit/cluster/store/retention_hold.test.ts", "only this once")],
  ["operate/schema-registry.md", "Ids", followed(SERVICES, "its old ids are skipped")],
  ["operate/schema-registry.md", "Moving from another registry", repeated(SERVICES, "released and deleted")],
  ["operate/security.md", "Quick start", repeated("system/cli/secure.test.ts", "also after --renew")],
  ["reference/tiered-storage.md", "Failures", repeated(MISTAKES, "reuses no offset once that is accepted")],
  ["operate/tiered-storage.md", "Ownership", followed(TIERED, "a store that has moved")],
  ["operate/tiered-storage.md", "Ownership", repeated(TIERED, "a restored node takes over")],
  ["operate/tiered-storage.md", "Recovery from the store", followed(TIERED, "recovered on an empty node")],
  ["operate/zookeeper.md", "Operations", repeated(ZNODES, "one copy is rescued")],
  ["operate/zookeeper.md", "Growing and shrinking", repeated("simulation/operator/ensemble.test.ts", "shrinks to one server and grows again")],
  ["operate/zookeeper.md", "Moving from Apache ZooKeeper", repeated("simulation/operator/import.test.ts", "ZooKeeper has run since the import")],
];
