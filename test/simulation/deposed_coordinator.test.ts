import { expect, test } from "bun:test";
import { ErrorCode } from "../../engine/core/model/error_code.ts";
import { COME_AGAIN } from "./actors/actors.ts";
import { CONTROLLER } from "./cluster.ts";
import { ClusterHarness } from "./cluster_harness.ts";
import { END_TXN, OLD_VERSIONS, STATE_TOPIC, TransactionSteps } from "./transaction_steps.ts";

test("only a transaction coordinator that still leads says that an ID is unknown", () => {
  const harness = new ClusterHarness(1, 3);
  harness.createTopic(STATE_TOPIC, [[1, 2, 3]], { "cleanup.policy": "compact" });
  const { who } = new TransactionSteps(harness, "earlier");
  const endAtFirst = (transactionalId: string) =>
    harness.call(1, END_TXN, { ...who, transactionalId, committed: true }, OLD_VERSIONS.endTxn).errorCode;
  expect(endAtFirst("never used")).toBe(ErrorCode.INVALID_PRODUCER_ID_MAPPING);
  harness.world.network.cut("n1", CONTROLLER);
  harness.world.network.cut(CONTROLLER, "n1");
  harness.until(() => harness.partition(STATE_TOPIC).leader === 2);
  const later = new TransactionSteps(harness, "later");
  expect([...COME_AGAIN]).toContain(endAtFirst(later.who.transactionalId));
});
