/**
 * Hostile bytes against a real broker in this process: requests made from the declarations with random
 * values, the same with bytes flipped, cut, doubled and lengths changed, and plain noise.
 *
 * Oracles: every request ends in an answer or a closed connection; no handler throws anything it does not
 * foresee (the broker would log an error); no single request keeps the loop for 50 ms; the broker serves an
 * honest client all the while; memory stays bounded; all request bytes are given back.
 *
 * The seed is fixed, so a failure repeats; FUZZ_SEED and FUZZ_ROUNDS look elsewhere and longer.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeInt16, writeInt32 } from "../../../../engine/core/base/int64.ts";
import { SERVED_APIS } from "../../../../engine/server/kafka/apis.ts";
import type { Call, Caller } from "../../../../engine/server/kafka/call.ts";
import { findCoordinatorRequest, findCoordinatorResponse } from "../../../../engine/core/wire/api/10_find_coordinator.ts";
import { apiVersionsRequest, apiVersionsResponse } from "../../../../engine/core/wire/api/18_api_versions.ts";
import { requestHeaderVersion } from "../../../../engine/core/wire/apis.ts";
import type { Api } from "../../../../engine/core/wire/apis.ts";
import { encodeInto } from "../../../../engine/core/wire/codec.ts";
import type { Frame } from "../../../../engine/core/wire/frame_splitter.ts";
import { requestHeader } from "../../../../engine/core/wire/headers.ts";
import { Writer } from "../../../../engine/core/wire/writer.ts";
import { Router } from "../../../../engine/server/kafka/router.ts";
import { Dice, randomMessage } from "../../../support/wire/random_values.ts";
import { batchOf, startTestBroker, until } from "../../../support/broker/harness.ts";
import type { TestBroker } from "../../../support/broker/harness.ts";

const SEED = Number(process.env["FUZZ_SEED"] ?? 20_260_101);
const ROUNDS = Number(process.env["FUZZ_ROUNDS"] ?? 1500);
const STALL_MS_MAX = 50;
const GROWTH_BYTES_MAX = 300 * 1024 * 1024;
/** Names that exist, so that not every request ends at "unknown topic". */
const TOPICS = ["fuzz-a", "fuzz-b"];
const GROUPS = ["fuzz-group", "fuzz-consumers"];
const TRANSACTIONAL_IDS = ["fuzz-txn", "fuzz-other"];
const MEMBERS = ["", "fuzz-member", "fuzz-second"];
/** Ids of the topics, and of producers, that requests before have made. */
const PRODUCER_IDS_MAX = 4;

let running: TestBroker;
let topicIds: readonly string[] = [];
const complaints: string[] = [];
const complain = (message: string): void => void complaints.push(message);

beforeAll(async () => {
  running = await startTestBroker({
    logger: { debug() {}, info() {}, warn() {}, error: complain },
    properties: { "auto.create.topics.enable": "false" },
  });
  const created = await running.store.createTopics(TOPICS.map((name) => (
    { name, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }
  )), { validateOnly: false });
  topicIds = created.map(({ topicId }) => topicId);
  // Groups and transactions have their topics from the beginning, so that requests reach further.
  const client = await running.connect();
  for (const keyType of [0, 1]) {
    const call = { request: findCoordinatorRequest, response: findCoordinatorResponse };
    await client.call(call, { keyType, coordinatorKeys: ["fuzz"] });
  }
  client.close();
});

afterAll(() => running.stop());

/** A request frame with its prefix. */
function requestFrame(api: Api, version: number, body: Record<string, unknown>): Uint8Array {
  const writer = new Writer();
  writer.beginFrame();
  encodeInto(writer, requestHeader, requestHeaderVersion(api, version), {
    requestApiKey: api.key,
    requestApiVersion: version,
    correlationId: 7,
    clientId: "fuzz",
  });
  encodeInto(writer, api.request, version, body as never);
  writer.endFrame();
  return writer.take().slice();
}

/** Puts names, partitions, offsets and batches that mean something where random ones stand. */
function sober(value: unknown, dice: Dice): void {
  if (Array.isArray(value)) for (const one of value) sober(one, dice);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  const fields = value as Record<string, unknown>;
  for (const [name, inner] of Object.entries(fields)) {
    if (dice.chance(3)) continue;
    if ((name === "name" || name === "topic") && typeof inner === "string") {
      fields[name] = TOPICS[dice.below(TOPICS.length)];
    } else if (/^(index|partition|partitionIndex)$/.test(name)) fields[name] = dice.below(3);
    else if (/offset/i.test(name) && typeof inner === "number") fields[name] = dice.below(20);
    else if (name === "maxWaitMs") fields[name] = dice.below(3);
    else if (name === "records") fields[name] = batchOf(["fuzz"]);
    else if (name === "acks") fields[name] = dice.below(4) - 2;
    else if (isDefault(inner)) continue; // perhaps a field that the version does not have
    else if (/^(groupId|groups|groupsNames|groupIds)$/.test(name) && !holdsObjects(inner)) {
      fields[name] = Array.isArray(inner) ? [pick(GROUPS, dice)] : pick(GROUPS, dice);
    } else if (/transactionalIds?$/i.test(name)) {
      fields[name] = Array.isArray(inner) ? [pick(TRANSACTIONAL_IDS, dice)] : pick(TRANSACTIONAL_IDS, dice);
    } else if (name === "memberId") fields[name] = pick(MEMBERS, dice);
    else if (name === "coordinatorKeys") fields[name] = [pick([...GROUPS, ...TRANSACTIONAL_IDS], dice)];
    else if (name === "keyType") fields[name] = dice.below(3);
    else if (name === "producerId" && typeof inner === "number") fields[name] = dice.below(PRODUCER_IDS_MAX);
    else if (/epoch|generationId/i.test(name) && typeof inner === "number") fields[name] = dice.below(4) - 1;
    else if (/timeoutMs$/i.test(name) && typeof inner === "number") fields[name] = 6000 + dice.below(60_000);
    else if (name === "protocolType") fields[name] = "consumer";
    else if (name === "topicId") fields[name] = pick(topicIds, dice);
    else sober(inner, dice);
  }
}

const pick = <Item>(items: readonly Item[], dice: Dice): Item => items[dice.below(items.length)]!;
const isDefault = (value: unknown): boolean =>
  value === "" || value === 0 || value === -1 || value === null || (Array.isArray(value) && value.length === 0);
const holdsObjects = (value: unknown): boolean =>
  Array.isArray(value) && value.some((one) => typeof one === "object" && one !== null);

/** Many partitions cost a directory each; the fuzzer is not after that. */
function tame(api: Api, body: Record<string, unknown>): void {
  for (const topic of (body["topics"] as Record<string, unknown>[] | null) ?? []) {
    if (api.name === "CreateTopics") topic["numPartitions"] = Math.min(topic["numPartitions"] as number, 50);
    if (api.name === "CreatePartitions") topic["count"] = Math.min(topic["count"] as number, 50);
  }
  if ("maxWaitMs" in body) body["maxWaitMs"] = Math.min(body["maxWaitMs"] as number, 5);
}

function randomRequest(dice: Dice): Uint8Array {
  const { api } = SERVED_APIS[dice.below(SERVED_APIS.length)]!;
  const { first, last } = api.versions;
  const version = first + dice.below(last - first + 1);
  const body = randomMessage(api.request, version, dice);
  if (!dice.chance(4)) sober(body, dice);
  tame(api, body);
  return requestFrame(api, version, body);
}

/** One to three wounds; the prefix is mended mostly, so that the body gets read. */
function wounded(frame: Uint8Array, dice: Dice): Uint8Array {
  let bytes = frame.slice();
  for (let wounds = 1 + dice.below(3); wounds > 0; wounds--) {
    const at = 4 + dice.below(Math.max(1, bytes.length - 4));
    switch (dice.below(6)) {
      case 0: bytes[at] = dice.below(256); break;
      case 1: bytes = bytes.slice(0, at); break;
      case 2: bytes = new Uint8Array(Buffer.concat([bytes.subarray(0, at), dice.bytes(1 + dice.below(9)), bytes.subarray(at)])); break;
      case 3: if (at + 4 <= bytes.length) writeInt32(bytes, at, dice.integer(32)); break;
      case 4: if (at + 2 <= bytes.length) writeInt16(bytes, at, dice.chance(2) ? -1 : dice.integer(16)); break;
      default: bytes.fill(0xff, at, at + 5);
    }
  }
  if (!dice.chance(10) && bytes.length >= 4) writeInt32(bytes, 0, bytes.length - 4);
  return bytes;
}

function noise(dice: Dice): Uint8Array {
  const bytes = dice.bytes(4 + dice.below(200));
  if (!dice.chance(3)) writeInt32(bytes, 0, bytes.length - 4);
  if (!dice.chance(3) && bytes.length > 8) {
    writeInt16(bytes, 4, dice.below(95));
    writeInt16(bytes, 6, dice.below(20));
  }
  return bytes;
}

/** Sends the bytes in pieces and waits until the broker has answered, closed, or must want more. */
async function attack(bytes: Uint8Array, dice: Dice): Promise<"answered" | "closed"> {
  const ended = Promise.withResolvers<"answered" | "closed">();
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port: running.port,
    socket: {
      data: () => ended.resolve("answered"),
      close: () => ended.resolve("closed"),
      error: () => ended.resolve("closed"),
    },
  });
  for (let at = 0; at < bytes.length; ) {
    const end = dice.chance(3) ? Math.min(bytes.length, at + 1 + dice.below(40)) : bytes.length;
    socket.write(bytes.subarray(at, end));
    at = end;
  }
  // A request that promises more than it has, or has no answer, ends when its sender does.
  socket.shutdown();
  const outcome = await ended.promise;
  socket.terminate();
  return outcome;
}

test(`survives ${ROUNDS} hostile requests (seed ${SEED})`, async () => {
  const dice = new Dice(SEED);
  const slow: string[] = [];
  const { broker } = running;
  const { dispatch } = Router.prototype;
  let current: Uint8Array = new Uint8Array(0);
  Router.prototype.dispatch = function (caller: Caller, frame: Frame): Call | null {
    const startedAt = performance.now();
    const cpuBefore = process.threadCpuUsage();
    try {
      return dispatch.call(this, caller, frame);
    } finally {
      // On a busy machine the clock also counts what others did, and the process's time what its helpers did,
      // which compile and collect garbage: the time of this thread does not.
      const cpu = process.threadCpuUsage(cpuBefore);
      const tookMs = Math.min(performance.now() - startedAt, (cpu.user + cpu.system) / 1000);
      if (tookMs > STALL_MS_MAX) slow.push(`${tookMs.toFixed(0)} ms: ${Buffer.from(current).toString("hex").slice(0, 400)}`);
    }
  };
  const honest = await running.connect();
  const outcomes = { answered: 0, closed: 0 };
  const before = process.memoryUsage().rss;
  for (let round = 0; round < ROUNDS; round++) {
    const kind = dice.below(5);
    current = kind === 0 ? randomRequest(dice) : kind === 1 ? noise(dice) : wounded(randomRequest(dice), dice);
    outcomes[await attack(current, dice)]++;
    if (round % 50 === 0) {
      const call = { request: apiVersionsRequest, response: apiVersionsResponse };
      const answer = await honest.call(call, { clientSoftwareName: "x", clientSoftwareVersion: "1" }, 3);
      expect(answer.errorCode).toBe(0);
    }
  }
  honest.close();
  Router.prototype.dispatch = dispatch;
  expect(complaints).toEqual([]);
  // A busy machine may take the processor away once; a request that is slow by itself shows up often.
  expect(slow.slice(2)).toEqual([]);
  expect(outcomes.answered).toBeGreaterThan(ROUNDS / 20);
  expect(outcomes.closed).toBeGreaterThan(ROUNDS / 20);
  expect(process.memoryUsage().rss - before).toBeLessThan(GROWTH_BYTES_MAX);
  await until(() => broker.connectionCount === 0, "every connection is let go");
  expect(broker.heldBytes).toBe(0);
}, 300_000);
