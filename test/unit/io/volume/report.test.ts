import { expect, test } from "bun:test";
import type { DirectoryPlace } from "../../../../engine/cluster/store/several_directories.ts";
import { UNKNOWN_VOLUME } from "../../../../engine/io/volume/estimate.ts";
import type { VolumeEstimate } from "../../../../engine/io/volume/estimate.ts";
import { reportOf } from "../../../../engine/io/volume/report.ts";
import { Exposition } from "../../../../engine/server/metrics/exposition.ts";
import { addDisks } from "../../../../engine/server/metrics/storage_metrics.ts";
import { seriesOf } from "../../../support/scrape.ts";

const FULL: VolumeEstimate = {
  ...UNKNOWN_VOLUME,
  latencyMs: 1,
  knowsLatency: true,
  bytesLimit: { perMs: 125_000, reachedMs: 0 },
  load: { bytesPerMs: 120_000, requestsPerMs: 0.6 },
  busyShare: 1,
  bound: "bytes",
};

function metricsOf(estimate: VolumeEstimate): Record<string, number> {
  const page = new Exposition();
  const disk = { fault: null, freeBytes: () => 0, volume: { estimate } };
  addDisks(page, [{ dir: "d", disk } as unknown as DirectoryPlace], 1_000);
  const series = [...seriesOf(Buffer.concat(page.pieces()).toString())];
  const own = series.filter(([key]) => key.startsWith("millrace_volume_"));
  return Object.fromEntries(
    own.map(([key, value]) => [key.replaceAll(/millrace_volume_|,?dir="d"|[{}"]/g, ""), value]),
  );
}

test("a volume that has completed nothing for seconds has no load", () => {
  const light = { ...FULL, bound: null, busyShare: 0.1 };
  expect(reportOf(light, 8_000)).toMatchObject({ bound: "latency", bytesPerSecond: 0, requestsPerSecond: 0 });
});

test("writes that queue are not bound by latency, even before the limit is known", () => {
  expect(reportOf({ ...FULL, bytesLimit: null, queuedWindows: 1 }, 0).bound).toBe("bytes");
});

test("the metrics name the bound, and have only the limit that was measured", () => {
  expect(metricsOf(FULL)).toEqual({
    "boundby=bytes": 1,
    "boundby=requests": 0,
    "boundby=latency": 0,
    latency_seconds: 0.001,
    load_bytes_per_second: 120e6,
    load_requests_per_second: 600,
    limit_bytes_per_second: 125e6,
  });
});

test("a volume that has only seen a few fsyncs has no bound, latency or limit", () => {
  const metrics = metricsOf({ ...UNKNOWN_VOLUME, latencyMs: 4 });
  expect(Object.keys(metrics).filter((name) => !/^(bound|load)/.test(name))).toEqual([]);
  expect(new Set(Object.values(metrics))).toEqual(new Set([0]));
});

test("a limit is neither shown nor blamed once it is old, or the load has passed it", () => {
  expect(reportOf(FULL, 301_000)).toMatchObject({ bound: "latency", bytesPerSecondMax: null });
  const beyond = { ...FULL, busyShare: 0.5, load: { ...FULL.load, bytesPerMs: 150_000 } };
  expect(reportOf(beyond, 1_000)).toMatchObject({ bound: null, bytesPerSecondMax: null });
});
