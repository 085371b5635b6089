/**
 * Measures the cost of the web UI. `view` needs Chromium.
 *
 *   bun bench/run.ts page view             load time and transfer size of the first view with 10,000 topics
 *   bun bench/run.ts page search           the speed of a search, and how long other clients wait meanwhile
 *   bun bench/run.ts page start [MAIN.js]  startup time and idle memory, compared with no web UI or another bundle
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { quantile } from "../../engine/tools/bench/statistics.ts";
import { Cluster } from "../../engine/cluster/client/cluster.ts";
import { createTopicsRequest, createTopicsResponse } from "../../engine/core/wire/api/19_create_topics.ts";
import { Program, mustRun } from "../../test/support/programs/process.ts";
import { CHROMIUM, CHROMIUM_FLAGS } from "../../test/support/ui/chromium.ts";
import { LIST, startSite } from "../../test/support/ui/site.ts";
import type { Site } from "../../test/support/ui/site.ts";
import { processMemory } from "../load/machine.ts";
import { bundledEntry } from "../load/targets.ts";
import { keepRawData } from "../raw_data.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-web-ui-"));
const command = [process.execPath, bundledEntry(root)];
const serve = () => startSite(join(root, "data"), ["--port", "0"], command);
const figures = new Map<string, number[]>();

function note(name: string, value: number): void {
  if (!figures.has(name)) figures.set(name, []);
  figures.get(name)!.push(value);
}

/** Resolves in the frame after the one that shows the element, with the time since the navigation began. */
const shown = (selector: string) => `globalThis.shown = new Promise((resolve) => new MutationObserver(() =>
  document.querySelector("${selector}") && requestAnimationFrame(() => setTimeout(() => resolve(performance.now())))
).observe(document, { childList: true, subtree: true }))`;
const STEPS = `performance.getEntries().filter((one) => one.responseEnd).map((one) =>
  [new URL(one.name).pathname, one.requestStart | 0, "to", one.responseEnd | 0].join(" ")).join(", ")`;
const WEIGHT = "performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)";

async function view(): Promise<void> {
  let { program, site } = await serve();
  const cluster = await Cluster.connect(site.broker, "bench");
  for (let thousand = 0; thousand < 10; thousand++) {
    const topics = Array.from({ length: 1_000 }, (_, at) => ({
      name: `topic-${thousand}-${at}`,
      numPartitions: 1,
      replicationFactor: 1,
      assignments: [],
      configs: [],
    }));
    await cluster.any({ request: createTopicsRequest, response: createTopicsResponse }, { topics });
  }
  cluster.close();
  // Chromium is started here so that it is scheduled like the broker. Playwright would detach it.
  const flags = [
    "--headless",
    "--no-sandbox",
    "--disable-background-networking",
    "--disable-component-update",
    ...CHROMIUM_FLAGS,
  ];
  const started = Program.start([
    CHROMIUM!,
    ...flags,
    "--remote-debugging-port=0",
    `--user-data-dir=${root}/browser`,
    "about:blank",
  ]);
  const browser = await chromium.connectOverCDP((await started.waitFor(/(ws:\S+)\n/, 60_000))[1]);
  for (let round = 0; round < 4; round++) {
    const [place, selector] = round % 2 === 0 ? ["overview", ".figures"] : ["topics", "tbody tr"];
    await program.stop();
    ({ program, site } = await serve());
    for (const visit of ["first visitor of the process", "later visitor"]) {
      await using page = await browser.newPage(); // with an empty cache
      await page.addInitScript(shown(selector));
      await Bun.sleep(2_000); // a new window is busy with itself
      await page.goto(`${site.url}#/${place}`);
      const tookMs = await page.evaluate<number>("shown");
      console.error(`${place}, ${visit}: ${Math.round(tookMs)} ms (${await page.evaluate<string>(STEPS)})`);
      note(`${place}, ${visit}, ms`, tookMs);
      note(`${place}, KB`, (await page.evaluate<number>(WEIGHT)) / 1000);
    }
  }
  await started.stop();
  await latencyDuring("sorting all by size", site, "topic-0-0", () => site.call("topics", { ...LIST, sort: "bytes" }));
}

/** Times `work` and another client's concurrent requests. */
async function latencyDuring(name: string, site: Site, topic: string, work: () => Promise<unknown>): Promise<void> {
  const cluster = await Cluster.connect(site.broker, "bench");
  await cluster.topic(topic, false);
  const began = performance.now();
  let isOver = false;
  const working = work().finally(() => (isOver = true));
  while (!isOver) {
    const asked = performance.now();
    await cluster.topic(topic, false);
    note(`${name}: another client waits, ms`, performance.now() - asked);
    await Bun.sleep(1);
  }
  await working;
  note(`${name}, ms`, performance.now() - began);
  cluster.close();
}

async function search(): Promise<void> {
  const { site } = await serve();
  await site.create("text", 4);
  const input = `${"Some words of a message. ".repeat(8)}\n`.repeat(1_000_000);
  await mustRun([...command, "produce", "--bootstrap-server", site.broker, "--topic", "text"], { input });
  await latencyDuring("no search", site, "text", () => Bun.sleep(2_000));
  for (const start of ["newest", "oldest"] as const) {
    await latencyDuring(`1,000,000 messages from the ${start}`, site, "text", () =>
      site.walk("text", { start, text: "absent" }),
    );
  }
}

async function start(other?: string): Promise<void> {
  const without =
    other === undefined ? [...command, "serve", "--page-port", "off"] : [process.execPath, other, "serve"];
  for (let round = 0; round < 60; round++) {
    for (const [name, words] of Object.entries({ with: [...command, "serve"], without })) {
      const began = performance.now();
      const child = Bun.spawn([...words, "--port", "0", "--dir", join(root, name)], { stderr: "ignore" });
      await child.stdout.getReader().read();
      if (round > 0) note(`ready ${name} the web UI, ms`, performance.now() - began);
      if (round % 20 === 19) {
        await Bun.sleep(3_000);
        note(`idle ${name} the web UI, MiB`, processMemory(child.pid).residentMib);
      }
      child.kill();
      await child.exited;
    }
  }
}

try {
  const part = { view, search, start }[process.argv[2] ?? ""];
  if (part === undefined) throw new Error("usage: bun bench/run.ts page view | search | start [MAIN.js]");
  await part(process.argv[3]);
  const row = (values: number[]) =>
    Object.fromEntries(
      Object.entries({ least: 0, median: 0.5, p99: 0.99, most: 1 }).map(([name, share]) => [
        name,
        Number(quantile(values, share).toFixed(1)),
      ]),
    );
  const rows = Array.from(figures, ([name, values]) => [name, quantile(values, 0.5).toFixed(0)]);
  const views = rows.filter(([name]) => !name!.includes("another client"));
  keepRawData({
    table: { header: ["With 10,000 topics", "Median"], rows: views },
    samples: Object.fromEntries(figures),
  });
  console.table(Object.fromEntries(Array.from(figures, ([name, values]) => [name, row(values)])));
} finally {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
}
