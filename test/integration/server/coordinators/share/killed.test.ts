/**
 * Two members of a share group while their broker is killed with -9, again and again: nothing that was
 * answered as accepted is delivered again, and everything is accepted in the end.
 */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Uuid } from "../../../../../engine/core/base/uuid.ts";
import { Client } from "../../../../../engine/cluster/client/client.ts";
import { produceRequest, produceResponse } from "../../../../../engine/core/wire/api/00_produce.ts";
import { batchOf, until } from "../../../../support/broker/harness.ts";
import { Millrace } from "../../../../support/programs/millrace.ts";
import { createTopic, findGroup } from "../../../../support/group/wire_groups.ts";
import { ACCEPT, RELEASE, ShareMemberClient } from "../../../../support/share/wire_shares.ts";

const RECORDS = 400;
const KILLS = 3;
/** Both members find nothing for so long: nothing is left. */
const IDLE_ROUNDS = 20;
const GROUP = "killed";
const ARGS = ["group.share.assignment.interval.ms=0", "offsets.topic.num.partitions=2",
  "share.coordinator.state.topic.num.partitions=2"].flatMap((setting) => ["--set", setting]);

interface Seen {
  /** Answered as accepted. */
  readonly accepted: Set<number>;
  /** Said, but the answer did not come. */
  readonly said: Set<number>;
  readonly twice: number[];
}

/** Reads and acknowledges until the broker is gone, or everything is accepted. */
async function work(broker: Millrace, topicId: Uuid, memberId: string, seen: Seen): Promise<void> {
  let client: Client | null = null;
  try {
    client = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: memberId });
    const member = new ShareMemberClient(client, GROUP, memberId);
    await until(async () => (await member.heartbeat(["t"], 0)).errorCode === 0, "the group is loaded");
    let said: [number, number][] = [];
    let idleRounds = 0;
    for (let round = 0; idleRounds < IDLE_ROUNDS; round++) {
      const topics = said.map(([offset, type]): [number, number, number] => [offset, offset, type]);
      const isNew = member.sessionEpoch === 0;
      const got = await member.fetch(topicId, topics.length > 0 || isNew ? { 0: topics } : {}, {
        maxRecords: 7,
        maxWaitMs: 20,
      });
      for (const [offset, type] of said) if (type === ACCEPT) seen.accepted.add(offset);
      const { acknowledgeErrorCode = 0, errorCode = 0, offsets = [] } = got[0] ?? {};
      if (errorCode + acknowledgeErrorCode !== 0) throw new Error(`codes ${errorCode} ${acknowledgeErrorCode}`);
      for (const offset of offsets) if (seen.accepted.has(offset)) seen.twice.push(offset);
      // What was said before a kill may have been stored, though nobody was told.
      const isAll = new Set([...seen.accepted, ...seen.said]).size === RECORDS;
      idleRounds = isAll && offsets.length === 0 ? idleRounds + 1 : 0;
      said = offsets.map((offset) => [offset, (offset + round) % 9 === 0 ? RELEASE : ACCEPT]);
      for (const [offset, type] of said) if (type === ACCEPT) seen.said.add(offset);
    }
  } catch (error) {
    if (!(error instanceof Error) || !/connection|lost|refused|closed/i.test(`${error.name} ${error.message}`)) throw error;
  } finally {
    client?.close();
  }
}

test("a killed broker delivers nothing again that it had answered for", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "millrace-share-"));
  const seen: Seen = { accepted: new Set(), said: new Set(), twice: [] };
  let broker = await Millrace.start({ dataDir, args: ARGS });
  try {
    const client = await Client.connect({ host: "127.0.0.1", port: broker.port, clientId: "setup" });
    const topicId = await createTopic(client, "t", 1);
    await findGroup(client, GROUP);
    const member = new ShareMemberClient(client, GROUP, "first");
    await member.join("t");
    await member.fetch(topicId, { 0: [] }, { maxRecords: 0 }); // begins at the end, which is the start
    for (let from = 0; from < RECORDS; from += 10) {
      const values = Array.from({ length: 10 }, (_, index) => `v${from + index}`);
      const partitionData = [{ index: 0, records: batchOf(values) }];
      const calls = { request: produceRequest, response: produceResponse };
      await client.call(calls, { acks: -1, timeoutMs: 120_000, topicData: [{ name: "t", partitionData }] }, 12);
    }
    expect((await member.fetch(topicId, {}, { maxRecords: 1, shareAcquireMode: 1 }))[0]!.offsets).toEqual([0]);
    expect(await member.acknowledge(topicId, { 0: [[0, 0, ACCEPT]] })).toEqual([0]);
    seen.accepted.add(0);
    await member.acknowledge(topicId, {}, { shareSessionEpoch: -1 });
    client.close();
    for (let kill = 0; kill <= KILLS; kill++) {
      const wanted = kill === KILLS ? RECORDS : seen.accepted.size + 60;
      const working = Promise.all(["m1", "m2"].map((id) => work(broker, topicId, id, seen)));
      working.catch(() => {});
      if (kill < KILLS) {
        await until(() => seen.accepted.size >= wanted, "enough is accepted");
        await broker.killAndCheck();
      }
      await working;
      if (kill < KILLS) broker = await Millrace.start({ dataDir, args: ARGS });
    }
    expect(seen.twice).toEqual([]);
    expect(new Set([...seen.accepted, ...seen.said]).size).toBe(RECORDS);
    expect(seen.accepted.size).toBeGreaterThan(RECORDS - 14 * KILLS - 1);
  } finally {
    await broker.kill();
    rmSync(dataDir, { recursive: true, force: true });
  }
}, 180_000);
