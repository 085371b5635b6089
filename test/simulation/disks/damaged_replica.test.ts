/** Corruption that startup does not read is detected, and docs/operate/repair-data.md restores the replica. */
import { expect, spyOn, test } from "bun:test";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import type { Logger } from "../../../engine/io/logger.ts";
import { batchesIn } from "../../../engine/core/model/batch_run.ts";
import { BATCH_LENGTH_AT, LEADER_EPOCH_AT, MAGIC_AT, RECORDS_AT } from "../../../engine/core/model/record_batch.ts";
import { DATA_DIR, readBytes } from "../../support/log_harness.ts";
import { IdempotentProducer, TOPIC } from "../actors/actors.ts";
import { findingsIn, giveUpReplica } from "../damage.ts";
import { History } from "../history.ts";
import { WholeHarness } from "../whole_harness.ts";
import type { WholeNode } from "../whole_node.ts";
import { recoverOn } from "../../support/lived_directory.ts";

const DIR = `${DATA_DIR}/${TOPIC}-0`;
const FILE = `${DIR}/00000000000000000000.log`;
const BATCHES = 6;
/** Values are large enough that the index lets startup skip the first batches. */
const VALUE_BYTES = 2_000;
/** Each case has a byte position in a batch and the bit to flip. The batch has offset 2 and epoch 2. */
const FLIPS = [
  ["a record", RECORDS_AT + 3, 1],
  ["the length", BATCH_LENGTH_AT, 1],
  ["the offset, upwards", BATCH_LENGTH_AT - 1, 1],
  ["the offset, downwards", BATCH_LENGTH_AT - 1, 2],
  ["the epoch, upwards", MAGIC_AT - 1, 1],
  ["the epoch, downwards", MAGIC_AT - 1, 2],
  ["the epoch, beyond the leader's", LEADER_EPOCH_AT, 1],
] as const;

function bytesOn({ store }: WholeNode): Uint8Array {
  const { log } = store!.partitions.find(TOPIC, 0)!;
  return readBytes(log, 0, log.logEndOffset);
}

function flip({ disk }: WholeNode, batch: number, at: number, bit: number): void {
  const bytes = disk.readAll(FILE)!;
  bytes[[...batchesIn(bytes, 0, bytes.length)][batch]!.start + at]! ^= bit;
  disk.install(FILE, bytes);
}

/** Creates a partition with three in-sync replicas, led by the first. */
function filled() {
  const warnings: string[] = [];
  const logger = (name: string): Logger => {
    const warn: Logger["warn"] = (message, fields) =>
      void warnings.push(`${name} ${message} ${JSON.stringify(fields)}`);
    return { debug: SILENT_LOGGER.debug, info: SILENT_LOGGER.info, warn, error: warn };
  };
  const harness = new WholeHarness({ isApart: true, logger, properties: { "min.insync.replicas": "2" } });
  const { caller, cluster, world } = harness;
  const [first, second, third] = cluster.nodes as [WholeNode, WholeNode, WholeNode];
  const state = () => cluster.image.topic(TOPIC)!.partitions[0]!;
  const untilWhole = () => harness.until(() => state().leader === first.id && state().isr.length === 3);
  const restart = (node: WholeNode, meanwhile = () => {}) => {
    world.wait(node.stop());
    meanwhile();
    world.wait(node.start());
  };
  harness.createTopic(TOPIC, [1, 2, 3]);
  restart(first);
  untilWhole();
  const producer = new IdempotentProducer(caller, new History());
  for (let count = 0; count < BATCHES; count++) world.wait(producer.produce(0, String(count).repeat(VALUE_BYTES)));
  return { harness, first, second, third, restart, state, untilWhole, warnings, whole: bytesOn(first) };
}

test.each(FLIPS)("a bit of %s: a check finds it, and the replica is copied anew", (_, at, bit) => {
  const { first, restart, untilWhole, whole } = filled();
  restart(first, () => flip(first, 2, at, bit));
  untilWhole();
  expect(findingsIn(first.disk, DIR).join()).toContain(FILE);
  restart(first, () => giveUpReplica(first.disk, DIR));
  untilWhole();
  expect(bytesOn(first)).toEqual(whole);
  expect(findingsIn(first.disk, DIR)).toEqual([]);
});

function cut({ disk }: WholeNode, batches: number): void {
  const bytes = disk.readAll(FILE)!;
  disk.install(FILE, bytes.slice(0, [...batchesIn(bytes, 0, bytes.length)][batches]!.start));
}

test.each([false, true])("a cut replica fetches its records again (salvaged by mistake: %p)", (isSalvaged) => {
  const { first, restart, untilWhole, whole } = filled();
  restart(first, () => {
    cut(first, 2);
    expect(recoverOn(first.disk, DATA_DIR, isSalvaged)).toHaveLength(1);
  });
  untilWhole();
  expect(bytesOn(first)).toEqual(whole);
});

test("a salvaged last leader is elected, and followers that end in its gap rejoin", () => {
  const { first, harness, second, state, third, untilWhole } = filled();
  const { world } = harness;
  for (const node of [third, second, first]) world.wait(node.stop());
  for (const node of [first, second, third]) cut(node, node === first ? 2 : 4);
  for (const node of [first, second, third]) world.wait(node.start());
  expect(state().leader).toBe(-1);
  world.wait(first.stop());
  recoverOn(first.disk, DATA_DIR, true);
  world.wait(first.start());
  untilWhole();
  expect([bytesOn(second), bytesOn(third)]).toEqual([bytesOn(first), bytesOn(first)]);
  expect<number>(first.store!.partitions.find(TOPIC, 0)!.log.logEndOffset).toBe(BATCHES);
});

test("a replica that was given up is not elected, though it was eligible and all others are gone", () => {
  const {
    first,
    harness: { world },
    restart,
    second,
    state,
    third,
    untilWhole,
    whole,
  } = filled();
  world.wait(third.stop());
  restart(first, () => {
    expect(state()).toMatchObject({ leader: second.id, eligibleLeaderReplicas: [first.id] });
    giveUpReplica(first.disk, DIR);
    world.wait(second.stop());
  });
  expect(state().leader).toBe(-1);
  for (const node of [second, third]) world.wait(node.start());
  untilWhole();
  expect(bytesOn(first)).toEqual(whole);
});

test.each(FLIPS)("a bit of %s on the leader's disk: it is reported and repaired when a copy meets it", (_, at, bit) => {
  const { first, harness, restart, third, untilWhole, warnings, whole } = filled();
  restart(first, () => flip(first, 2, at, bit));
  untilWhole();
  restart(third, () => giveUpReplica(third.disk, DIR));
  harness.until(() => warnings.some((line) => /^n1 .*a log is damaged/.test(line)));
  untilWhole();
  for (const node of harness.cluster.nodes) expect(bytesOn(node)).toEqual(whole);
});

test.each(FLIPS)("a bit of %s in the leader's memory: who copies stops before it, and says so", (_, at, bit) => {
  const { first, harness, restart, state, third, untilWhole, warnings, whole } = filled();
  flip(first, 2, at, bit);
  // The spy captures the state when the warning is logged, because the leader repairs itself milliseconds later.
  const seen: { isr: readonly number[]; bytes: Uint8Array }[] = [];
  using _push = spyOn(warnings, "push").mockImplementation((line) =>
    /^n3 .*"leaderId":1.*offset 2.*millrace check/.test(line)
      ? seen.push({ isr: state().isr, bytes: bytesOn(third) })
      : 0,
  );
  restart(third, () => giveUpReplica(third.disk, DIR));
  harness.until(() => seen.length > 0, 5_000);
  expect(seen[0]!.isr).not.toContain(third.id);
  expect(seen[0]!.bytes).toEqual(whole.subarray(0, (2 * whole.length) / BATCHES));
  restart(first, () => giveUpReplica(first.disk, DIR));
  untilWhole();
  for (const node of harness.cluster.nodes) expect(bytesOn(node)).toEqual(whole);
});

test("a follower whose last batch claims an epoch that is yet to come fetches it again", () => {
  const {
    harness: { world },
    third,
    untilWhole,
    whole,
  } = filled();
  third.kill();
  flip(third, BATCHES - 1, LEADER_EPOCH_AT, 1);
  world.wait(third.start());
  untilWhole();
  expect(bytesOn(third)).toEqual(whole);
});
