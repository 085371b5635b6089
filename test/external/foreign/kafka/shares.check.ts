/**
 * Sends the same seeded random ShareFetch and ShareAcknowledge requests to Millrace and Apache Kafka, in both acquire
 * modes and at the limits of records, bytes, locks and deliveries. Responses, offsets and dead letters must agree.
 * Only the number of redeliveries in one response may differ, because Kafka's depends on its in-memory batches.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../../engine/cluster/client/client.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { batchesIn, recordsOfBatch } from "../../../../engine/core/model/batch_run.ts";
import type { Offset } from "../../../../engine/core/model/offsets.ts";
import { produceRequest, produceResponse } from "../../../../engine/core/wire/api/00_produce.ts";
import { fetchRequest, fetchResponse } from "../../../../engine/core/wire/api/01_fetch.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import {
  incrementalAlterConfigsRequest,
  incrementalAlterConfigsResponse,
} from "../../../../engine/core/wire/api/44_incremental_alter_configs.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../../engine/core/wire/api/57_update_features.ts";
import {
  describeShareGroupOffsetsRequest,
  describeShareGroupOffsetsResponse,
} from "../../../../engine/core/wire/api/90_describe_share_group_offsets.ts";
import { Chance } from "../../../support/chance.ts";
import { findGroup } from "../../../support/group/wire_groups.ts";
import { Kafka, formatKafka, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { codecs, makeBatch } from "../../../support/log_harness.ts";
import { eventually } from "../../../support/node/nodes.ts";
import { Millrace } from "../../../support/programs/millrace.ts";
import { Program } from "../../../support/programs/process.ts";
import { ACCEPT, REJECT, RELEASE, RENEW, ShareMemberClient } from "../../../support/share/wire_shares.ts";
import type { Said } from "../../../support/share/wire_shares.ts";

const TIMEOUT_MS = 900_000;
const WHY_NOT = whyNoKafka();
if (WHY_NOT !== null) console.error(`skipped: share groups beside Kafka: ${WHY_NOT}`);

const SEED = Number(process.env["MILLRACE_SEED"] ?? 1);
const ROUNDS = Number(process.env["MILLRACE_ROUNDS"] ?? 12);
const STEPS = 40;
const PROPERTIES = {
  "share.coordinator.state.topic.num.partitions": "1",
  "group.share.assignment.interval.ms": "0",
  "group.share.record.lock.duration.ms": "60000",
};
const GROUP_RESOURCE = 32;
const RECORD_LIMIT = 1;

const root = mkdtempSync(join(tmpdir(), "millrace-shares-"));
let ports: number[] = [];

beforeAll(async () => {
  if (WHY_NOT !== null) return;
  const options = { dataDir: join(root, "kafka"), properties: PROPERTIES };
  await formatKafka(options);
  const args = Object.entries(PROPERTIES).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  const brokers = await Promise.all([Kafka.start(options), Millrace.start({ dataDir: join(root, "ours"), args })]);
  ports = brokers.map(({ port }) => port);
  const client = await connect(ports[1]!);
  const featureUpdates = [{ feature: "share.version", maxVersionLevel: 2, upgradeType: 1 }];
  await client.call({ request: updateFeaturesRequest, response: updateFeaturesResponse }, { featureUpdates });
  client.close();
}, TIMEOUT_MS);

afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const connect = (port: number) => Client.connect({ host: "127.0.0.1", port, clientId: "check" });
const text = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString();

/** One group with two members on one broker. Its topic has the group's name. */
class Side {
  readonly members: ShareMemberClient[] = [];
  readonly #name: string;
  readonly #batchEnds = new Set<number>();
  #admin!: Client;
  #topicId!: Uuid;

  constructor(name: string) {
    this.#name = name;
  }

  async open(port: number, configs: Record<string, string>): Promise<this> {
    const name = this.#name;
    this.#admin = await connect(port);
    const shape = { numPartitions: 1, replicationFactor: 1, assignments: [] };
    const enabled = [{ name: "errors.deadletterqueue.group.enable", value: "true" }];
    const topics = [name, `dlq.${name}`].map((one) => ({ ...shape, name: one, configs: enabled }));
    const creation = { request: createTopicsRequest, response: createTopicsResponse };
    this.#topicId = (await this.#admin.call(creation, { topics, timeoutMs: 60_000 })).topics[0]!.topicId;
    const changes = Object.entries(configs).map(([key, value]) => ({ name: key, value, configOperation: 0 }));
    const { responses } = await this.#admin.call(
      { request: incrementalAlterConfigsRequest, response: incrementalAlterConfigsResponse },
      { resources: [{ resourceType: GROUP_RESOURCE, resourceName: name, configs: changes }], validateOnly: false },
    );
    expect(responses[0]!.errorMessage).toBeNull();
    await findGroup(this.#admin, name);
    for (const id of ["AAAAAAAAAAAAAAAAAAAAAQ", "AAAAAAAAAAAAAAAAAAAAAg"]) {
      const member = new ShareMemberClient(await connect(port), name, id);
      await eventually(() => member.join(name));
      await eventually(
        () => member.fetch(this.#topicId, { 0: [] }, { maxWaitMs: 200, shareSessionEpoch: 0 }),
        ([got]) => got?.errorCode === 0,
      );
      this.members.push(member);
    }
    return this;
  }

  async produce(values: string[]): Promise<number> {
    const topicData = [{ name: this.#name, partitionData: [{ index: 0, records: [makeBatch(values)] }] }];
    const call = { request: produceRequest, response: produceResponse };
    const { responses } = await this.#admin.call(call, { acks: -1, timeoutMs: 30_000, topicData }, 12);
    const { baseOffset, errorCode } = responses[0]!.partitionResponses[0]!;
    this.#batchEnds.add(baseOffset + values.length - 1);
    return errorCode;
  }

  isEndOfBatch(offset: number): boolean {
    return this.#batchEnds.has(offset);
  }

  async fetch(member: number, fields: object) {
    const [got] = await this.members[member]!.fetch(this.#topicId, {}, fields);
    return { errorCode: got?.errorCode ?? 0, deliveries: deliveriesOf(got?.acquired ?? []), values: got?.values ?? [] };
  }

  acknowledge(member: number, said: Said[]) {
    const isRenewAck = said.some((one) => one.slice(2).includes(RENEW));
    return this.members[member]!.acknowledge(this.#topicId, { 0: said }, { isRenewAck });
  }

  /** The start offset and the lag. */
  async progress(): Promise<number[]> {
    const call = { request: describeShareGroupOffsetsRequest, response: describeShareGroupOffsetsResponse };
    const { groups } = await this.#admin.call(call, { groups: [{ groupId: this.#name, topics: null }] });
    const { lag, startOffset } = groups[0]!.topics[0]!.partitions[0]!;
    return [startOffset, lag];
  }

  async letters(): Promise<string[]> {
    const topics = [
      { topic: `dlq.${this.#name}`, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1e7 }] },
    ];
    const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1e7, topics, forgottenTopicsData: [] };
    const { responses } = await this.#admin.call({ request: fetchRequest, response: fetchResponse }, request, 12);
    const bytes = responses[0]!.partitions[0]!.records ?? new Uint8Array(0);
    return [...batchesIn(bytes, 0, bytes.length)]
      .flatMap((span) => [...recordsOfBatch(bytes, span, 0 as Offset, codecs)])
      .map(({ headers, value }) => `${text(value)} ${headers.map((one) => `${one.key}=${text(one.value)}`)}`)
      .sort();
  }

  close(): void {
    for (const client of [this.#admin, ...this.members.map((member) => member.client)]) client.close();
  }
}

/** Brokers may divide the same records into other ranges. */
function deliveriesOf(ranges: readonly string[]): [offset: number, count: number][] {
  return ranges.flatMap((range) => {
    const [first, last, count] = range.split(/[-*]/).map(Number) as [number, number, number];
    return Array.from({ length: last - first + 1 }, (_, at): [number, number] => [first + at, count]);
  });
}

/**
 * On a busy machine, Kafka now and then misses a release, and that round ends there. More such rounds would point to a
 * difference in the rules.
 */
const CUT_SHORT_MAX = Math.ceil(ROUNDS / 4);
let cutShort = 0;

async function play(seed: number): Promise<void> {
  const { below, is, one } = new Chance(seed);
  const name = `jobs-${seed}`;
  const deliveriesMax = one([2, 3, 5, 10]);
  const configs = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": `${deliveriesMax}`,
    "share.partition.max.record.locks": one(["100", "2000"]),
    "errors.deadletterqueue.topic.name": `dlq.${name}`,
    "errors.deadletterqueue.copy.record.enable": one(["true", "false"]),
  };
  const sides = await Promise.all(ports.map((port) => new Side(name).open(port, configs)));
  const scenario = [JSON.stringify(configs)];
  async function both<Result>(step: string, act: (side: Side) => Promise<Result>): Promise<Result> {
    const [theirs, ours] = await Promise.all(sides.map(act));
    scenario.push(`${step} -> ${JSON.stringify((theirs as { deliveries?: unknown }).deliveries ?? theirs)}`);
    expect(ours, `seed ${seed}:\n${scenario.join("\n")}`).toEqual(theirs);
    return theirs!;
  }
  const held = [new Map<number, number>(), new Map<number, number>()];
  const finished = new Set<number>();
  const released = new Set<number>();
  let end = 0;
  let letterCount = 0;
  for (let step = 0; step < STEPS; step++) {
    const member = below(2);
    const own = held[member]!;
    if (end === 0 || is(0.2)) {
      const values = Array.from({ length: one([1, 2, 7, 60]) }, () => `value ${end++}`);
      await both(`produce up to ${end}`, (side) => side.produce(values));
    } else if (own.size === 0 || is(0.4)) {
      const fields = {
        shareAcquireMode: one([0, RECORD_LIMIT]),
        maxRecords: one([1, 3, 10, 99, 100, 101, 500]),
        batchSize: one([1, 5, 500]),
        maxBytes: one([1, 300, 1 << 20, 1 << 20]),
        maxWaitMs: 100,
      };
      const got = await Promise.all(sides.map((side) => side.fetch(member, fields)));
      const hasRedelivery = got.some(({ deliveries }) => deliveries.some(([, count]) => count > 1));
      if (hasRedelivery) await catchUp(sides, member, got);
      const firstReleased = Math.min(...released);
      const [theirFirst, ourFirst] = got.map(({ deliveries }) => deliveries[0]?.[0]);
      if (ourFirst === firstReleased && (theirFirst ?? Infinity) > firstReleased) {
        console.error(`seed ${seed} ends at step ${step}: Kafka has not offered the released offset ${firstReleased}`);
        expect(++cutShort).toBeLessThanOrEqual(CUT_SHORT_MAX);
        break;
      }
      const { deliveries } = await both(
        `${member} fetches ${JSON.stringify(fields)}`,
        async (side) => got[sides.indexOf(side)]!,
      );
      for (const [offset, count] of deliveries) {
        own.set(offset, count);
        released.delete(offset);
      }
    } else {
      const offsets = [...own.keys()].sort((first, second) => first - second);
      const chosen = is(0.5) ? offsets : offsets.slice(below(offsets.length)).slice(0, 1 + below(20));
      const common = one([ACCEPT, RELEASE, RELEASE, REJECT, null]);
      const types = chosen.map(() => common ?? one([ACCEPT, RELEASE, REJECT, RENEW]));
      const said = runsOf(chosen, types);
      expect(await both(`${member} says ${JSON.stringify(said)}`, (side) => side.acknowledge(member, said))).toEqual([
        0,
      ]);
      for (const [at, offset] of chosen.entries()) {
        const isDead = types[at] === REJECT || (types[at] === RELEASE && own.get(offset) === deliveriesMax);
        if (isDead) letterCount++;
        if (isDead || types[at] === ACCEPT) finished.add(offset);
        else if (types[at] === RELEASE) released.add(offset);
        if (types[at] !== RENEW) own.delete(offset);
      }
      // Renewals store nothing, and Kafka reports no lag before it has stored something.
      if (types.every((type) => type === RENEW)) continue;
      // Dead letters are written after the response, and hold the window until then.
      for (const side of sides) {
        await eventually(
          () => side.progress(),
          ([, lag]) => lag === end - finished.size,
        );
      }
    }
  }
  expect(await both("letters", (side) => side.letters())).toHaveLength(letterCount);
  for (const side of sides) side.close();
}

type Fetched = Awaited<ReturnType<Side["fetch"]>>;

/** A fetch returns as soon as it has records. On a busy machine, Kafka takes over 100 ms to offer released ones. */
const CATCH_UP_MS_MAX = 10_000;

/** Lets the side that has acquired fewer records fetch until it has as many. */
async function catchUp(sides: readonly Side[], member: number, got: readonly Fetched[]): Promise<void> {
  for (;;) {
    const [one, other] = got.map(({ deliveries }) => deliveries) as [Fetched["deliveries"], Fetched["deliveries"]];
    if (one.length === other.length) return;
    const [at, missing] = one.length < other.length ? [0, other.slice(one.length)] : [1, one.slice(other.length)];
    const redeliveries = missing.filter(([, count]) => count > 1).length;
    const fetch = (shareAcquireMode: number, maxRecords: number) =>
      sides[at]!.fetch(member, { shareAcquireMode, maxRecords, maxWaitMs: CATCH_UP_MS_MAX });
    // Only a whole batch may reach beyond the limit of locks.
    const endsBatch = redeliveries === 0 && sides[at]!.isEndOfBatch(missing.at(-1)![0]);
    const more = await (endsBatch ? fetch(0, missing.length) : fetch(RECORD_LIMIT, redeliveries || missing.length));
    if (more.deliveries.length === 0) return;
    got[at]!.deliveries.push(...more.deliveries);
    got[at]!.values.push(...more.values);
  }
}

/** One acknowledgement for each run of offsets, with one type if all are the same. */
function runsOf(offsets: readonly number[], types: readonly number[]): Said[] {
  const runs = Map.groupBy(offsets.keys(), (at) => offsets[at]! - at);
  return Array.from(runs.values(), (ats): Said => {
    const own = ats.map((at) => types[at]!);
    return [offsets[ats[0]!]!, offsets[ats.at(-1)!]!, ...(new Set(own).size === 1 ? [own[0]!] : own)];
  });
}

test.skipIf(WHY_NOT !== null).each(Array.from({ length: ROUNDS }, (_, round) => SEED + round))(
  "both brokers respond alike to the requests of seed %d",
  play,
  TIMEOUT_MS,
);
