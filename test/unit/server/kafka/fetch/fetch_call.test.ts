/** What the model of simulation/fetch_orders.test.ts does not see: the cost of a wake-up, limits, and rare stages. */
import { describe, expect, spyOn, test } from "bun:test";
import { ErrorCode } from "../../../../../engine/core/model/error_code.ts";
import type { MonotonicMs } from "../../../../../engine/core/model/offsets.ts";
import {
  DECODED_AT_ONCE_BYTES_MAX,
  FETCHED_AT_ONCE_PARTITIONS_MAX,
  TURN_MS_MAX,
} from "../../../../../engine/server/net/broker_limits.ts";
import { LOOKS_MAX, PendingRead } from "../../../../../engine/storage/segment/pending_read.ts";
import { numberedBatch } from "../../../../support/scripted_fetch/batches.ts";
import { Rig } from "../../../../support/scripted_fetch/rig.ts";
import { PARTITIONS, PLAIN } from "../../../../support/scripted_fetch/setting.ts";
import { Transitions } from "../../../../support/scripted_fetch/transitions.ts";
import type { Request } from "../../../../support/scripted_fetch/wire_client.ts";
import { SimulatedFile } from "../../../../support/simulated/disk_simulated_file.ts";

const BATCH = numberedBatch("small", 0);
const MAX_WAIT_MS = 100;

function start(setting = PLAIN) {
  const rig = new Rig({ ...setting, isRecent: true });
  const client = rig.connect();
  const plans = rig.partitions.map((partition) => spyOn(partition, "planRead"));
  const send = (fields: Partial<Request>, indexes: readonly number[] = PARTITIONS): void => {
    const partitions = indexes.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }));
    client.send(partitions, { maxWaitMs: MAX_WAIT_MS, minBytes: 1, ...fields });
  };
  const write = (...indexes: number[]): void => {
    for (const index of indexes) rig.append(index, BATCH);
    rig.time.settle();
  };
  const responses = () => {
    rig.time.settle();
    return client.receive().map((response) => response.responses.flatMap(({ partitions }) => partitions));
  };
  return {
    rig,
    client,
    send,
    write,
    responses,
    produce(...indexes: number[]): void {
      write(...indexes);
      rig.commit();
    },
    /** The batches of each partition in each new response. */
    batchCounts: () =>
      responses().map((all) => all.map(({ records }) => (records as Uint8Array).length / BATCH.length)),
    /** How often each partition was planned since the last call. */
    looks(): number[] {
      rig.time.settle();
      const counts = plans.map(({ mock }) => mock.calls.length);
      for (const plan of plans) plan.mockClear();
      return counts;
    },
    leftovers: () =>
      [rig.timerCount, rig.waiterCount, rig.broker.parkedPartitions, rig.errorLines.length].filter(Boolean),
  };
}

describe("a fetch that finds too little", () => {
  test.each([{ minBytes: 0 }, { maxWaitMs: 0 }])("is not parked with %j", (fields) => {
    const { batchCounts, leftovers, looks, send } = start();
    send(fields);
    expect([batchCounts(), looks(), leftovers()]).toEqual([[[0, 0, 0]], [1, 1, 1], []]);
  });

  test("plans only the partition that has moved, until there is enough", () => {
    const { batchCounts, leftovers, looks, produce, rig, send, write } = start();
    produce(2);
    send({ minBytes: 4 * BATCH.length });
    for (const expected of [
      [1, 0, 0],
      [0, 1, 0],
    ]) {
      write(expected.indexOf(1));
      looks();
      rig.commit();
      expect([looks(), batchCounts()]).toEqual([expected, []]);
    }
    produce(0);
    expect([batchCounts(), leftovers()]).toEqual([[[2, 1, 1]], []]);
    looks();
    produce(0, 1);
    rig.time.advance(MAX_WAIT_MS);
    expect([looks(), batchCounts()]).toEqual([[0, 0, 0], []]);
  });

  test("looks once at all the moves of one tick", () => {
    const { batchCounts, looks, rig, send, write } = start();
    send({});
    write(0, 1, 0, 1, 0);
    looks();
    for (const partition of rig.partitions) partition.wakeWaiters();
    rig.commit();
    expect([looks(), batchCounts()]).toEqual([[1, 1, 1], [[3, 2, 0]]]);
  });

  test("is answered when one of its partitions goes away", () => {
    const { leftovers, responses, rig, send } = start();
    send({});
    rig.partitions[1]!.retire();
    const codes = responses()
      .flat()
      .map(({ errorCode }) => errorCode);
    expect([codes, leftovers()]).toEqual([[ErrorCode.NONE, ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NONE], []]);
  });

  test("plans nothing after its connection has closed, not even for a move that is on its way", () => {
    const { client, leftovers, looks, rig, send, write } = start();
    send({});
    write(0);
    looks();
    rig.commit();
    client.peer.close();
    rig.time.advance(MAX_WAIT_MS);
    expect([looks(), leftovers(), client.peer.available]).toEqual([[0, 0, 0], [], 0]);
  });

  test("is answered when its response is full, though the next batch does not fit and minBytes are not met", () => {
    const { batchCounts, produce, send } = start();
    produce(0);
    send({ minBytes: BATCH.length + 1, maxBytes: BATCH.length + 1 });
    expect(batchCounts()).toEqual([]);
    produce(1);
    expect(batchCounts()).toEqual([[1, 0, 0]]);
  });
});

describe("a fetch that waits for a download", () => {
  function downloading() {
    const started = start();
    const partition = started.rig.partitions[0]!;
    started.produce(0);
    const plan = partition.planRead(partition.highWatermark, 0, "uncommitted", false);
    const pending = PendingRead.onDownload(Promise.withResolvers<void>().promise);
    const remote = spyOn(partition, "planRead").mockReturnValue({ ...plan, pending });
    started.send({});
    return { ...started, partition, remote };
  }

  test("gets its records after maxWaitMs", () => {
    using transitions = new Transitions();
    const { batchCounts, leftovers, partition, remote, rig } = downloading();
    rig.time.advance(MAX_WAIT_MS);
    expect([transitions.stage, batchCounts()]).toEqual(["downloading", []]);
    remote.mockRestore();
    partition.wakeWaiters();
    expect([batchCounts(), leftovers()]).toEqual([[[1, 0, 0]], []]);
  });

  test("ends at remote.fetch.max.wait.ms", () => {
    const { batchCounts, leftovers, rig } = downloading();
    rig.time.advance(Number(rig.store.config.effectiveText("remote.fetch.max.wait.ms")) - 1);
    expect(batchCounts()).toEqual([]);
    rig.time.advance(1);
    expect([batchCounts(), leftovers()]).toEqual([[[0, 0, 0]], []]);
  });

  test("leaves nothing when its connection closes", () => {
    using transitions = new Transitions();
    const { client, leftovers } = downloading();
    client.peer.close();
    expect([transitions.seen.has("downloading > abandoned"), leftovers()]).toEqual([true, []]);
  });
});

describe("a fetch that takes several turns", () => {
  /** Partition 0 is planned in the first turn. */
  const MANY = [0, ...Array<number>(FETCHED_AT_ONCE_PARTITIONS_MAX).fill(1)];

  /** Each look at the clock ends a turn. `action` runs once, between two turns of `stage`. */
  function during(stage: string, { broker: { clock }, time }: Rig, transitions: Transitions, action: () => void): void {
    let nowMs = time.nowMs;
    let isDone = false;
    clock.monotonicMs = () => (transitions.stage === stage ? (nowMs += TURN_MS_MAX) : nowMs) as MonotonicMs;
    clock.atEndOfTick = (next) =>
      time.atEndOfTick(() => {
        if (!isDone && transitions.stage === stage) {
          isDone = true;
          action();
        }
        next();
      });
  }

  test("sees a move of a partition that it has planned already", () => {
    using transitions = new Transitions();
    const { batchCounts, leftovers, rig, send, write } = start();
    write(0);
    during("planning", rig, transitions, () => rig.commit());
    send({}, MANY);
    expect([batchCounts().map(([first]) => first), leftovers()]).toEqual([[1], []]);
    expect(transitions.seen).toContain("parked > planning");
  });

  test.each(["planning", "encoding"])("leaves nothing when its connection closes while it is %s", (stage) => {
    using transitions = new Transitions();
    const { batchCounts, client, leftovers, rig, send } = start();
    during(stage, rig, transitions, () => client.peer.close());
    send({ maxWaitMs: 0 }, MANY);
    expect([batchCounts(), leftovers()]).toEqual([[], []]);
    expect(transitions.seen).toContain(`${stage} > abandoned`);
  });

  test("plans nothing when its connection closes while it is decoding", () => {
    using transitions = new Transitions();
    const { client, leftovers, looks, send } = start();
    send({ history: new Uint8Array(DECODED_AT_ONCE_BYTES_MAX) });
    client.peer.close();
    expect([looks(), leftovers(), [...transitions.seen]]).toEqual([[0, 0, 0], [], ["decoding > abandoned"]]);
  });

  test("is not parked when its client has ended its side while it was decoding", () => {
    const { batchCounts, client, leftovers, send } = start();
    send({ history: new Uint8Array(DECODED_AT_ONCE_BYTES_MAX) });
    client.peer.end();
    expect([batchCounts(), leftovers()]).toEqual([[[0, 0, 0]], []]);
  });
});

test("a fetch whose time is up before a log is open tells which partitions do not exist", () => {
  const { responses, rig, send } = start({ ...PLAIN, hasClosedLog: true });
  send({}, [2, 7]);
  rig.time.advance(MAX_WAIT_MS);
  const codes = responses()
    .flat()
    .map(({ errorCode }) => errorCode);
  expect(codes).toEqual([ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]);
});

test("a fetch gets a storage error for a partition that the disk fails to load, and the other records", () => {
  const { produce, responses, rig, send } = start();
  produce(0, 1);
  rig.evict();
  send({});
  rig.disk.planRead = (path) => (path.includes("/t-0/") ? "EIO" : null);
  rig.completeReads();
  const told = responses()
    .flat()
    .map(({ errorCode, records }) => [errorCode, (records as Uint8Array).length]);
  expect(told).toEqual([
    [ErrorCode.KAFKA_STORAGE_ERROR, 0],
    [ErrorCode.NONE, BATCH.length],
    [ErrorCode.NONE, 0],
  ]);
  expect(rig.errorLines).toEqual([expect.stringContaining("a fetch cannot read a partition")]);
});

test("a fetch stops loading pages that are evicted as fast as they are read, though no time passes", () => {
  const { batchCounts, leftovers, produce, rig, send } = start();
  produce(0, 1);
  let loadCount = 0;
  const { warm } = SimulatedFile.prototype;
  using _ = spyOn(SimulatedFile.prototype, "warm").mockImplementation(async function (this: SimulatedFile, ...range) {
    await warm.apply(this, range);
    if (++loadCount < 2 * LOOKS_MAX) rig.evict();
  });
  rig.disk.whileReadingCold = null;
  rig.evict();
  send({});
  expect([batchCounts(), loadCount, leftovers(), rig.disk.coldReads]).toEqual([[[0, 1, 0]], LOOKS_MAX, [], 0]);
});
