/** Sequences in which recovery meets what an earlier event left behind. Each reproduces the known bug of its name. */
import { expect } from "bun:test";
import type { Tuning } from "../../../engine/cluster/store/tuning.ts";
import { JOURNAL_DIRECTORY } from "../../../engine/storage/log/directory_names.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { SECTOR_BYTES } from "../../support/simulated/disk_simulated_tree.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const SEGMENT = `${DATA_DIR}/t-0/00000000000000000000.log`;
const VALUES = ["a", "b", "c", "d"];
/** The journal has the only copy of the newest records. */
const WRITE_BEHIND: Tuning = {
  journal: { sharingLogsMin: 1, sharedSyncsMin: 0, heldFromBytes: 0, idleMs: 600_000, sweepMs: 600_000 },
};

function withValues(replicas: readonly number[], tuning: Tuning = {}): ClusterHarness {
  const harness = new ClusterHarness(1, 3, {}, { tuning });
  harness.createTopic("t", [replicas], { "min.insync.replicas": String(Math.min(2, replicas.length)) });
  for (const value of VALUES) expect(harness.produce("t", value).errorCode).toBe(0);
  return harness;
}

/** The damaged broker returns first, and so could be elected. */
function expectValuesAfterStart(harness: ClusterHarness): void {
  for (const id of [1, 2]) harness.world.wait(harness.node(id).start());
  harness.untilIsr("t", [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(VALUES);
}

export const RECOVERY_SEQUENCES: Readonly<Record<string, () => void>> = {
  "stale-journal-entry": () => {
    const harness = withValues([1, 2], WRITE_BEHIND);
    harness.world.network.cut("n1", "n2");
    harness.store("t", "never replicated");
    harness.reassign("t", [2]);
    harness.until(() => harness.valuesAt(1, "t") === null);
    // It bypasses the journal, so that no later entry covers the stale one.
    const large = "e".repeat(150_000);
    expect(harness.produce("t", large).errorCode).toBe(0);
    harness.world.network.mendAll();
    harness.reassign("t", [1]);
    harness.untilIsr("t", [1]);
    expect(harness.produce("t", "f").errorCode).toBe(0);
    harness.node(1).kill();
    harness.world.wait(harness.node(1).start());
    harness.until(() => harness.isLed("t"));
    expect(harness.valuesAt(1, "t")).toEqual([...VALUES, large, "f"]);
  },
  "unwritten-pages": () => {
    const harness = withValues([1]);
    const node = harness.node(1);
    node.disk.plan = ({ kind, path }) => (kind === "sync" && path === SEGMENT ? "EIO" : "go");
    expect(harness.produce("t", "x".repeat(4 * SECTOR_BYTES)).errorCode).not.toBe(0);
    node.kill();
    harness.world.wait(node.start());
    expect(harness.produce("t", "later").errorCode).toBe(0);
    expect(node.disk.hasUnwrittenBytes(SEGMENT)).toBe(false);
  },
  "silent-journal-damage": () => {
    const harness = withValues([1, 2], WRITE_BEHIND);
    for (const id of [2, 1]) harness.node(id).kill();
    const { disk } = harness.node(1);
    const path = `${DATA_DIR}/${JOURNAL_DIRECTORY}/0`;
    disk.install(path, disk.readAll(path)!.subarray(0, SECTOR_BYTES));
    expectValuesAfterStart(harness);
  },
  "damage-as-torn-tail": () => {
    const harness = withValues([1, 2]);
    for (const id of [2, 1]) harness.world.wait(harness.node(id).stop());
    harness.node(1).disk.install(SEGMENT, new Uint8Array());
    expectValuesAfterStart(harness);
  },
};
