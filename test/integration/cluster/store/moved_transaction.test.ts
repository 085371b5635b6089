import { expect, test } from "bun:test";
import type { VerificationGuard } from "../../../../engine/storage/segment/verification.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import { TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";
import { newPaths, startNode } from "../../../support/backup/world.ts";
import { batchOf, until } from "../../../support/broker/harness.ts";

const path = newPaths();

test("a producer may try again when its partition changed directories while the coordinator was asked", async () => {
  await using node = await startNode([path(), path()], { t: 1 });
  await node.append("t", ["x"]);
  const partition = node.partition("t");
  const { log } = partition;
  const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
  const verify = () => partition.startVerification(producer, false) as VerificationGuard;
  const append = (guard: VerificationGuard) =>
    partition.append([batchOf(["y"], { ...producer, attributes: TRANSACTIONAL_BIT })], "client", guard);
  const before = verify();
  node.store.moves.request(partition, node.store.directories.find(({ dir }) => !log.dir.startsWith(dir))!.dir);
  await until(() => partition.log !== log, "the move");
  expect(append(before)).toMatchObject({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER });
  expect(append(verify()).ok).toBe(true);
});
