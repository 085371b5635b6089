/** The benchmarks with a fixed load, and what any benchmark leaves after Ctrl-C. */
import { describe, expect, test } from "bun:test";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { processTree } from "../../../engine/tools/bench/process_tree.ts";
import { interruptedBench } from "../../support/bench/interrupted.ts";
import { MAIN, cliWorld, millrace, printed } from "../../support/cli/harness.ts";
import { run } from "../../support/programs/process.ts";

const world = cliWorld();

/** It holds one file of the user's. */
function userDirectory(name: string, file: string = "mine"): string {
  const dir = join(world.root, name);
  mkdirSync(dir);
  writeFileSync(join(dir, file), "");
  return dir;
}

const topics = (): Promise<string> => printed(["topics", "--list", ...world.at]);

test("bench disk measures, and leaves nothing", async () => {
  const dir = userDirectory("disk");
  const { disk } = JSON.parse(await printed(["bench", "disk", "--dir", dir, "--duration", "20ms", "--json"]));
  for (const name of ["fsyncP50Ms", "fsyncsPerSecond", "megabytesPerSecond"]) expect(disk[name]).toBeGreaterThan(0);
  expect(readdirSync(dir)).toEqual(["mine"]);
});

test("bench library times both APIs, names the disk, and leaves nothing", async () => {
  const dir = userDirectory("library");
  const { code, error, out } = await millrace(["bench", "library", "--dir", dir, "--duration", "20ms"]);
  expect([code, error.match(/\] timing (openDatabase|connect): /g)?.length]).toEqual([0, 8]);
  expect(out.match(/^(openDatabase|connect): .* [\d,.]+ +[\d.]+ \w+ +[\d.]+ \w+$/gm)).toHaveLength(8);
  expect(out).toContain("\nDisk: ");
  expect(readdirSync(dir)).toEqual(["mine"]);
});

test("bench library on a given broker removes its topic", async () => {
  const { disk, rows } = JSON.parse(await printed(["bench", "library", ...world.at, "--duration", "20ms", "--json"]));
  expect([disk, rows.length]).toEqual([null, 4]);
  expect(await topics()).not.toContain("millrace-bench");
});

test("bench compare ends as soon as a broker that it has started exits, and names it", async () => {
  const dir = userDirectory("killed");
  const flags = "--first-warm-up 10m --no-floor --rate 10 --batch-size 1".split(" ");
  let isKilled = false;
  const killBroker = (error: string, pid: number): boolean => {
    if (error.includes("warming up") && !isKilled) isKilled = process.kill(processTree(pid).at(-1)!, "SIGKILL");
    return false;
  };
  const { code, error } = await interruptedBench(
    ["compare", "millrace", world.at[1]!, "--dir", dir, ...flags],
    killBroker,
  );
  expect([code, error]).toEqual([1, expect.stringContaining("millrace has exited with code")]);
  expect(readdirSync(dir)).toEqual(["mine"]);
});

describe("after Ctrl-C", () => {
  test("bench disk has removed its directory", async () => {
    const dir = userDirectory("interrupted-disk");
    const ended = await interruptedBench(["disk", "--dir", dir, "-d", "10m"], () => readdirSync(dir).length > 1);
    expect([ended.code, ended.error, readdirSync(dir)]).toEqual([1, "millrace: interrupted\n", ["mine"]]);
  });

  test("bench library has removed its topic", async () => {
    const hasTopic = async (): Promise<boolean> => (await topics()).includes("millrace-bench");
    const ended = await interruptedBench(["library", ...world.at, "-d", "10m", "--json"], hasTopic);
    expect([ended.code, ended.error, await hasTopic()]).toEqual([1, "millrace: interrupted\n", false]);
  });

  test("bench compare has stated its time, and prints what it has", async () => {
    const html = join(world.root, "interrupted.html");
    const flags = "--first-warm-up 10m --no-floor --rate 10 --batch-size 1".split(" ");
    const args = ["compare", world.at[1]!, world.at[1]!, ...flags, "--html", html];
    const { code, error, out } = await interruptedBench(args, (error) => error.includes("warming up"));
    expect(error).toMatch(/^This takes about \d+ minutes, and at most \d+/);
    expect(out).toMatch(/there is no ratio.*that were wanted: interrupted/s);
    expect(readFileSync(html, "utf8")).toContain("there is no ratio");
    expect(code).toBe(1);
    expect(await topics()).not.toContain("millrace-bench");
  });
});

test.each([
  ["headline --pairs 3", "--pairs is not for bench headline, which takes --minutes"],
  ["headline --minutes 0", "give a whole number of at least 1"],
  ["disk /var", 'unexpected "/var"'],
  ["disk --duration 0", "give a time above 0"],
  ["disk --dir /no/such/directory", "name a writable directory"],
  ["library -b ./data", "for a directory, use --dir"],
  ["library -b 127.0.0.1:1 --dir .", "either --dir or --bootstrap-server"],
])("bench %s is refused", async (args, reason) => {
  expect(await millrace(["bench", ...args.split(" ")])).toMatchObject({
    code: 1,
    error: expect.stringContaining(reason),
  });
});

test("a data directory is refused", async () => {
  const { error } = await millrace(["bench", "disk", "--dir", userDirectory("broker", "meta.properties")]);
  expect(error).toContain("is a data directory");
});

test("bench headline says at once that Java and Maven are missing", async () => {
  const { code, stderr } = await run([process.execPath, MAIN, "bench", "headline"], { env: { PATH: world.root } });
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^millrace: there is no java .*, and Maven\n$/)]);
});
