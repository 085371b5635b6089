/** `millrace bench` as a process. */
import { describe, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { MAIN, cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld();

async function refused(...args: string[]): Promise<string> {
  const { code, error, out } = await millrace(["bench", ...args]);
  expect([code, out]).toEqual([1, ""]);
  expect(withoutProgress(error).trimEnd().split("\n").length).toBe(1);
  return error;
}

function withoutProgress(text: string): string {
  return text.replaceAll(/^(This takes |\[\d+:\d\d of ).*\n/gm, "");
}

describe("bench", () => {
  test("prints a report, and writes a page", async () => {
    const html = join(world.root, "report.html");
    const out = await printed(["bench", "produce", ...world.at, "--records", "5000", "--html", html]);
    for (const part of ["throughput", "p95", "of 20", "broker CPU", "generator", "all acknowledged", "seed 1"]) {
      expect(out).toContain(part);
    }
    expect(out).toContain(`millrace bench produce ${world.at.join(" ")} --records 5000`);
    expect(readFileSync(html, "utf8")).toStartWith("<!doctype html>");
  });

  test.skipIf(!existsSync("/dev/full"))("prints the report even when the page finds no room", async () => {
    const args = ["--records", "100", "--html", "/dev/full"];
    const { code, error, out } = await millrace(["bench", "produce", ...world.at, ...args]);
    expect(out).toContain("all acknowledged");
    expect(error).toStartWith("millrace: --html /dev/full: no space left on device");
    expect(code).toBe(1);
  });

  test("prints JSON", async () => {
    const args = ["--records", "100", "--batch-size", "1", "--json"];
    const { facts, figures, result } = JSON.parse(await printed(["bench", "durable", ...world.at, ...args]));
    expect(facts.machine.processors).toBeGreaterThan(0);
    expect(facts.conditions.congestionControl).toMatch(/^\w+$/);
    expect(facts.conditions.pageCacheBytes).toBeGreaterThan(0);
    expect(figures.recordsPerSecond).toBeGreaterThan(0);
    expect(result.check).toMatchObject({ sentRequests: 100, storedRecords: 100, problem: null });
    expect(result.target.pid).toBe(process.pid);
  });

  test("compares a broker that it starts with one that is there", async () => {
    // So long that even a starved broker uses up a tick of processor time, and is seen to.
    const args = "--load produce --pairs 1 --duration 500ms --warm-up 10ms --first-warm-up 10ms --steal-max 100 " +
      "--foreign-max 100 --slower-max 9999 --no-touch --json";
    const there = world.at[1]!;
    const { comparison, leads } =
      JSON.parse(await printed(["bench", "compare", "millrace", there, ...args.split(" ")]));
    expect(leads.recordsPerSecond).toBe("too few pairs");
    expect(comparison.pairs).toBe(1);
    expect(comparison.disk.fsyncsPerSecond).toBeGreaterThan(0);
    expect(comparison.sides[0].commandLine).toContain("serve --port");
    expect(comparison.sides[0].startMs).toBeGreaterThan(0);
    expect(comparison.ratios.recordsPerSecond.median).toBeGreaterThan(0);
    expect(comparison.slices[0].result.usage.brokerCpuSeconds).toBeGreaterThan(0);
    // The floor needs a C compiler.
    expect(comparison.floor === null).toBe(Bun.which("cc") === null);
    if (comparison.floor !== null) expect(comparison.floorRatios[0].recordsPerSecond.median).toBeGreaterThan(0);
    const [one, other] = comparison.slices.map((slice: { result: { target: { pid: number } } }) => slice.result.target.pid);
    expect(one).not.toBe(other);
  });

  test("compares clusters with a round trip, and states the conditions", async () => {
    const html = join(world.root, "clusters.html");
    // A slice counts only if a response arrives within it, so the requests are small enough for a starved cluster.
    const args = "compare millrace millrace --nodes 3 --rtt-ms 2 --partitions 3 --connections 3 --pairs 1 " +
      "--duration 2s --warm-up 10ms --first-warm-up 10ms --steal-max 100 --foreign-max 100 --slower-max 9999 " +
      "--batch-size 1k --in-flight 1 --no-touch --json";
    const { comparison } = JSON.parse(await printed(["bench", ...args.split(" "), "--html", html]));
    expect(comparison).toMatchObject({
      cluster: { nodes: 3, minInSyncReplicas: 2, rttMs: 2 },
      plan: { acks: -1, replicationFactor: 3 },
      floor: null,
      pairs: 1,
    });
    expect(comparison.slices.at(-1).result).toMatchObject({ target: { nodes: 3 }, check: { problem: null } });
    expect(readFileSync(html, "utf8")).toMatch(/replication factor 3.*round trip of 2 ms/s);
  });

  test.each([
    ["--nodes 1", 2],
    ["--nodes 3 --rtt-ms 2", 6],
  ])("compares nodes of two brokers, and counts all their processes: %s", async (shape, brokers) => {
    const html = join(world.root, `brokers-${brokers}.html`);
    const args = `compare millrace millrace ${shape} --brokers 2 --partitions 6 --connections 6 --pairs 1 ` +
      "--duration 2s --warm-up 10ms --first-warm-up 10ms --steal-max 100 --foreign-max 100 --slower-max 9999 " +
      "--batch-size 1k --in-flight 1 --no-touch --no-floor --json";
    const { comparison } = JSON.parse(await printed(["bench", ...args.split(" "), "--html", html]));
    expect(comparison).toMatchObject({ brokers: 2, pairs: 1 });
    const { result } = comparison.slices.at(-1);
    expect(result).toMatchObject({ target: { nodes: brokers }, check: { problem: null } });
    expect(readFileSync(html, "utf8")).toContain("runs 2 brokers");
    if (process.platform !== "linux") return;
    // No broker is smaller than this, and the supervisors alone would stay below the sum.
    expect(result.usage.brokerResidentBytes).toBeGreaterThan(brokers * 50 * 2 ** 20);
    expect(result.usage.brokerCpuSeconds).toBeGreaterThan(0.05);
  });
});

describe("Ctrl-C ends a comparison in one line and leaves nothing", () => {
  test.each([0, 1])("when broker %p is starting", async (started) => {
    const comparing = compareInGroup(`interrupted-${started}`);
    while (comparing.left().filter((name) => !name.includes("-disk-")).length <= started) await Bun.sleep(5);
    await comparing.interrupt();
  });

  test.skipIf(process.platform !== "linux")("when the broker was begun just now, and dies of it", async () => {
    const comparing = compareInGroup("interrupted-at-once");
    const children = `/proc/${comparing.pid}/task/${comparing.pid}/children`;
    while (readFileSync(children, "utf8") === "") await Bun.sleep(1);
    await comparing.interrupt();
  });
});

/** Two brokers compared, in a process group of its own, as a terminal's: its brokers get the signal, too. */
function compareInGroup(name: string) {
  const folder = join(world.root, name);
  mkdirSync(folder);
  const args = [MAIN, "bench", "compare", "millrace", "millrace", "--first-warm-up", "60m"];
  const child = spawn(process.execPath, args, { detached: true, env: { ...process.env, TMPDIR: folder } });
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (printed += chunk));
  const ended = new Promise((resolve) => child.on("close", (code, signal) => resolve(code ?? signal)));
  // Without a compiler Bun keeps things of its own there, for its TinyCC.
  const left = () => readdirSync(folder).filter((name) => name.startsWith("millrace-"));
  const interrupt = async () => {
    process.kill(-child.pid!, "SIGINT");
    process.kill(child.pid!, "SIGINT"); // npm passes on what it got
    expect([await ended, withoutProgress(printed), left()]).toEqual([1, "millrace: interrupted\n", []]);
  };
  return { pid: child.pid!, left, interrupt };
}

describe("bench refuses in one line:", () => {
  test("a load that is none", async () => {
    expect(await refused()).toContain("name what to measure: produce, fetch, latency, mixed, durable, compare");
    expect(await refused("explode")).toContain("explode: name what to measure");
    expect(await refused("produce", "fetch")).toContain('unexpected "fetch"');
  });

  test("flags of the other kind", async () => {
    expect(await refused("produce", "--pairs", "3")).toContain("--pairs is for `millrace bench compare`");
    expect(await refused("compare", "millrace", "kafka", "--records", "3")).toContain("--records is not for compare");
  });

  test.each([
    ["kfake --nodes 3", "kfake does not replicate"],
    ["127.0.0.1:1 --nodes 3", "127.0.0.1:1 is not started by this command"],
    ["millrace --brokers 0", "auto, or a number from 1 to 64"],
    ["millrace --brokers 2", "give --partitions 2 or more"],
    ["millrace --minutes 1 --first-warm-up 30s", "leaves no time for a pair"],
    ["millrace --nodes 2", "give 1 or 3"],
    ["millrace --rtt-ms 20", "--rtt-ms needs --nodes 3"],
    ["millrace --nodes 3 --rtt-ms 201", "give at most 200"],
    ["millrace --nodes 3 --acks 1", "give --acks all"],
  ])("a comparison with %s", async (args, reason) => {
    expect(await refused("compare", "millrace", ...args.split(" "))).toContain(reason);
  });

  test("a comparison of what is not there", async () => {
    expect(await refused("compare", "millrace")).toContain("name two brokers");
    expect(await refused("compare", "kafka", "kfake", "--brokers", "2")).toContain("only to the side millrace");
    for (const name of ["other", "floor"]) {
      expect(await refused("compare", "millrace", name)).toContain(
        `${name}: give the address of a broker, HOST:PORT, or millrace, kafka, kfake, kfake-memory to start one; ` +
          "the floor takes part by itself",
      );
    }
    const missing = await refused("compare", "kafka", "127.0.0.1:1", "--kafka-libs", world.root);
    expect(missing).toMatch(/no kafka_2\.13 jar in .*--kafka-libs|there is no java/);
    const volatile = await refused("compare", "kfake-memory", "millrace", "--load", "durable");
    expect(volatile).toContain("only in memory");
    expect(await refused("compare", "127.0.0.1:1", "millrace")).toContain("no broker responds at 127.0.0.1:1");
  });

  test("a broker that is not there", async () => {
    const page = join(world.root, "unused.html");
    const error = await refused("fetch", "-b", "127.0.0.1:1", "--html", page);
    expect(error).toContain("no broker responds at 127.0.0.1:1");
    expect(existsSync(page)).toBe(false);
  });

  test("a page that cannot be written, before anything is measured", async () => {
    const page = join(world.root, "missing", "page.html");
    // No broker is there, and nobody has looked.
    expect(await refused("produce", "-b", "127.0.0.1:1", "--html", page)).toContain(`--html ${page}: no such file`);
    expect(await refused("compare", "127.0.0.1:1", "127.0.0.1:1", "--html", page)).toContain(`--html ${page}: no such file`);
  });
});
