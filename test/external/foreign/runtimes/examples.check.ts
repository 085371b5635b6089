/** Runs the programs of the README and of docs/develop/embedding.md with the library-only package, and in a clone. */
import { afterAll, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { portOf, startSecured } from "../../../support/broker/secured.ts";
import { certificatePath } from "../../../support/certificates.ts";
import { expectNoLossAsOwnersChange } from "../../../support/connection/changing_owners.ts";
import { blocksOf, readPage } from "../../../support/docs/pages.ts";
import { NO_CLOUD } from "../../../support/no_cloud.ts";
import { Millrace, millrace } from "../../../support/programs/millrace.ts";
import { mustRun, run } from "../../../support/programs/process.ts";
import {
  BUN,
  DENO,
  DENO_PERMISSIONS,
  NODE,
  PACKAGES,
  ROOT,
  RUNTIME_ENV,
  installLibrary,
  installRuntimes,
} from "../../../support/runtimes/runtimes.ts";

setDefaultTimeout(900_000);

const INSTALL_MIB_MAX = 25;
const RUNTIMES = [NODE, DENO, BUN];
const EXAMPLE = blocksOf(readPage("README.md"), "ts")[0]!.text;
const EXAMPLE_OUTPUT = /^0 \{\s+type: ["']signed up["'],?\s\}\n$/;

const base = mkdtempSync(join(tmpdir(), "millrace-examples-"));
const cwd = join(base, "project");
const newDir = (): string => mkdtempSync(join(base, "dir-"));

beforeAll(async () => {
  await installRuntimes();
  await installLibrary(cwd);
  cpSync(join(import.meta.dir, "programs"), cwd, { recursive: true });
});
afterAll(() => rmSync(base, { recursive: true, force: true }));

async function outputOf(file: string, text: string): Promise<string> {
  writeFileSync(join(cwd, file), text);
  return (await mustRun([...NODE.command, file], { cwd, env: RUNTIME_ENV })).stdout;
}

test(`the install takes at most ${INSTALL_MIB_MAX} MiB`, async () => {
  const { stdout } = await mustRun(["du", "-sm", "node_modules"], { cwd });
  expect(parseInt(stdout, 10)).toBeLessThanOrEqual(INSTALL_MIB_MAX);
});

test("the manifest names exactly the packages that the bundle loads", async () => {
  const home = join(cwd, "node_modules/millrace");
  const manifest = (await Bun.file(join(home, "package.json")).json()) as Record<string, object>;
  const bundle = await Bun.file(join(home, "prebuilt/engine.cjs")).text();
  const loaded = Array.from(bundle.matchAll(/(?<![.#\w])require\("((?:@[\w-]+\/)?[\w-]+)["/]/g), ([, name]) => name);
  expect(new Set(loaded)).toEqual(new Set(Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies })));
});

describe.each(RUNTIMES)("$name", ({ command }) => {
  test("runs the README's example as plain JavaScript", async () => {
    writeFileSync(join(cwd, "app.mjs"), EXAMPLE);
    const { stdout, stderr } = await mustRun([...command, "app.mjs"], { cwd, env: RUNTIME_ENV });
    rmSync(join(cwd, "app-data"), { recursive: true });
    expect(stdout + stderr).toMatch(EXAMPLE_OUTPUT);
  });

  test("keeps a long-lived reader and live backups right while the log shrinks", async () => {
    for (const name of ["shrinking_log.mjs", "aborting_client.mjs"]) {
      cpSync(join(ROOT, "test/support/programs", name), join(cwd, name));
    }
    const flags = command === DENO.command ? ["--allow-run"] : [];
    const options = { cwd, env: RUNTIME_ENV, timeoutMs: 600_000 };
    const { stdout } = await mustRun([...command, ...flags, "shrinking_log.mjs", newDir(), "2", "2000"], options);
    expect(stdout).toBe("7 backups agree\n");
  });

  test.each(["openDatabase", "connect", "testDatabase", "testBroker"])("runs jobs with %s, and ends", async (way) => {
    const { stderr, stdout } = await mustRun([...command, "queue.mjs", way, newDir()], { cwd, env: RUNTIME_ENV });
    expect(stdout + stderr).toBe("done: delayed, plain, repeated, retried; dead: broken\n");
  });

  test("has every codec, through require", async () => {
    const { stdout } = await mustRun([...command, "codecs.cjs", newDir(), "a"], { cwd, env: RUNTIME_ENV });
    expect(stdout).toMatch(/^(a \w+ true\n){5}$/);
  });

  test("is a client with TLS, SASL and every codec, without the native library", async () => {
    const broker = await startSecured();
    const url = `kafka+tls://node:n@localhost:${portOf(broker, "BOTH")}?sasl.mechanism=PLAIN`;
    const saidWithout = async (permissions: RegExp, env: object): Promise<string> => {
      const words = [...command.filter((word) => !permissions.test(word)), "client.mjs", url];
      const { stderr, stdout } = await run([...words, certificatePath("authority")], {
        cwd,
        env: { ...RUNTIME_ENV, ...env },
      });
      return stdout + stderr;
    };
    try {
      expect(await saidWithout(/-write/, { MILLRACE_NATIVE: "off" })).toMatch(/^(\w+ true\n){5}$/);
      if (command !== DENO.command) return;
      expect(await saidWithout(/-write|-ffi/, {})).toMatch(/^(\w+ true\n){3}.*snappy.*--allow-ffi/);
    } finally {
      await broker.stop();
    }
  });
});

test("a closed queue passes the leak checks of deno test", async () => {
  const command = [DENO.binary, "test", "--no-check", ...DENO_PERMISSIONS, "--sanitize-ops", "--sanitize-resources"];
  const { stdout } = await mustRun([...command, "queue_leaks.mjs", "--", newDir()], { cwd, env: RUNTIME_ENV });
  expect(stdout).toContain("8 passed");
});

test.each(RUNTIMES)("a closed tiered log leaves no descriptor behind on $name", async (runtime) => {
  // Deno opens /proc only with --allow-all.
  const command = runtime === DENO ? [DENO.binary, "run", "--allow-all"] : runtime.command;
  const { stderr, stdout } = await mustRun([...command, "tiered_leaks.mjs", newDir()], { cwd, env: RUNTIME_ENV });
  expect(stdout + stderr).toBe("0 leaked\n");
});

test("all runtimes share a directory", async () => {
  const program = join(cwd, "shared_writer.mjs");
  cpSync(join(ROOT, "test/support/connection/shared_writer.mjs"), program);
  // Four commands and three endings give each runtime each ending.
  const commands = [...RUNTIMES, BUN].map(({ command }) => [...command, program]);
  await expectNoLossAsOwnersChange(newDir(), commands);
});

test("the program of docs/develop/from-directory-to-cluster.md goes on where it was, under a broker", async () => {
  const { text } = blocksOf(readPage("docs/develop/from-directory-to-cluster.md"), "ts")[0]!;
  const dataDir = newDir();
  writeFileSync(join(cwd, "sale.mts"), text);
  const sell = async (DATABASE: string): Promise<string[]> => {
    const options = { cwd, env: { ...RUNTIME_ENV, DATABASE } };
    await Promise.all(RUNTIMES.map(({ command }) => mustRun([...command, "sale.mts"], options)));
    return (await mustRun([...NODE.command, "sale.mts"], options)).stdout.split("\n");
  };
  expect(await sell(dataDir)).toEqual(["96 left", ""]);
  const server = await Millrace.start({ dataDir });
  expect(await sell(`kafka://${server.address}`).finally(() => server.stop())).toEqual(["92 left", ""]);
});

// Each waits for the retries of its request.
test.concurrent.each(RUNTIMES)("$name says which AWS package to install", async ({ command }) => {
  await using s3 = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(null, { status: 403 }) });
  const env = { ...RUNTIME_ENV, ...NO_CLOUD, AWS_PROFILE: "test", AWS_ENDPOINT_URL: s3.url.origin };
  const { stdout, stderr } = await run([...command, "s3_warning.mjs", newDir()], { cwd, env });
  expect(stdout + stderr).toContain("run `npm install @aws-sdk/credential-provider-ini`");
});

test("import and require have types", async () => {
  const text = `import { openDatabase } from "millrace"; import { testBroker } from "millrace/testing";
    // @ts-expect-error
    openDatabase(testBroker);`;
  const files = ["typed.mts", "typed.cts"];
  for (const file of files) writeFileSync(join(cwd, file), text);
  const flags = [
    "--strict",
    "--noEmit",
    "--target",
    "es2022",
    "--module",
    "node16",
    "--lib",
    "es2022",
    "--skipLibCheck",
  ];
  await mustRun([NODE.binary, join(PACKAGES, "typescript/bin/tsc"), ...flags, ...files], { cwd });
});

test("the examples of docs/develop/embedding.md run in order", async () => {
  const outputs: string[] = [];
  for (const { text } of blocksOf(readPage("docs/develop/embedding.md"), "ts"))
    outputs.push(await outputOf("app.mts", text));
  expect(outputs.join("")).toMatch(
    /^paid\n0 placed\n1 paid\nsend invoice\nstop\nnull\ngone\n\S+ serves jobs and orders\n$/,
  );
});

test("a backup written by Node.js restores", async () => {
  const opening = (dir: string) => `import { openDatabase } from "millrace";
    const db = await openDatabase("${dir}");
    const notes = await db.topic("notes");`;
  const backup = `await notes.append({ key: "k", value: "kept" }); await db.backup("./backups"); await db.close();`;
  await outputOf("backup.mjs", opening("./original") + backup);
  const restore = await millrace(["restore", join(cwd, "backups"), join(cwd, "restored")]);
  expect(restore.code, restore.stderr).toBe(0);
  const read = `console.log((await notes.get("k")).value); await db.close();`;
  expect(await outputOf("read.mjs", opening("./restored") + read)).toBe("kept\n");
});

test("a clone without a C compiler runs the README's example as printed, and refuses a stale build", async () => {
  const clone = newDir();
  const bin = newDir();
  // A copy has the uncommitted changes too.
  for (const name of ["engine", "native", "package.json", "package-lock.json", "bunfig.toml", "tsconfig.json"]) {
    cpSync(join(ROOT, name), join(clone, name), { recursive: true });
  }
  mkdirSync(join(clone, ".git"));
  // Links save an installation. The cache may hold a compiled native library.
  mkdirSync(join(clone, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules")).filter((each) => each !== ".cache")) {
    symlinkSync(join(ROOT, "node_modules", name), join(clone, "node_modules", name));
  }
  symlinkSync(NODE.binary, join(bin, "node"));
  symlinkSync(DENO.binary, join(bin, "deno"));
  for (const name of ["npm", "npx", "sh"]) symlinkSync(Bun.which(name)!, join(bin, name));
  const env = { ...RUNTIME_ENV, PATH: bin, XDG_CACHE_HOME: base, TMPDIR: base };
  const shell = async (line: string): Promise<string> => {
    rmSync(join(clone, "app-data"), { recursive: true, force: true });
    return (await mustRun(["/bin/sh", "-c", line], { cwd: clone, env, timeoutMs: 600_000 })).stdout;
  };

  writeFileSync(join(clone, "app.mjs"), EXAMPLE);
  const block = blocksOf(readPage("README.md"), "text").find(({ text }) => text.includes("app.mjs"))!;
  const [build, node, twoProcesses] = block.text.trim().split("\n");
  const [bun, deno] = Array.from(node!.matchAll(/`(.*?)`/g), ([, line]) => line);
  await shell(build!);
  for (const line of [node, `npx ${bun}`, deno]) expect(await shell(line!), line).toMatch(EXAMPLE_OUTPUT);
  // The process that appends last reads both records.
  expect(await shell(`${twoProcesses}\nwait $!`)).toMatch(/^1 \{ type: 'signed up' \}$/m);

  appendFileSync(join(clone, "engine/embed/index.ts"), "\n");
  for (const line of [node, deno])
    await expect(shell(line!)).rejects.toThrow("since it was built: run `npm run build`");
});
