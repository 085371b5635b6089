import { expect, test } from "bun:test";
import { BrokerSessions } from "../../../../engine/cluster/controller/broker_sessions.ts";
import { ClusterView } from "../../../../engine/cluster/controller/cluster_view.ts";
import { elect } from "../../../../engine/cluster/controller/election.ts";
import { LogReports } from "../../../../engine/cluster/controller/log_reports.ts";
import type { BrokerImage, MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import type { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import type { LogReport } from "../../../../engine/core/model/log_report.ts";
import type { MonotonicMs } from "../../../../engine/core/model/offsets.ts";

const WAIT_MS = 9_000;
const topicId = "topic" as Uuid;
const image = {
  topicById: () => ({ partitions: [{ leader: -1, leaderEpoch: 4, replicas: [1, 2] }] }),
  brokers: new Map([
    [1, { epoch: 7 }],
    [2, { epoch: 7 }],
  ]),
} as unknown as MetadataImage;

/** Returns whether the election still waits after each registration of broker 2. Broker 1 has reported its log. */
function waits(registrationsMs: number[]): boolean[] {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  return (registrationsMs as MonotonicMs[]).map((nowMs) => {
    sessions.begin(1, 7, false, nowMs);
    reports.take(1, [{ topicId, partitionIndex: 0, leaderEpoch: 4 } as LogReport], nowMs);
    sessions.begin(2, 7, true, nowMs);
    reports.registered(2, nowMs);
    return reports.at(image, nowMs)(topicId, 0).isIncomplete;
  });
}

test("an election waits for the logs of a broker that has just registered", () => {
  expect(waits([0, 60_000, 120_000, 180_000, 240_000])).toEqual([true, true, true, true, true]);
});

test("a broker in a crash loop does not postpone an election for ever", () => {
  expect(waits([0, 5_000, 10_000, 15_000, 20_000, 60_000])).toEqual([true, true, true, false, false, true]);
});

test("an election waits for a report that may be on a later page, and keeps those of earlier pages", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  const nowMs = 0 as MonotonicMs;
  sessions.begin(1, 7, false, nowMs);
  const after = (partitionIndex: number, pageCount: number) => {
    reports.take(1, [{ topicId, partitionIndex, leaderEpoch: 4 } as LogReport], nowMs, pageCount);
    const logs = reports.at(image, nowMs)(topicId, 0);
    return [logs.isIncomplete, logs.reports.size];
  };
  expect([after(1, 2), after(0, 2), after(1, 2), after(1, 1)]).toEqual([
    [true, 0],
    [false, 1],
    [false, 1],
    [false, 0],
  ]);
});

test("an election waits for a broker that has reported, until it is unfenced in the metadata too", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  const nowMs = 0 as MonotonicMs;
  for (const id of [1, 2]) {
    sessions.begin(id, 7, false, nowMs);
    reports.take(id, [{ topicId, partitionIndex: 0, leaderEpoch: 4 } as LogReport], nowMs);
  }
  const second = { id: 2, epoch: 7, fenced: true } as BrokerImage;
  const view = new ClusterView(image, {} as BrokerConfig, { logsOf: reports.at(image, nowMs) }).with(second);
  const views = [view, view.with({ ...second, fenced: false })];
  expect(views.map(({ logsOf }) => logsOf(topicId, 0).isIncomplete)).toEqual([true, false]);
});

test("an election waits for new reports when the leader epoch has skipped ahead, but not for ever", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  const after = (leaderEpoch: number, nowMs: number) => {
    for (const id of [1, 2]) {
      sessions.begin(id, 7, false, nowMs as MonotonicMs);
      reports.take(id, [{ topicId, partitionIndex: 0, leaderEpoch } as LogReport], nowMs as MonotonicMs);
    }
    const logs = reports.at(image, nowMs as MonotonicMs)(topicId, 0);
    return [logs.isIncomplete, logs.reports.size];
  };
  expect([after(3, 0), after(3, WAIT_MS), after(4, WAIT_MS + 1)]).toEqual([
    [true, 0],
    [false, 0],
    [false, 2],
  ]);
});

test("the last leader waits for a replica that has registered and is slow to start, but not for ever", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  sessions.begin(2, 7, true, 0 as MonotonicMs);
  reports.registered(2, 0 as MonotonicMs);
  const candidates = { replicas: [1, 2], isr: [], eligible: [], lastLeader: 1, leader: -1 };
  const leaders = ([2 * WAIT_MS, 7 * WAIT_MS, 8 * WAIT_MS] as MonotonicMs[]).map((nowMs) => {
    sessions.begin(1, 7, false, nowMs);
    reports.take(1, [{ topicId, partitionIndex: 0, leaderEpoch: 4, epochs: [] } as unknown as LogReport], nowMs);
    return elect(candidates, "online", (id) => id === 1, reports.at(image, nowMs)(topicId, 0)).leader;
  });
  expect(leaders).toEqual([-1, -1, 1]);
});

test("after a slow start, the wait for a broker's report begins with its first heartbeat", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  reports.registered(2, 0 as MonotonicMs);
  const waiting = ([5 * WAIT_MS, 6 * WAIT_MS] as MonotonicMs[]).map((nowMs) => {
    for (const id of [1, 2]) sessions.begin(id, 7, false, nowMs);
    reports.take(1, [{ topicId, partitionIndex: 0, leaderEpoch: 4 } as LogReport], 0 as MonotonicMs);
    reports.take(2, [], nowMs);
    return reports.at(image, nowMs)(topicId, 0).isIncomplete;
  });
  expect(waiting).toEqual([true, false]);
});
