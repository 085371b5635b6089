/** Idempotent producers and transactions: Kafka's rules, as a table of stories. */
import { describe, expect, test } from "bun:test";
import { decrementSequence, incrementSequence } from "../../../../engine/storage/producers/producer_entry.ts";
import type { ProducerUndo } from "../../../../engine/storage/producers/producer_entry.ts";
import { ProducerState } from "../../../../engine/storage/producers/producer_state.ts";
import type { ProducerBatch } from "../../../../engine/storage/producers/producer_state.ts";
import { ErrorCode } from "../../../../engine/core/model/error_code.ts";
import type { Offset, TimestampMs } from "../../../../engine/core/model/offsets.ts";
import { ONGOING_ONLY, VerificationGuard, WHATEVER_IS_HELD } from "../../../../engine/storage/segment/verification.ts";
import { CONTROL_BIT, TRANSACTIONAL_BIT } from "../../../../engine/core/model/record_batch.ts";

const MAX = 2 ** 31 - 1;
const DAY = 86_400_000;
const at = (ms: number) => ms as TimestampMs;

interface Sent {
  readonly id?: number;
  readonly epoch?: number;
  readonly sequence: number;
  readonly count?: number;
  readonly transactional?: boolean;
}

function batchOf({ id = 1, epoch = 0, sequence, count = 1, transactional = false }: Sent): ProducerBatch {
  return {
    producerId: id,
    producerEpoch: epoch,
    baseSequence: sequence,
    lastOffsetDelta: count - 1,
    attributes: transactional ? TRANSACTIONAL_BIT : 0,
  };
}

interface MarkOptions {
  readonly epoch?: number;
  readonly coordinatorEpoch?: number;
  /** transaction.version of the transaction that ends. */
  readonly version?: number;
}

/** A log's worth of producer state: checks as a client's append does, applies what passes. */
class Story {
  readonly state = new ProducerState(DAY);
  end = 0;
  undo: ProducerUndo | null = null;

  send(sent: Sent, timestamp = 1000, guard: VerificationGuard | null = null): unknown {
    const batch = batchOf(sent);
    const verdict = this.state.checkClient(batch, guard);
    if (verdict?.kind === "duplicate") return [verdict.baseOffset, verdict.lastOffset];
    if (verdict?.kind === "refused") return verdict.errorCode;
    this.state.apply(batch, this.end as Offset, at(timestamp), null, this.undo);
    this.end += batch.lastOffsetDelta + 1;
    return "appended";
  }

  mark(id: number, isAbort: boolean, options: MarkOptions = {}): unknown {
    const marker = { isAbort, coordinatorEpoch: options.coordinatorEpoch ?? 0 };
    const batch = {
      ...batchOf({ id, epoch: options.epoch ?? 0, sequence: -1 }),
      attributes: TRANSACTIONAL_BIT | CONTROL_BIT,
    };
    const verdict = this.state.checkMarker(batch, marker, options.version ?? 0);
    if (verdict !== null) return verdict.errorCode;
    return this.state.apply(batch, this.end++ as Offset, at(1000), marker, this.undo);
  }
}

describe("sequences", () => {
  test("wrap from 2^31 - 1 to 0", () => {
    expect([incrementSequence(MAX, 1), incrementSequence(MAX - 1, 3)]).toEqual([0, 1]);
    expect([decrementSequence(0, 1), decrementSequence(1, 3)]).toEqual([MAX, MAX - 1]);
    for (const by of [0, 1, 5, MAX]) {
      expect(decrementSequence(incrementSequence(MAX - 2, by), by)).toBe(MAX - 2);
    }
  });

  test("an unknown producer may start anywhere, then goes on without a gap", () => {
    const story = new Story();
    expect(story.send({ sequence: 40, count: 3 })).toBe("appended");
    expect(story.send({ sequence: 44 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ sequence: 42 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ sequence: 43 })).toBe("appended");
  });

  test("go on over the wrap, in the middle of a batch too", () => {
    const story = new Story();
    expect(story.send({ sequence: MAX - 1, count: 4 })).toBe("appended");
    expect(story.send({ sequence: MAX - 1, count: 4 })).toEqual([0, 3]);
    expect(story.send({ sequence: 2, count: 1 })).toBe("appended");
    expect(story.send({ sequence: 2, count: 1 })).toEqual([4, 4]);
  });

  test("the last five batches are known again, exactly; the sixth is out of order", () => {
    const story = new Story();
    for (let index = 0; index < 6; index++) story.send({ sequence: index * 2, count: 2 });
    for (let index = 1; index < 6; index++) {
      expect(story.send({ sequence: index * 2, count: 2 })).toEqual([index * 2, index * 2 + 1]);
    }
    expect(story.send({ sequence: 0, count: 2 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ sequence: 10, count: 1 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ sequence: 11, count: 1 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
  });

  test("a new epoch starts at 0 and fences the old one", () => {
    const story = new Story();
    story.send({ sequence: 0, count: 5 });
    expect(story.send({ epoch: 1, sequence: 5 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ epoch: 1, sequence: 0 })).toBe("appended");
    expect(story.send({ epoch: 0, sequence: 5 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    // The old epoch's batches are no duplicates any more.
    expect(story.send({ epoch: 0, sequence: 0, count: 5 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
  });

  test("a marker that raised the epoch leaves no sequence: the next write starts at 0", () => {
    const story = new Story();
    story.send({ sequence: 0, count: 2, transactional: true });
    story.mark(1, false, { epoch: 1 });
    expect(story.send({ epoch: 1, sequence: 2 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ epoch: 1, sequence: 0 })).toBe("appended");
  });

  test("a marker of the same epoch leaves the sequence as it was", () => {
    const story = new Story();
    story.send({ sequence: 0, count: 2, transactional: true });
    story.mark(1, false);
    expect(story.send({ sequence: 2, transactional: true })).toBe("appended");
  });

  test("a batch without a producer concerns nobody", () => {
    const story = new Story();
    expect(story.send({ id: -1, epoch: -1, sequence: -1 })).toBe("appended");
    expect(story.state.size).toBe(0);
    expect(story.state.endOffset).toBe(1 as never);
  });
});

describe("transactions", () => {
  test("the first unstable offset is the first of the oldest open one, until readers see its end", () => {
    const story = new Story();
    const { state } = story;
    story.send({ id: 9, sequence: 0, count: 3 });
    story.send({ id: 1, sequence: 0, transactional: true });
    story.send({ id: 2, sequence: 0, transactional: true });
    expect(state.firstUnstableOffset).toBe(3 as never);
    story.mark(1, false);
    expect(state.firstUnstableOffset).toBe(3 as never); // the marker at 5 is not below the watermark
    state.onHighWatermark(5 as Offset);
    expect(state.firstUnstableOffset).toBe(3 as never);
    state.onHighWatermark(6 as Offset);
    expect(state.firstUnstableOffset).toBe(4 as never);
    story.mark(2, true);
    state.onHighWatermark(7 as Offset);
    expect(state.firstUnstableOffset).toBe(null);
  });

  test("an abort names the transaction and the last stable offset after it", () => {
    const story = new Story();
    story.send({ id: 1, sequence: 0, count: 2, transactional: true });
    story.send({ id: 2, sequence: 0, transactional: true });
    expect(story.mark(2, true)).toEqual({ producerId: 2, firstOffset: 2, lastOffset: 3, lastStableOffset: 0 });
    expect(story.mark(1, true)).toEqual({ producerId: 1, firstOffset: 0, lastOffset: 4, lastStableOffset: 5 });
    expect(story.mark(1, true)).toBe(null); // a transaction without data
    story.send({ id: 1, sequence: 2, transactional: true });
    expect(story.mark(1, false)).toBe(null); // a commit is in no index
  });

  test("a plain write inside an open transaction is refused", () => {
    const story = new Story();
    story.send({ sequence: 0, transactional: true });
    expect(story.send({ sequence: 1 })).toBe(ErrorCode.INVALID_TXN_STATE);
  });

  test("markers of old epochs and of replaced coordinators are refused", () => {
    const story = new Story();
    story.send({ epoch: 3, sequence: 0, transactional: true });
    expect(story.mark(1, true, { epoch: 2 })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    story.mark(1, true, { epoch: 3, coordinatorEpoch: 7 });
    expect(story.mark(1, true, { epoch: 3, coordinatorEpoch: 6 }))
      .toBe(ErrorCode.TRANSACTION_COORDINATOR_FENCED);
  });
});

describe("markers under transaction.version 2", () => {
  test.each([
    ["a later epoch ends what is open", true, 4, null],
    ["the epoch of the data is too old", true, 3, ErrorCode.INVALID_PRODUCER_EPOCH],
    ["an older one is as well", true, 2, ErrorCode.INVALID_PRODUCER_EPOCH],
    ["with nothing open the same epoch repeats a marker", false, 3, null],
    ["with nothing open an older one does not", false, 2, ErrorCode.INVALID_PRODUCER_EPOCH],
  ])("%s", (_, isOpen, epoch, expected) => {
    const story = new Story();
    story.send({ epoch: 3, sequence: 0, transactional: isOpen });
    expect(story.mark(1, false, { epoch, version: 2 })).toBe(expected);
  });

  test("a producer at the last epoch there is can still be ended", () => {
    const story = new Story();
    story.send({ epoch: 32767, sequence: 0, transactional: true });
    expect(story.mark(1, false, { epoch: 32767, version: 2 })).toBe(null);
  });

  test("the raised epoch starts a new sequence, and the old one is fenced", () => {
    const story = new Story();
    story.send({ epoch: 3, sequence: 0, transactional: true });
    story.mark(1, false, { epoch: 4, version: 2 });
    expect(story.send({ epoch: 3, sequence: 1, transactional: true })).toBe(ErrorCode.INVALID_PRODUCER_EPOCH);
    expect(story.send({ epoch: 4, sequence: 1, transactional: true }))
      .toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ epoch: 4, sequence: 0, transactional: true })).toBe("appended");
  });
});

describe("verification", () => {
  const asked = { producerId: 1, producerEpoch: 0, baseSequence: 0 };
  const guardOf = (story: Story, change: Partial<typeof asked> = {}, bumpsEpoch = false) => {
    const guard = story.state.startVerification({ ...asked, ...change }, bumpsEpoch, at(1000));
    if (!(guard instanceof VerificationGuard)) throw new Error(guard.message);
    return guard;
  };
  const first = { sequence: 0, transactional: true };

  test("the first batch needs the guard that is held, later ones need none", () => {
    const story = new Story();
    expect(story.send(first, 1000, ONGOING_ONLY)).toBe(ErrorCode.INVALID_TXN_STATE);
    const guard = guardOf(story);
    expect(guardOf(story)).toBe(guard);
    expect(story.send(first, 1000, guardOf(new Story()))).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(story.send(first, 1000, guard)).toBe("appended");
    expect(guardOf(story)).toBe(ONGOING_ONLY);
    expect(story.send({ sequence: 1, transactional: true }, 1000, ONGOING_ONLY)).toBe("appended");
    expect(story.send({ sequence: 2 }, 1000, ONGOING_ONLY)).toBe(ErrorCode.INVALID_TXN_STATE);
  });

  test("a marker in between takes the proof away, also from the next transaction's first batch", () => {
    const story = new Story();
    const late = guardOf(story);
    story.mark(1, true);
    expect(story.send(first, 1000, late)).toBe(ErrorCode.INVALID_TXN_STATE);
    const next = guardOf(story);
    expect(next).not.toBe(late);
    expect(story.send(first, 1000, late)).toBe(ErrorCode.INVALID_TXN_STATE);
    expect(story.send(first, 1000, next)).toBe("appended");
  });

  test("with rising epochs the marker of the last transaction leaves the next one's guard", () => {
    const story = new Story();
    story.send({ sequence: 0, transactional: true });
    const next = guardOf(story, { producerEpoch: 1 }, true);
    story.mark(1, false, { epoch: 1, version: 2 });
    expect(guardOf(story, { producerEpoch: 1 }, true)).toBe(next);
    expect(story.send({ ...first, epoch: 1 }, 1000, next)).toBe("appended");
  });

  test("a stale epoch is told before anything is asked", () => {
    const story = new Story();
    story.send({ epoch: 3, sequence: 0 });
    const refused = story.state.startVerification({ ...asked, producerEpoch: 2 }, true, at(1));
    expect(refused).toMatchObject({ errorCode: ErrorCode.INVALID_PRODUCER_EPOCH });
  });

  test("nothing overtakes the lowest sequence that waits; a producer with rising epochs begins at 0", () => {
    const story = new Story();
    const guard = guardOf(story, { baseSequence: 7 });
    guardOf(story, { baseSequence: 5 });
    expect(story.send({ sequence: 7, transactional: true }, 1000, guard))
      .toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(story.send({ sequence: 5, transactional: true }, 1000, guard)).toBe("appended");
    const rising = guardOf(story, { producerId: 2, baseSequence: 3 }, true);
    expect(story.send({ id: 2, sequence: 3, transactional: true }, 1000, rising))
      .toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
  });

  test("a coordinator's own batch needs some guard that is held, whichever it is", () => {
    const story = new Story();
    const own = batchOf({ sequence: -1, transactional: true });
    const refused = { kind: "refused", errorCode: ErrorCode.INVALID_TXN_STATE };
    expect(story.state.checkGuard(own, WHATEVER_IS_HELD)).toMatchObject(refused);
    guardOf(story, { baseSequence: -1 });
    expect(story.state.checkGuard(own, WHATEVER_IS_HELD)).toBe(null);
    story.mark(1, true);
    expect(story.state.checkGuard(own, WHATEVER_IS_HELD)).toMatchObject(refused);
    story.send({ sequence: 0, transactional: true });
    expect(story.state.checkGuard(own, WHATEVER_IS_HELD)).toBe(null);
  });

  test("guards that nobody uses expire with idle producers", () => {
    const story = new Story();
    const guard = guardOf(story);
    Array.from(story.state.expire(at(1000 + DAY)));
    expect(guardOf(story)).not.toBe(guard);
  });
});

describe("life", () => {
  test("rollback comes back to before a write: batches, windows, transactions, markers", () => {
    const story = new Story();
    const { state } = story;
    story.send({ id: 1, sequence: 0, transactional: true });
    story.send({ id: 2, sequence: 0 });
    story.undo = { producers: null };
    const before = { producers: state.activeProducers(), end: state.endOffset };
    for (let index = 1; index < 7; index++) story.send({ id: 2, sequence: index });
    story.send({ id: 3, sequence: 0, transactional: true });
    story.mark(1, true);
    state.rollback([story.undo], before.end);
    story.end = 2;
    expect({ producers: state.activeProducers(), end: state.endOffset }).toEqual(before);
    expect(state.firstUnstableOffset).toBe(0 as never);
    expect(story.send({ id: 2, sequence: 0 })).toEqual([1, 1]);
    expect(story.send({ id: 2, sequence: 1 })).toBe("appended");
    expect(story.mark(1, true)).toMatchObject({ firstOffset: 0 });
  });

  test("idle producers expire after the limit, those with an open transaction do not", () => {
    const story = new Story();
    story.send({ id: 1, sequence: 0 }, 1000);
    story.send({ id: 2, sequence: 0, transactional: true }, 1000);
    story.send({ id: 3, sequence: 0 }, 2000);
    expect([...story.state.expire(at(1000 + DAY - 1))]).toEqual([0]);
    expect([...story.state.expire(at(1000 + DAY))]).toEqual([1]);
    expect(story.state.activeProducers().map((each) => each.producerId)).toEqual([2, 3]);
    expect(story.send({ id: 1, sequence: 70 })).toBe("appended");
  });

  test("a snapshot keeps the last batch of each, and drops what has expired when loaded", () => {
    const story = new Story();
    for (let index = 0; index < 3; index++) story.send({ id: 1, sequence: index * 2, count: 2 }, 5000);
    story.send({ id: 2, sequence: 0, transactional: true }, 1000);
    story.send({ id: 3, sequence: 9 }, 1000);
    const loaded = new Story();
    loaded.state.load(story.state.snapshot(), story.end as Offset, at(1000 + DAY));
    loaded.end = story.end;
    expect(loaded.state.activeProducers().map((each) => each.producerId)).toEqual([1, 2]);
    expect(loaded.state.firstUnstableOffset).toBe(6 as never);
    expect(loaded.send({ id: 1, sequence: 4, count: 2 })).toEqual([4, 5]);
    expect(loaded.send({ id: 1, sequence: 2, count: 2 })).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER);
    expect(loaded.send({ id: 1, sequence: 6 })).toBe("appended");
  });
});
