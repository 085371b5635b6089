/** Tests each way in which Bun runs the library-only package, which has bundles in place of the sources. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BUN_BUNDLE } from "../../../../engine/embed/bun_bundle.ts";
import { Program, freePort, mustRun } from "../../../support/programs/process.ts";
import { BUN, OLDEST_BUN, ROOT, installLibrary, installRuntimes } from "../../../support/runtimes/runtimes.ts";

setDefaultTimeout(900_000);

const WAIT_MS_MAX = 120_000;

const PREBUILT = "node_modules/millrace/prebuilt";
const BYTECODE = `${PREBUILT}/${BUN_BUNDLE}.jsc`;
/** With this, Bun prints whether it has used the bytecode of each file that it loads. */
const TELLING = { BUN_JSC_verboseDiskCache: "1" };
const BYTECODE_USED = "Cache hit";

/** Uses the first part, each codec, and the later part, and prints what it has found. */
const APPLICATION = `
  import { UsageError, openDatabase } from "millrace";
  import { testBroker } from "millrace/testing";
  async function main() {
    await using db = await openDatabase(process.argv[2]);
    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      const topic = await db.topic(codec, { config: { "compression.type": codec } });
      await topic.append({ key: "k", value: codec.repeat(1000) });
      console.log((await topic.get("k")).value === codec.repeat(1000));
    }
    await using broker = await testBroker({ topics: { t: ["served"] } });
    const [{ value }] = await broker.records("t");
    console.log(value, await broker.records("missing").catch((error) => error instanceof UsageError));
  }
  main();`;
const APPLICATION_OUTPUT = `${"true\n".repeat(4)}served true\n`;

/** Offloads a segment to a folder. A warning tells if the transfer thread cannot start. */
const TIERED = `
  import { readdirSync } from "node:fs";
  import { openLog } from "millrace";
  const dir = process.argv[2];
  await using log = await openLog({
    dir: dir + "/local",
    topic: "t",
    logger: { debug() {}, info() {}, warn: console.log, error: console.log },
    config: { "remote.storage.enable": true, "segment.bytes": 1 << 20, "local.retention.bytes": 1 },
    properties: {
      "remote.log.storage.system.enable": true,
      "rsm.config.storage.root": dir + "/remote",
      "remote.log.manager.task.interval.ms": 200,
    },
  });
  for (let count = 0; count < 3; count++) await log.append({ value: "x".repeat(600_000) });
  while (readdirSync(dir + "/local/t-0").filter((name) => name.endsWith(".log")).length > 1) await Bun.sleep(50);
  console.log((await Array.fromAsync(log.read())).length);`;

const base = mkdtempSync(join(tmpdir(), "millrace-bun-bundles-"));
const installed = join(base, "installed");
const newDir = (): string => mkdtempSync(join(base, "dir-"));

beforeAll(async () => {
  await installRuntimes();
  await installLibrary(installed);
  writeFileSync(join(installed, "app.mjs"), APPLICATION);
  writeFileSync(join(installed, "tiered.mjs"), TIERED);
});
afterAll(async () => {
  await Program.killAll();
  rmSync(base, { recursive: true, force: true });
});

function copyOfProject(): string {
  const folder = newDir();
  cpSync(installed, folder, { recursive: true });
  return folder;
}

/** A package that was packed on another kind of machine has no bundle under this machine's name. */
function packedElsewhere(): string {
  const cwd = copyOfProject();
  rmSync(join(cwd, PREBUILT, BUN_BUNDLE));
  return cwd;
}

/** Resolves to whether Bun has used bytecode. */
async function runApplication(command: readonly string[], cwd: string): Promise<boolean> {
  const { stdout, stderr } = await mustRun([...command, "app.mjs", newDir()], { cwd, env: TELLING });
  expect(stdout).toBe(APPLICATION_OUTPUT);
  return stderr.includes(BYTECODE_USED);
}

test("the package's version of Bun runs the bytecode", async () => {
  expect(await runApplication(BUN.command, installed)).toBe(true);
});

test("a database is written, opened again and read without the later part", async () => {
  const cwd = copyOfProject();
  rmSync(join(cwd, PREBUILT, "bun-later.cjs"));
  const text = `import { openDatabase } from "millrace";
    await using db = await openDatabase("data");
    const topic = await db.topic("t");
    console.log((await topic.get("k"))?.value);
    await topic.append({ key: "k", value: "kept" });`;
  writeFileSync(join(cwd, "get.mjs"), text);
  for (const output of ["undefined\n", "kept\n"]) {
    expect((await mustRun([...BUN.command, "get.mjs"], { cwd })).stdout).toBe(output);
  }
});

describe("the package works without its bytecode", () => {
  test(`on ${OLDEST_BUN.name}`, async () => {
    expect(await runApplication(OLDEST_BUN.command, installed)).toBe(false);
  });

  test.each<[string, (bytes: Buffer) => Uint8Array]>([
    ["empty", () => new Uint8Array()],
    ["truncated", (bytes) => bytes.subarray(0, bytes.length >> 1)],
    ["overwritten from the start", (bytes) => bytes.fill(0xa5)],
    ["that of another file", () => readFileSync(join(ROOT, "prebuilt/bun-later.cjs.jsc"))],
  ])("if that is %s", async (_, damage) => {
    const cwd = copyOfProject();
    writeFileSync(join(cwd, BYTECODE), damage(readFileSync(join(cwd, BYTECODE))));
    expect(await runApplication(BUN.command, cwd)).toBe(false);
  });
});

describe.each([
  ["packed on this kind of machine", copyOfProject],
  ["packed on another kind", packedElsewhere],
])("%s", (_, newProject) => {
  test("it runs an application and the transfer thread", async () => {
    const cwd = newProject();
    await runApplication(BUN.command, cwd);
    expect((await mustRun([...BUN.command, "tiered.mjs", newDir()], { cwd })).stdout).toBe("3\n");
  });

  test("it builds the native library if none fits", async () => {
    const cwd = newProject();
    for (const name of new Bun.Glob("*.so").scanSync(join(cwd, PREBUILT))) rmSync(join(cwd, PREBUILT, name));
    const env = { MILLRACE_NATIVE: "cc", XDG_CACHE_HOME: cwd, TMPDIR: cwd };
    expect((await mustRun([...BUN.command, "app.mjs", newDir()], { cwd, env })).stdout).toBe(APPLICATION_OUTPUT);
  });

  test("a --hot reload keeps the engine, and code that is first used afterwards belongs to it", async () => {
    const cwd = newProject();
    const port = freePort();
    const opening = `import { UsageError, openLog } from "millrace";
      const offset = await (await openLog({ dir: "data", topic: "t" })).append({ value: "x" });`;
    const withKit = `${opening}
      import { testBroker } from "millrace/testing";
      const broker = await testBroker({ port: ${port} });
      const isShared = await broker.records("missing").catch((error) => error instanceof UsageError);`;
    writeFileSync(join(cwd, "hot.mjs"), `${opening} console.log("first:", offset);`);
    const running = Program.start([...BUN.command, "--hot", "hot.mjs"], { cwd, env: { TMPDIR: cwd } });
    await running.waitFor(/first: 0\n/, WAIT_MS_MAX);
    for (const round of ["second", "third"]) {
      writeFileSync(join(cwd, "hot.mjs"), `${withKit} console.log("${round}:", offset > 0, isShared);`);
      expect((await running.waitFor(new RegExp(`${round}: (.*)\n`), WAIT_MS_MAX))[1]).toBe("true true");
    }
    await running.kill();
  });
});

test.each([
  [
    ["--target=bun", "--outdir=out"],
    [...BUN.command, "./app.js"],
  ],
  [["--compile", "--outfile=out/app"], ["./app"]],
  [["--compile", "--bytecode", "--outfile=out/app"], ["./app"]],
])("`bun build` with %j makes an application that needs no node_modules", async (flags, command) => {
  const project = copyOfProject();
  const cwd = newDir();
  await mustRun([BUN.binary, "build", ...flags, "app.mjs"], { cwd: project });
  cpSync(join(project, "out"), cwd, { recursive: true });
  rmSync(project, { recursive: true });
  const env = { XDG_CACHE_HOME: cwd, TMPDIR: cwd };
  expect((await mustRun([...command, "data"], { cwd, env })).stdout).toBe(APPLICATION_OUTPUT);
});
