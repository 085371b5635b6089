/** Runs the arm64 build under qemu-user. Emulation checks the code and its system calls, not memory ordering. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dependencies } from "../../../package.json";
import { Program, mustFetch, mustRun } from "../../support/programs/process.ts";
import { ROOT } from "../../support/runtimes/runtimes.ts";

const TIMEOUT_MS = 900_000;
const MAIN = join(ROOT, "engine/cli/main.ts");
setDefaultTimeout(TIMEOUT_MS);

const base = mkdtempSync(join(tmpdir(), "millrace-arm64-"));
const bun = join(base, "bun");
const preload = join(base, "preload.js");

beforeAll(async () => {
  const pack = ["npm", "pack", "--silent", "--prefer-offline", `@oven/bun-linux-aarch64@${dependencies.bun}`];
  await mustRun(["tar", "xf", (await mustFetch(pack, { cwd: base })).stdout.trim()], { cwd: base });
  await mustRun(["node", join(ROOT, "native/prebuild.mjs"), "--all"]);
  const script = `#!/bin/sh\nexec qemu-aarch64 -L /usr/aarch64-linux-gnu '${base}/package/bin/bun' "$@"\n`;
  writeFileSync(bun, script, { mode: 0o755 });
  // The kernel cannot start an arm64 program by itself, so child processes need the wrapper too.
  writeFileSync(preload, `process.execPath = ${JSON.stringify(bun)};`);
});

afterAll(async () => {
  await Program.killAll();
  rmSync(base, { recursive: true, force: true });
});

test("the native library keeps its contract", async () => {
  const command = [bun, "test", "--preload", preload, "--timeout", String(TIMEOUT_MS), "-t", "native build cc"];
  const { stderr } = await mustRun([...command, "./test/integration/native/contract.test.ts"], {
    cwd: ROOT,
    timeoutMs: TIMEOUT_MS,
  });
  expect(Number(/^ *(\d+) pass$/m.exec(stderr)?.[1])).toBeGreaterThan(80);
});

test("a broker stores and serves records with it", async () => {
  const broker = Program.start([bun, MAIN, "serve", "--dir", join(base, "data"), "--port", "0", "--page-port", "off"]);
  const [, address] = await broker.waitFor(/ready on (\S+:\d+)/, TIMEOUT_MS);
  expect(broker.output).toContain("native=cc");
  const client = (...args: string[]) => [process.execPath, MAIN, ...args, "-b", address, "-t", "t"];
  const input = Array.from({ length: 20_000 }, (_, number) => `record ${number}\n`).join("");
  await mustRun(client("produce"), { input });
  expect((await mustRun(client("consume", "--from-beginning", "--exit-at-end"))).stdout).toBe(input);
});
