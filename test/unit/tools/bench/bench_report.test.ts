import { describe, expect, test } from "bun:test";
import type { Comparison } from "../../../../engine/tools/bench/compare.ts";
import { barPlot, linePlot, plotFile } from "../../../../engine/tools/bench/plot.ts";
import { comparedRows, compareText, leadsOf } from "../../../../engine/tools/bench/report_compare.ts";
import { compareHtml } from "../../../../engine/tools/bench/report_compare_html.ts";
import { loadHtml } from "../../../../engine/tools/bench/report_html.ts";
import { loadText } from "../../../../engine/tools/bench/report_text.ts";
import { FACTS, loadResult } from "./load_results.ts";

const comparison: Comparison = {
  plan: loadResult().plan,
  sides: [
    { name: "millrace", address: "127.0.0.1:1", commandLine: "millrace serve", startMs: 100 },
    { name: "kafka", address: "127.0.0.1:2", commandLine: "java </script>", startMs: 3000 },
  ],
  rule: { stealShareMax: 0.01, foreignShareMax: 0.12, slowerShareMax: 0.25 },
  floor: { name: "floor (receive)", address: "127.0.0.1:3", commandLine: "floor", startMs: 1 },
  pairsWanted: 10,
  pairs: 1,
  isNoisy: false,
  failure: null,
  slices: [
    { side: 0, round: 0, result: loadResult({ usage: { brokerCpuSeconds: 0.5 } }), calibrationMs: 2, thrownOut: null },
    { side: 1, round: 0, result: loadResult({ usage: { brokerCpuSeconds: 1 } }), calibrationMs: 2, thrownOut: null },
    { side: 0, round: 1, result: loadResult({ records: 1 }), calibrationMs: 2, thrownOut: "steal 7 %" },
  ],
  floorRatios: [{ recordsPerSecond: { median: 0.75, low: 0.75, high: 0.75, count: 1 } }, {}],
  ratios: {
    recordsPerSecond: { median: 1.5, low: 1.25, high: 1.75, count: 6 },
    brokerCpuSecondsPerGib: { median: 0.5, low: 0.5, high: 0.5, count: 1 },
  },
};

/** Every element is closed in its order, attributes are quoted. */
function expectWellFormed(html: string): void {
  const open: string[] = [];
  const withoutText = html.replace(/<!doctype html>/, "").replace(/<style>[^]*?<\/style>/g, "");
  for (const [, slash, name, attributes, selfClosed] of withoutText.matchAll(/<(\/?)([a-z0-9]+)([^<>]*?)(\/?)>/g)) {
    if (slash === "/") expect(open.pop()).toBe(name);
    else if (selfClosed !== "/" && name !== "meta") open.push(name!);
    expect(attributes!.replace(/\s+[\w:-]+="[^"]*"/g, "").trim(), attributes).toBe("");
  }
  expect(open).toEqual([]);
}

function expectSelfContained(html: string): void {
  expect(html).toStartWith("<!doctype html>");
  expect(html).not.toMatch(/https?:|src=|href=|@import|url\(/);
  expect(html).not.toMatch(/<script(?! type="application\/json")/);
  expect(html).not.toMatch(/NaN|Infinity|undefined/);
  expect(html).toContain("default-src 'none'");
}

describe("a page", () => {
  for (const [name, html] of [
    ["of a load", loadHtml(loadResult({ usage: { brokerCpuSeconds: 0.5 } }), FACTS)],
    ["of a load of which little is known", loadHtml({ ...loadResult(), latency: null, samples: [] }, FACTS)],
    ["of a comparison", compareHtml(comparison, FACTS)],
    ["of a comparison of which nothing counts", compareHtml({ ...comparison, slices: [], ratios: {} }, FACTS)],
  ] as const) {
    test(`${name} is whole, and needs nothing else`, () => {
      expectWellFormed(html);
      expectSelfContained(html);
      const data = /<script type="application\/json" id="data">([^<]*)<\/script>/.exec(html)![1]!;
      expect(JSON.parse(data)).toMatchObject({ facts: FACTS });
      expect(html).toContain("A &#60;processor&#62;");
    });
  }

  test("of a load shows throughput, latency and CPU", () => {
    const html = loadHtml(loadResult({ usage: { brokerCpuSeconds: 0.5 } }), FACTS);
    for (const title of ["Throughput over time", "Latency by percentile", "CPU time per GiB"]) {
      expect(html).toContain(`aria-label="${title}`);
    }
    expect(loadHtml(loadResult({ problem: "7 are missing" }), FACTS)).toContain('class="problem">7 are missing');
  });

  test("of a comparison shows both sides' CPU side by side", () => {
    const bars = /CPU time per GiB[^]*?<\/svg>/.exec(compareHtml(comparison, FACTS))![0];
    expect(bars).toContain("millrace");
    expect(bars).toContain("kafka");
    expect(bars.match(/<rect/g)).toHaveLength(2);
  });
});

describe("a page of a comparison", () => {
  test("begins with the ratios, and says which of them are sure, and good", () => {
    const html = compareHtml(comparison, FACTS);
    expect(html).toContain('<div class="tile good"><b>1.5 x</b><span>kafka&#39;s records/s (1.25 - 1.75)</span></div>');
    const unsure = { recordsPerSecond: { median: 1.5, low: 0.9, high: 1.75, count: 2 } };
    expect(compareHtml({ ...comparison, ratios: unsure }, FACTS)).toContain('<div class="tile"><b>1.5 x</b>');
  });
});

describe("a plot", () => {
  test("as a file brings its colours, for light and dark pages", () => {
    const file = plotFile(barPlot("t", "s", [{ name: "a", value: 1 }]));
    expect(file).toStartWith('<svg xmlns="http://www.w3.org/2000/svg" class="plot"');
    expect(file).toContain("><style>:root{");
    expect(file).toContain("@media (prefers-color-scheme:dark)");
  });


  test("on a log scale puts equal ratios equally far apart", () => {
    const series = [{ name: "x", points: [[0, 0.1], [1, 1], [2, 10]] as const }];
    const svg = linePlot(series, { title: "t", xTitle: "", yTitle: "", yScale: "log" });
    const points = /points="([^"]+)"/.exec(svg)![1]!.split(" ").map((point) => point.split(",").map(Number));
    expect(points[1]![1]! - points[0]![1]!).toBeCloseTo(points[2]![1]! - points[1]![1]!, 1);
    expect(points[0]![1]!).toBeGreaterThan(points[2]![1]!);
  });

  test("of nothing is nothing", () => {
    expect(linePlot([], { title: "t", xTitle: "", yTitle: "", yScale: "linear" })).toBe("");
    expect(barPlot("t", "s", [{ name: "a", value: Number.NaN }])).toBe("");
  });
});

describe("text", () => {
  test("says what was done and what it found", () => {
    const text = loadText(loadResult({ usage: { brokerCpuSeconds: 0.5 } }), FACTS);
    for (const part of [
      "records of 1 KiB", "closed loop, 5 in flight", "1,000 records/s", "p50 5.01 ms", "p99.9 9.99 ms", "max 10 ms  of 1,000", "seed 1",
      "millrace 1.2.3", "all acknowledged", "128 MiB resident", "1 node, Produce v13",
    ]) expect(text).toContain(part);
    expect(text).not.toContain("note:");
  });

  test("warns of a generator at its end, and of stolen time", () => {
    const text = loadText(loadResult({ usage: { generatorCpuSeconds: 0.95, stealSeconds: 0.1 } }), FACTS);
    expect(text).toContain("note: the generator saturated its core");
    expect(text).toContain("note: the host took 5 %");
  });

  test("of a comparison states ratio, interval, and the rule by which slices were thrown out", () => {
    const text = compareText(comparison, FACTS);
    expect(text).toMatch(/records\/s \(more is better\) +1,000 +1,000 +1\.5 +1\.25 - 1\.75 +- +0\.75 +-/);
    expect(text).toContain("1 pair counts of the 10 that were wanted");
    expect(text).toContain("more than 1 % of all CPU time");
    expect(text).toContain("3 slices were taken, 1 thrown out");
    expect(text).toContain("first response 100 ms after its start");
  });

  test("of a comparison says in words who is better, and where nobody is", () => {
    const pairs = { count: 10 };
    const ratios = {
      recordsPerSecond: { median: 1.5, low: 1.25, high: 1.75, ...pairs },
      brokerCpuSecondsPerGib: { median: 1.2, low: 1.1, high: 1.3, ...pairs },
      p50Ms: { median: 0.9, low: 0.8, high: 1, ...pairs },
      p99Ms: { median: 0.2, low: 0.2, high: 0.2, count: 5 },
    };
    const text = compareText({ ...comparison, ratios }, FACTS);
    expect(text).toContain("\nA (millrace) is better in: records/s.\n");
    expect(text).toContain("\nB (kafka) is better in: broker CPU in s/GiB.\n");
    expect(text).toContain("\nWithin the noise, so neither is better in: p50 in ms.\n");
    expect(text).toContain("\nToo few pairs to say who is better in: p99 in ms.\n");
    expect(leadsOf({ ...comparison, ratios })).toEqual({
      recordsPerSecond: "A", brokerCpuSecondsPerGib: "B", p50Ms: "within the noise", p99Ms: "too few pairs",
    });
    expect(compareHtml({ ...comparison, ratios }, FACTS)).toContain("Within the noise");
  });

  test("names what of the machine changes figures, and warns of a congestion control that does", () => {
    const conditions = { ...FACTS.conditions, pageCacheBytes: 2 ** 31, isVirtual: true };
    const told = loadText(loadResult(), { ...FACTS, conditions });
    expect(told).toContain("Bun 1; family 1, model 2, a virtual machine, TCP congestion control cubic, page cache 2 GiB\n");
    expect(told).not.toContain("note:");
    const bbr = { ...FACTS, conditions: { ...conditions, congestionControl: "bbr" } };
    expect(loadText(loadResult(), bbr)).toContain("note: TCP's congestion control here is bbr");
    expect(compareText(comparison, bbr)).toContain("note: TCP's congestion control here is bbr");
  });

  test("of a comparison gives no interval to fewer than six pairs, and says what ended it", () => {
    const recordsPerSecond = { median: 1.5, low: 1.5, high: 1.5, count: 5 };
    const text = compareText({ ...comparison, failure: "interrupted", ratios: { recordsPerSecond } }, FACTS);
    expect(text).toMatch(/records\/s \(more is better\) +1,000 +1,000 +1\.5 +too few pairs/);
    expect(text).toContain("1 pair counts of the 10 that were wanted: interrupted");
  });

  test("of a comparison has figures of the pairs alone", () => {
    const alone = { side: 0, round: 2, result: loadResult({ records: 9_000 }), calibrationMs: 2, thrownOut: null } as const;
    expect(comparedRows({ ...comparison, slices: [...comparison.slices, alone] })[0]![1]).toBe("1,000");
  });

  test("says when a rate was not reached, and when the machine was not idle", () => {
    const result = loadResult({ usage: { brokerCpuSeconds: 0.5, busySeconds: 1 } });
    const text = loadText({ ...result, plan: { ...result.plan, rate: 5000 }, neverSent: 7 }, FACTS);
    expect(text).toContain("note: the rate was not reached: 1,000 of 5,000 records/s; 7 requests were given up");
    expect(text).toContain("note: other programs used 20 %");
  });
});
