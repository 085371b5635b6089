import { expect, test } from "bun:test";
import { EPOCH_CHECKPOINT_FILE } from "../../../engine/storage/log/epoch_checkpoint.ts";
import { DATA_DIR } from "../../support/log_harness.ts";
import { ClusterHarness } from "../cluster_harness.ts";

const PATH = `${DATA_DIR}/t-0/${EPOCH_CHECKPOINT_FILE}`;

test.each(["zeroed", "missing"])("an epoch file that is %s after a clean stop is rebuilt", (harm) => {
  const harness = new ClusterHarness(1, 2);
  harness.createTopic("t", [[1, 2]]);
  expect(harness.produce("t", "a").errorCode).toBe(0);
  const node = harness.node(2);
  harness.world.wait(node.stop());
  if (harm === "missing") node.disk.remove(PATH);
  else node.disk.install(PATH, new Uint8Array(8));
  harness.world.wait(node.start());
  expect(harness.logAt(2, "t").epochs.entries).toMatchObject([{ epoch: 0, startOffset: 0 }]);
});
