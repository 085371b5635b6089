import { expect, test } from "bun:test";
import { DATA_DIR } from "../support/log_harness.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { giveUpReplica } from "./damage.ts";

test("after an outage, a last leader without its directory yields to a running replica that has the records", () => {
  const harness = new ClusterHarness(1, 2, { "flush.mode": "os" }, { syncMsMax: 100 });
  harness.createTopic("t", [[1, 2]], { "min.insync.replicas": "2" });
  expect(harness.produce("t", "a").errorCode).toBe(0);
  // The next start then keeps the log closed until it has removed it from the checkpoints.
  harness.restart(1);
  harness.untilIsr("t", [1, 2]);
  harness.node(2).kill();
  harness.untilIsr("t", [1]);
  harness.node(1).kill();
  giveUpReplica(harness.node(1).disk, `${DATA_DIR}/t-0`);
  for (const id of [2, 1]) harness.world.wait(harness.node(id).start());
  harness.untilIsr("t", [1, 2]);
  for (const id of [1, 2]) expect(harness.valuesAt(id, "t")).toEqual(["a"]);
}, 60_000);
