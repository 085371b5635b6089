/** Requests and states, as tables: what each pair comes to. */
import { describe, expect, test } from "bun:test";
import { ErrorCode, errorName } from "../../../../../engine/core/model/error_code.ts";
import type { TimestampMs } from "../../../../../engine/core/model/offsets.ts";
import { NO_PARTITIONS, eachPartition, newTransaction, withPartitions } from "../../../../../engine/server/coordinators/transaction/transaction.ts";
import type { Transaction } from "../../../../../engine/server/coordinators/transaction/transaction.ts";
import {
  PREVIOUS_STATES,
  TransactionState,
  stateName,
  stateOfName,
} from "../../../../../engine/server/coordinators/transaction/transaction_state.ts";
import {
  complete,
  isExpired,
  planAddPartitions,
  planEnd,
  planFence,
  planInit,
  producerAfter,
} from "../../../../../engine/server/coordinators/transaction/transitions.ts";
import type { Plan, Situation } from "../../../../../engine/server/coordinators/transaction/transitions.ts";

const { EMPTY, ONGOING, PREPARE_COMMIT, PREPARE_ABORT, COMPLETE_COMMIT, COMPLETE_ABORT } = TransactionState;
const at = (ms: number) => ms as TimestampMs;
const situation = (change: Partial<Situation> = {}): Situation =>
  ({ nowMs: at(5000), freshId: null, serverVersion: 2, ...change });
const SOME = withPartitions(NO_PARTITIONS, [{ topic: "t", index: 0 }]);

/** Producer 7 with epoch 3, in a state. */
function known(state: TransactionState, change: Partial<Transaction> = {}): Transaction {
  const isOpen = state === ONGOING || state === PREPARE_COMMIT || state === PREPARE_ABORT;
  return {
    ...newTransaction("id", 7, 60_000, at(1000)),
    producerEpoch: 3,
    state,
    partitions: isOpen ? SOME : NO_PARTITIONS,
    startedMs: at(isOpen ? 2000 : -1),
    ...change,
  };
}

/** A plan in few words: the code, or the next state with producer id, epoch and (if set) next id. */
function told(plan: Plan): string {
  if (plan.kind === "needsProducerId") return "needs an id";
  if (plan.kind === "answer") return errorName(plan.errorCode);
  const { nextProducerId, producerEpoch, producerId, state } = plan.next;
  const next = nextProducerId === -1 ? "" : ` then ${nextProducerId}`;
  return `${stateName(state)} ${producerId}/${producerEpoch}${next}`;
}

describe("EndTxn of transaction.version 2", () => {
  const FENCED = "PRODUCER_FENCED";
  const INVALID = "INVALID_TXN_STATE";
  const LATER = "CONCURRENT_TRANSACTIONS";
  // Epochs of the request: the one before the current, the current, the one after.
  const TABLE: readonly (readonly [TransactionState, "commit" | "abort", string, string, string])[] = [
    [EMPTY, "commit", FENCED, INVALID, FENCED],
    [EMPTY, "abort", FENCED, "PrepareAbort 7/4", FENCED],
    [ONGOING, "commit", FENCED, "PrepareCommit 7/4", FENCED],
    [ONGOING, "abort", FENCED, "PrepareAbort 7/4", FENCED],
    [PREPARE_COMMIT, "commit", LATER, LATER, LATER],
    [PREPARE_COMMIT, "abort", LATER, LATER, LATER],
    [PREPARE_ABORT, "commit", LATER, LATER, LATER],
    [PREPARE_ABORT, "abort", LATER, LATER, LATER],
    [COMPLETE_COMMIT, "commit", "NONE", INVALID, FENCED],
    [COMPLETE_COMMIT, "abort", INVALID, "PrepareAbort 7/4", FENCED],
    [COMPLETE_ABORT, "commit", INVALID, INVALID, FENCED],
    [COMPLETE_ABORT, "abort", "NONE", "PrepareAbort 7/4", FENCED],
  ];
  for (const [state, how, ...expected] of TABLE) {
    test(`${stateName(state)}, ${how}`, () => {
      const end = (producerEpoch: number) => told(planEnd(known(state), {
        producerId: 7, producerEpoch, committed: how === "commit", clientVersion: 2,
      }, situation()));
      expect([2, 3, 4].map(end)).toEqual(expected);
    });
  }

  test("an abort of nothing starts its time now, and has no partitions", () => {
    const plan = planEnd(known(COMPLETE_COMMIT), {
      producerId: 7, producerEpoch: 3, committed: false, clientVersion: 2,
    }, situation());
    expect(plan).toMatchObject({ next: { startedMs: 5000, partitions: new Map(), clientVersion: 2 }, lastEpoch: 3 });
  });

  test("another producer id, or no such id", () => {
    const request = { producerId: 8, producerEpoch: 3, committed: true, clientVersion: 2 };
    expect(told(planEnd(known(ONGOING), request, situation()))).toBe("INVALID_PRODUCER_ID_MAPPING");
    expect(told(planEnd(null, request, situation()))).toBe("INVALID_PRODUCER_ID_MAPPING");
  });

  test("with the epoch used up the producer goes on under another id, and may ask again", () => {
    const request = { producerId: 7, producerEpoch: 32766, committed: true, clientVersion: 2 };
    const open = known(ONGOING, { producerEpoch: 32766 });
    expect(told(planEnd(open, request, situation()))).toBe("needs an id");
    const plan = planEnd(open, request, situation({ freshId: 9 }));
    expect(told(plan)).toBe("PrepareCommit 7/32767 then 9");
    if (plan.kind !== "store") throw new Error("unreachable");
    const after = { producerId: 9, producerEpoch: 0 };
    expect(producerAfter(plan.next)).toEqual(after);
    const early = { ...after, committed: true, clientVersion: 2 };
    expect(told(planEnd(plan.next, early, situation()))).toBe("CONCURRENT_TRANSACTIONS");
    expect(told(planAddPartitions(plan.next, after, [], 2, situation()))).toBe("CONCURRENT_TRANSACTIONS");
    const started = { transactionalId: "id", timeoutMs: 1, expected: after };
    expect(told(planInit(plan.next, -1, started, situation()))).toBe("CONCURRENT_TRANSACTIONS");
    const done = complete(plan.next, at(6000));
    expect(done).toMatchObject({ producerId: 9, previousProducerId: 7, nextProducerId: -1, producerEpoch: 0 });
    expect(told(planEnd(done, request, situation()))).toBe("NONE");
    expect(told(planEnd(done, { ...request, committed: false }, situation()))).toBe("INVALID_TXN_STATE");
    expect(told(planEnd(done, { ...request, producerEpoch: 32765 }, situation()))).toBe("INVALID_PRODUCER_ID_MAPPING");
  });
});

describe("EndTxn before", () => {
  const TABLE: readonly (readonly [TransactionState, string, string])[] = [
    [EMPTY, "INVALID_TXN_STATE", "INVALID_TXN_STATE"],
    [ONGOING, "PrepareCommit 7/3", "PrepareAbort 7/3"],
    [PREPARE_COMMIT, "CONCURRENT_TRANSACTIONS", "CONCURRENT_TRANSACTIONS"],
    [PREPARE_ABORT, "CONCURRENT_TRANSACTIONS", "CONCURRENT_TRANSACTIONS"],
    [COMPLETE_COMMIT, "NONE", "INVALID_TXN_STATE"],
    [COMPLETE_ABORT, "INVALID_TXN_STATE", "NONE"],
  ];
  for (const [state, commit, abort] of TABLE) {
    test(stateName(state), () => {
      const end = (committed: boolean, producerEpoch = 3) =>
        told(planEnd(known(state), { producerId: 7, producerEpoch, committed, clientVersion: 0 }, situation()));
      expect([end(true), end(false)]).toEqual([commit, abort]);
      expect([end(true, 2), end(true, 4)]).toEqual(["PRODUCER_FENCED", "PRODUCER_FENCED"]);
    });
  }
});

describe("AddPartitionsToTxn", () => {
  const producer = { producerId: 7, producerEpoch: 3 };
  const added = [{ topic: "t", index: 1 }, { topic: "u", index: 0 }];
  const add = (transaction: Transaction | null, who = producer, partitions = added) =>
    planAddPartitions(transaction, who, partitions, 2, situation());

  test("begins a transaction, or adds to it", () => {
    for (const state of [EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT, ONGOING]) {
      const plan = add(known(state));
      expect(told(plan)).toBe("Ongoing 7/3");
      if (plan.kind !== "store") throw new Error("unreachable");
      const before = state === ONGOING ? [{ topic: "t", index: 0 }] : [];
      expect([...eachPartition(plan.next.partitions)]).toEqual([...before, ...added]);
      expect(plan.next.startedMs).toBe(at(state === ONGOING ? 2000 : 5000));
      expect(plan.next).toMatchObject({ updatedMs: 5000, clientVersion: 2 });
    }
    expect(told(add(known(ONGOING), producer, [{ topic: "t", index: 0 }]))).toBe("NONE");
  });

  test("refuses strangers, the fenced, and while the last one is being ended", () => {
    expect(told(add(null))).toBe("INVALID_PRODUCER_ID_MAPPING");
    expect(told(add(known(EMPTY), { ...producer, producerId: 8 }))).toBe("INVALID_PRODUCER_ID_MAPPING");
    for (const producerEpoch of [2, 4]) {
      expect(told(add(known(EMPTY), { ...producer, producerEpoch }))).toBe("PRODUCER_FENCED");
    }
    for (const state of [PREPARE_COMMIT, PREPARE_ABORT]) {
      expect(told(add(known(state)))).toBe("CONCURRENT_TRANSACTIONS");
    }
  });
});

describe("InitProducerId", () => {
  const init = (
    transaction: Transaction | null,
    expected: { producerId: number; producerEpoch: number } | null = null,
    change: Partial<Situation> = {},
    lastEpoch = -1,
  ) => planInit(transaction, lastEpoch, { transactionalId: "id", timeoutMs: 9000, expected }, situation(change));
  const current = { producerId: 7, producerEpoch: 3 };

  test("A: a new id", () => {
    expect(told(init(null))).toBe("needs an id");
    expect(init(null, null, { freshId: 9 })).toMatchObject({
      next: { transactionalId: "id", producerId: 9, producerEpoch: 0, timeoutMs: 9000, state: EMPTY, updatedMs: 5000 },
      lastEpoch: -1,
    });
  });

  test("C: a producer that was replaced", () => {
    expect(told(init(known(EMPTY), { ...current, producerId: 8 }))).toBe("PRODUCER_FENCED");
  });

  test("B, D: something is open", () => {
    expect(told(init(known(PREPARE_COMMIT)))).toBe("CONCURRENT_TRANSACTIONS");
    expect(told(init(known(PREPARE_ABORT)))).toBe("CONCURRENT_TRANSACTIONS");
    expect(told(init(known(ONGOING)))).toBe("PrepareAbort 7/4");
  });

  for (const state of [EMPTY, COMPLETE_COMMIT, COMPLETE_ABORT]) {
    test(`E to H: idle, ${stateName(state)}`, () => {
      const idle = known(state);
      const usedUp = known(state, { producerEpoch: 32766 });
      expect(told(init(usedUp))).toBe("needs an id");
      expect(init(usedUp, null, { freshId: 9 })).toMatchObject({
        next: { producerId: 9, producerEpoch: 0, previousProducerId: 7 }, lastEpoch: -1,
      });
      const last = { ...current, producerEpoch: 32766 };
      expect(init(usedUp, last, { freshId: 9 })).toMatchObject({ next: { producerId: 9 }, lastEpoch: 32766 });
      expect(init(idle)).toMatchObject({ next: { producerId: 7, producerEpoch: 4, timeoutMs: 9000 }, lastEpoch: -1 });
      expect(init(idle, current)).toMatchObject({ next: { producerEpoch: 4, state: EMPTY }, lastEpoch: 3 });
      const before = { ...current, producerEpoch: 2 };
      expect(init(idle, before, {}, 2)).toMatchObject({ next: { producerEpoch: 3 }, lastEpoch: 2 });
      expect(told(init(idle, before))).toBe("PRODUCER_FENCED");
      const rotated = known(state, { producerId: 9, previousProducerId: 7, producerEpoch: 0 });
      expect(init(rotated, last, {}, 32766)).toMatchObject({ next: { producerId: 9, producerEpoch: 0 } });
    });
  }
});

describe("fencing, completion, expiry", () => {
  test("an abort against the producer raises the epoch under every transaction.version", () => {
    expect(told(planFence(known(ONGOING), situation({ serverVersion: 2 })))).toBe("PrepareAbort 7/4");
    expect(told(planFence(known(ONGOING), situation({ serverVersion: 0 })))).toBe("PrepareAbort 7/4");
    const usedUp = known(ONGOING, { producerEpoch: 32766 });
    expect(told(planFence(usedUp, situation({ serverVersion: 1 })))).toBe("PrepareAbort 7/32767");
    expect(told(planFence(usedUp, situation({ serverVersion: 2, freshId: 9 })))).toBe("PrepareAbort 7/32767 then 9");
    const stuck = known(ONGOING, { producerEpoch: 32767 });
    expect(told(planFence(stuck, situation({ freshId: 9 })))).toBe("PrepareAbort 7/32767 then 9");
  });

  test("completion forgets the partitions and keeps the rest", () => {
    const done = complete(known(PREPARE_COMMIT), at(6000));
    expect(done).toMatchObject({ state: COMPLETE_COMMIT, producerEpoch: 3, startedMs: 2000, updatedMs: 6000 });
    expect(done.partitions.size).toBe(0);
    expect(complete(known(PREPARE_ABORT), at(6000)).state).toBe(COMPLETE_ABORT);
    expect(() => complete(known(ONGOING), at(6000))).toThrow("no such transition");
  });

  test("only the idle expire", () => {
    const expired = Object.values(TransactionState)
      .filter((state) => isExpired(known(state), at(1000 + 600), 600)).map(stateName);
    expect(expired).toEqual(["Empty", "CompleteCommit", "CompleteAbort"]);
    expect(isExpired(known(EMPTY), at(1000 + 599), 600)).toBe(false);
  });

  test("every state has a name and a way into it", () => {
    for (const state of Object.values(TransactionState)) {
      expect(stateOfName(stateName(state))).toBe(state);
      expect(PREVIOUS_STATES[state].length).toBeGreaterThan(0);
    }
    expect(stateOfName("ongoing")).toBe(null);
    expect(ErrorCode.NONE).toBe(0);
  });
});
