/** Request latency quantiles, as `GET /metrics` reports them. */
import { expect, test } from "bun:test";
import type { Call } from "../../../../engine/server/kafka/call.ts";
import { Exposition } from "../../../../engine/server/metrics/exposition.ts";
import { addRequests } from "../../../../engine/server/metrics/request_metrics.ts";
import { RequestTimes } from "../../../../engine/server/kafka/request_times.ts";
import { ManualClock } from "../../../support/manual_clock.ts";

const api = { key: 0, name: "Produce" };

function textOf(times: RequestTimes, clock: ManualClock): string {
  const exposition = new Exposition();
  addRequests(exposition, times, clock.monotonicMs());
  return Buffer.concat(exposition.pieces()).toString();
}

function quantilesIn(times: RequestTimes, clock: ManualClock): Map<string, number> {
  return new Map(
    [...textOf(times, clock).matchAll(/quantile="([\d.]+)"} (.+)/g)].map(([, quantile, value]) => [
      quantile!,
      Number(value),
    ]),
  );
}

test("are at most an eighth too low, for times from a microsecond to hours", () => {
  for (const scale of [0.001, 0.05, 1, 700, 3_600_000]) {
    const clock = new ManualClock(0);
    const times = new RequestTimes(clock);
    for (let index = 1; index <= 1000; index++)
      times.responded({ api, weight: 1, beganAt: clock.monotonicMs() - (index * scale) / 1000 } as Call);
    for (const [quantile, told] of quantilesIn(times, clock)) {
      const real = Math.min(Number(quantile) * scale, 2 ** 32 / 1000);
      expect(told).toBeLessThanOrEqual(real * 1.001);
      expect(told).toBeGreaterThanOrEqual(real * 0.875 - 0.001);
    }
  }
});

test("forget what is older than two minutes; counts stay", () => {
  const clock = new ManualClock(0);
  const times = new RequestTimes(clock);
  const response = (tookMs: number) =>
    times.responded({ api, weight: 1, beganAt: clock.monotonicMs() - tookMs } as Call);
  response(1000);
  clock.advance(61_000);
  response(1);
  expect(quantilesIn(times, clock).get("0.99")).toBeGreaterThan(800);
  clock.advance(61_000);
  response(1);
  expect(quantilesIn(times, clock).get("0.99")).toBeLessThanOrEqual(1);
  clock.advance(300_000);
  expect(quantilesIn(times, clock).size).toBe(0);
  expect(textOf(times, clock)).toContain('kafka_network_requestmetrics_requests_total{request="Produce"} 3\n');
  expect(textOf(times, clock)).toContain('kafka_network_requestmetrics_totaltimems_sum{request="Produce"} 1002\n');
});

test("of a flood few are timed, and stand for all", () => {
  const clock = new ManualClock(0);
  const times = new RequestTimes(clock);
  let timed = 0;
  for (let index = 0; index < 10_000; index++) {
    const call = { api, takenUpAt: 0, beganAt: clock.monotonicMs() - (index < 150 ? 64 : 1) };
    const weight = times.weightOf(call as Call);
    if (weight > 0) timed++;
    times.responded({ ...call, weight } as Call);
  }
  expect(timed).toBeLessThan(500);
  expect(quantilesIn(times, clock).get("0.98")).toBeLessThanOrEqual(1);
  expect(quantilesIn(times, clock).get("0.99")).toBeGreaterThan(56);
  expect(textOf(times, clock)).toContain('requests_total{request="Produce"} 10000\n');
  expect(times.weightOf({ api, takenUpAt: 500 } as Call)).toBe(1);
});

test("numbers of every size, and labels in every script, are written as they are", () => {
  const values = [0, 9, 10, 1000, 2 ** 31 - 1, 2 ** 31, 2 ** 53 - 1, -1, 0.000001234567890123456, NaN];
  const exposition = new Exposition();
  const family = exposition.gauge("a", "b");
  for (const value of values) family.add(value, { group: "그룹\n".repeat(100) });
  expect(Buffer.concat(exposition.pieces()).toString().split("\n").slice(2, -1)).toEqual(
    values.map((value) => `a{group="${"그룹\\n".repeat(100)}"} ${value}`),
  );
});
