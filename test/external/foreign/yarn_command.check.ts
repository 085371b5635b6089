/** Runs the command in a project of Yarn's Plug'n'Play, which has no node_modules. */
import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { writeManifest } from "../../support/programs/manifest.ts";
import { Program, freePort, mustFetch, mustRun } from "../../support/programs/process.ts";
import { ROOT, pack } from "../../support/runtimes/runtimes.ts";
import { VERSION_LINE } from "../../support/programs/version.ts";

const TIMEOUT_MS = 900_000;
const YARN = "@yarnpkg/cli-dist@4.19.0";

const base = mkdtempSync(join(tmpdir(), "millrace-yarn-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(base, { recursive: true, force: true });
}, TIMEOUT_MS);

test(
  "yarn millrace prints its version, and finds the packages of its codecs",
  async () => {
    const tools = join(base, "tools");
    const cwd = join(base, "project");
    for (const folder of [tools, cwd]) {
      mkdirSync(folder);
      writeManifest(folder);
    }
    writeFileSync(join(cwd, "yarn.lock"), "");
    await mustFetch(["npm", "install", "--prefer-offline", "--no-audit", "--no-fund", YARN], { cwd: tools });
    const yarn = ["node", join(tools, "node_modules/@yarnpkg/cli-dist/bin/yarn.js")];
    const env = {
      YARN_ENABLE_TELEMETRY: "0",
      YARN_ENABLE_IMMUTABLE_INSTALLS: "false",
      YARN_GLOBAL_FOLDER: join(base, "cache"),
      YARN_NPM_REGISTRY_SERVER: (await mustRun(["npm", "config", "get", "registry"])).stdout.trim(),
    };
    await mustFetch([...yarn, "add", `millrace@file:${await pack(base)}`], { cwd, env, timeoutMs: TIMEOUT_MS });
    const millrace = (args: string[], input = "") => mustRun([...yarn, "millrace", ...args], { cwd, env, input });
    expect((await millrace(["--version"])).stdout).toBe(VERSION_LINE);

    const port = String(freePort());
    const serve = ["serve", "--dir", join(base, "data"), "--port", port, "--page-port", "off"];
    const broker = Program.start([process.execPath, join(ROOT, "engine/cli/main.ts"), ...serve]);
    await broker.waitFor(/millrace ready/, TIMEOUT_MS);
    const topic = ["--bootstrap-server", `127.0.0.1:${port}`, "--topic", "t"];
    for (const codec of ["snappy", "lz4"]) await millrace(["produce", ...topic, "--compression", codec], `${codec}\n`);
    expect((await millrace(["consume", ...topic, "--from-beginning", "--exit-at-end"])).stdout).toBe("snappy\nlz4\n");
  },
  TIMEOUT_MS,
);
