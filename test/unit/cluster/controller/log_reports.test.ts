import { expect, test } from "bun:test";
import { BrokerSessions } from "../../../../engine/cluster/controller/broker_sessions.ts";
import { ClusterView } from "../../../../engine/cluster/controller/cluster_view.ts";
import { elect } from "../../../../engine/cluster/controller/election.ts";
import { LogReports } from "../../../../engine/cluster/controller/log_reports.ts";
import type { BrokerImage, MetadataImage } from "../../../../engine/cluster/metadata/image.ts";
import type { BrokerConfig } from "../../../../engine/core/config/broker_config.ts";
import type { Uuid } from "../../../../engine/core/base/uuid.ts";
import { SALVAGED_END } from "../../../../engine/core/model/log_report.ts";
import type { LogReport } from "../../../../engine/core/model/log_report.ts";
import type { MonotonicMs } from "../../../../engine/core/model/offsets.ts";

const WAIT_MS = 9_000;
const topicId = "topic" as Uuid;
const imageWith = (lastKnownElr: number[]) =>
  ({
    topicById: () => ({ partitions: [{ leader: -1, leaderEpoch: 4, replicas: [1, 2], lastKnownElr }] }),
    brokers: new Map([1, 2].map((id) => [id, { epoch: 7 }])),
  }) as unknown as MetadataImage;
const image = imageWith([1]);

function log(endOffset: number, damagedEnd = -1): LogReport {
  const epochs = endOffset > 0 ? [{ epoch: 1, startOffset: 0 }] : [];
  return { topicId, partitionIndex: 0, leaderEpoch: 4, endOffset, epochs, isLost: false, damagedEnd };
}

/** Broker 1 is the last leader and in service. Broker 2 is fenced, and sends `second` unless that is "silent". */
function election(metadata = image, own = log(5)) {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  sessions.begin(2, -1, true, 0 as MonotonicMs);
  const candidates = { replicas: [1, 2], isr: [], eligible: [], lastLeader: 1, leader: -1 };
  return (waits: number, second: LogReport[] | null | "silent"): number => {
    const nowMs = (waits * WAIT_MS) as MonotonicMs;
    sessions.begin(1, 7, false, nowMs);
    reports.take(1, [own], nowMs);
    if (second !== "silent") {
      sessions.begin(2, 7, true, nowMs);
      reports.take(2, second, nowMs);
    }
    return elect(candidates, "online", (id) => id === 1, reports.at(metadata, nowMs)(topicId, 0)).leader;
  };
}

test("the last leader waits for any replica that sends heartbeats without a report, until it falls silent", () => {
  const leaderAt = election();
  expect([leaderAt(0, []), leaderAt(100, []), leaderAt(101, "silent")]).toEqual([-1, -1, 1]);
});

test("a new controller gives a fenced replica one session to show that it lives", () => {
  const leaderAt = election();
  expect([leaderAt(0, "silent"), leaderAt(1, "silent")]).toEqual([-1, 1]);
});

test.each([
  ["a longer log", [1], log(5), [log(9)], -1],
  ["a shorter log", [1], log(5), [log(3)], 1],
  ["records, while the last leader's end is unknown", [1], log(-1), [log(3)], -1],
  ["an unknown end", [1], log(5), [log(-1)], 1],
  ["an unknown end, that had all records", [1, -3, 2], log(5), [log(-1)], -1],
  ["a damaged log, that had all records", [1, -3, 2], log(5), [log(-1, 5)], 1],
  ["a salvaged log, that had all records", [1, -3, 2], log(5), [log(SALVAGED_END)], 1],
  ["records, while the last leader is salvaged", [1], log(SALVAGED_END), [log(3)], 1],
  ["no reports at all, as in Kafka", [1, -3, 2], log(5), null, 1],
])("the last leader and a replica that stays fenced with %s", (_, lastKnownElr, own, second, expected) => {
  const leaderAt = election(imageWith(lastKnownElr), own);
  leaderAt(0, second);
  expect(leaderAt(100, second)).toBe(expected);
});

test("an election waits for a report that may be on a later page, and keeps those of earlier pages", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  const nowMs = 0 as MonotonicMs;
  sessions.begin(1, 7, false, nowMs);
  const after = (partitionIndex: number, pageCount: number) => {
    reports.take(1, [{ topicId, partitionIndex, leaderEpoch: 4 } as LogReport], nowMs, pageCount);
    const logs = reports.at(image, nowMs)(topicId, 0);
    return [logs.wait, logs.reports.size];
  };
  expect([after(1, 2), after(0, 2), after(1, 2), after(1, 1)]).toEqual([
    ["due", 0],
    ["over", 1],
    ["over", 1],
    ["overdue", 0],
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
  expect(views.map(({ logsOf }) => logsOf(topicId, 0).wait)).toEqual(["due", "over"]);
});

test("an election waits for new reports when the leader epoch has skipped ahead", () => {
  const sessions = new BrokerSessions(WAIT_MS);
  const reports = new LogReports(sessions, WAIT_MS);
  const after = (leaderEpoch: number, nowMs: number) => {
    for (const id of [1, 2]) {
      sessions.begin(id, 7, false, nowMs as MonotonicMs);
      reports.take(id, [{ topicId, partitionIndex: 0, leaderEpoch } as LogReport], nowMs as MonotonicMs);
    }
    const logs = reports.at(image, nowMs as MonotonicMs)(topicId, 0);
    return [logs.wait, logs.reports.size];
  };
  expect([after(3, 0), after(3, WAIT_MS), after(4, WAIT_MS + 1)]).toEqual([
    ["due", 0],
    ["overdue", 0],
    ["over", 2],
  ]);
});
