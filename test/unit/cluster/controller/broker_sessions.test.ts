/** Broker liveness, and the state transitions that heartbeats cause. */
import { describe, expect, test } from "bun:test";
import { oddCombinations } from "../../../../engine/core/base/decision_table.ts";
import { BrokerSessions, HEARTBEAT_TABLE } from "../../../../engine/cluster/controller/broker_sessions.ts";
import type { Heartbeat, HeartbeatContext } from "../../../../engine/cluster/controller/broker_sessions.ts";
import type { MonotonicMs, Offset } from "../../../../engine/core/model/offsets.ts";

const at = (ms: number) => ms as MonotonicMs;
const beat = (brokerId: number, more: Partial<Heartbeat> = {}): Heartbeat => ({
  brokerId,
  brokerEpoch: 5,
  metadataOffset: 50 as Offset,
  wantsFence: false,
  wantsShutdown: false,
  ...more,
});
const context = (more: Partial<HeartbeatContext> = {}): HeartbeatContext => ({
  nowMs: at(0),
  registeredAt: 40 as Offset,
  isLeading: false,
  nextOffset: 60 as Offset,
  ...more,
});

test("every combination of facts meets exactly one row", () => {
  expect(oddCombinations(HEARTBEAT_TABLE)).toEqual([]);
});

describe("a session", () => {
  test("lasts as long as heartbeats come", () => {
    const sessions = new BrokerSessions(9000);
    sessions.begin(1, 5, false, at(0));
    sessions.begin(2, 6, false, at(1000));
    expect(sessions.isAlive(1, 5, at(8999))).toBe(true);
    expect(sessions.isAlive(1, 4, at(0))).toBe(false);
    sessions.hear(beat(1), context({ nowMs: at(5000) }));
    expect(sessions.nextExpiryMs()).toBe(at(10_000));
    expect(sessions.expired(at(10_000))).toEqual([2]);
    sessions.fenced(2);
    expect(sessions.expired(at(20_000))).toEqual([1]);
  });

  test("begins in service when the broker has caught up with its registration", () => {
    const sessions = new BrokerSessions(9000);
    sessions.begin(1, 5, true, at(0));
    expect(sessions.hear(beat(1, { wantsFence: true }), context())).toBe("stay");
    expect(sessions.hear(beat(1, { metadataOffset: 39 as Offset }), context())).toBe("stay");
    expect(sessions.hear(beat(1), context())).toBe("unfence");
    expect(sessions.hear(beat(1), context())).toBe("stay");
  });

  test("ends when nobody needs the broker, and everybody knows that it goes", () => {
    const sessions = new BrokerSessions(9000);
    sessions.begin(1, 5, false, at(0));
    sessions.begin(2, 6, false, at(0));
    const leave = beat(1, { wantsShutdown: true });
    expect(sessions.hear(leave, context({ isLeading: true }))).toBe("begin shutdown");
    expect(sessions.hear(leave, context({ isLeading: true, nextOffset: 70 as Offset }))).toBe("begin shutdown");
    expect(sessions.hear(leave, context())).toBe("stay");
    sessions.hear(beat(2, { metadataOffset: 60 as Offset }), context());
    expect(sessions.hear(leave, context())).toBe("go");
  });

  test("ends at once for a broker that leads nothing", () => {
    const sessions = new BrokerSessions(9000);
    sessions.begin(1, 5, false, at(0));
    expect(sessions.hear(beat(1, { wantsShutdown: true }), context())).toBe("go");
    expect(sessions.expired(at(99_999))).toEqual([]);
  });
});
