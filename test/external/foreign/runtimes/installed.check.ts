/** Tests the package on Node.js, Deno and Bun as users get it: installed with npm, outside the checkout. */
import { afterAll, afterEach, beforeAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { certificatePath } from "../../../support/certificates.ts";
import { blocksOf, readPage } from "../../../support/docs/pages.ts";
import { Seaweed, whyNoSeaweed } from "../../../support/objects/seaweed.ts";
import { Load } from "../../../support/programs/load.ts";
import { problemsIn } from "../../../support/programs/millrace.ts";
import { Program, mustRun, run } from "../../../support/programs/process.ts";
import {
  BUN,
  DENO,
  DENO_PERMISSIONS,
  NODE,
  OTHER_RUNTIMES,
  PACKAGES,
  ROOT,
  RUNTIME_ENV,
  installProject,
  installRuntimes,
  pack,
} from "../../../support/runtimes/runtimes.ts";
import type { Runtime } from "../../../support/runtimes/runtimes.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { until } from "../../../support/programs/until.ts";

const TIMEOUT_MS = 900_000;
const WAIT_MS_MAX = 120_000;
const ALL = [BUN, ...OTHER_RUNTIMES];
const CODECS = ["none", "gzip", "snappy", "lz4", "zstd"];
const PORTABLE = { MILLRACE_NATIVE: "off" };
setDefaultTimeout(TIMEOUT_MS);

const base = mkdtempSync(join(tmpdir(), "millrace-runtimes-"));
const cwd = join(base, "project");
const newDir = () => join(mkdtempSync(join(base, "dir-")), "data");

beforeAll(async () => {
  await installRuntimes();
  await installProject(cwd, await pack(base));
  cpSync(join(import.meta.dir, "programs"), cwd, { recursive: true });
  renameSync(join(cwd, "realm.cjs"), join(cwd, "realm.test.js"));
  for (const name of ["vitest", "jest"]) symlinkSync(join(PACKAGES, name), join(cwd, "node_modules", name));
}, TIMEOUT_MS);
afterEach(Program.killAll);
afterAll(() => rmSync(base, { recursive: true, force: true }), TIMEOUT_MS);

type Environment = Record<string, string>;

/** Runs a program that must exit on its own. */
function program(runtime: Runtime, args: readonly string[], env: Environment = {}, folder = cwd) {
  return mustRun([...runtime.command, ...args], {
    cwd: folder,
    env: { ...RUNTIME_ENV, ...env },
    timeoutMs: WAIT_MS_MAX,
  });
}

async function serve(runtime: Runtime, dir: string, env: Environment = {}) {
  const broker = Program.start([...runtime.command, "serve.mjs", dir], { cwd, env: { ...RUNTIME_ENV, ...env } });
  return { broker, port: Number((await broker.waitFor(/ready on (\d+)/, WAIT_MS_MAX))[1]) };
}

const lines = (writers: readonly string[]) =>
  writers.flatMap((writer) => CODECS.map((codec) => `${writer} ${codec} true\n`)).join("");

test("Bun loads the library and the test kit from one bundle", async () => {
  const text = 'import "millrace"; import "millrace/testing"; console.log(Object.keys(require.cache).join());';
  writeFileSync(join(cwd, "loaded.ts"), text);
  const { stdout } = await program(BUN, ["loaded.ts"]);
  expect(stdout).toContain("prebuilt/bun-linux-");
  expect(stdout).not.toContain("engine/storage/");
});

test("the log and the test kit run on Node.js", async () => {
  const promises = join(ROOT, "test/system/promises");
  const outdir = join(cwd, "promises");
  await Bun.build({
    entrypoints: ["embedding.ts", "test_kit.ts"].map((name) => join(promises, name)),
    outdir,
    naming: "[name].mjs",
    target: "node",
    external: ["millrace"],
    define: { "Bun.deepEquals": "globalThis.deepEquals" },
  });
  cpSync(join(promises, "nodejs.mjs"), join(outdir, "nodejs.mjs"));
  expect((await program(NODE, ["promises/nodejs.mjs", newDir()])).stdout).toBe("all as it was\n".repeat(2));
});

test("the database programs run on Node.js", async () => {
  for (const name of ["database_api", "keys_api", "maintenance_api"]) {
    await Bun.build({
      entrypoints: [join(ROOT, `test/system/promises/${name}.ts`)],
      outdir: join(cwd, "promises"),
      naming: "[name].mjs",
      target: "node",
      external: ["millrace"],
    });
    expect((await program(NODE, [`promises/${name}.mjs`, newDir()])).stdout).toBe("all as it was\n");
  }
});

test("each runtime reads what the others have written, in every codec, with and without the native library", async () => {
  const dir = newDir();
  const writers = [] as string[];
  for (const env of [{}, PORTABLE]) {
    for (const runtime of ALL) {
      writers.push(`${runtime.name} ${writers.length}`);
      expect(await program(runtime, ["codecs.cjs", dir, writers.at(-1)!], env)).toMatchObject({
        stdout: lines(writers),
        stderr: "",
      });
    }
  }
  expect(await problemsIn(dir)).toBe("");
});

test.each(ALL.map((one) => [one.name, one] as const))("%s serves the schema registry", async (_, runtime) => {
  expect((await program(runtime, ["registry.mjs"])).stdout).toBe("1 2 3 409 1 2 3 409\n");
});

describe.each([
  ["with", {}],
  ["without", PORTABLE],
] as const)("%s the native library", (_, env) => {
  test.each(ALL.map((one) => [one.name, one] as const))(
    "%s locks the others out, and ends after close",
    async (__, holder) => {
      const dir = newDir();
      const { broker } = await serve(holder, dir, env);
      for (const other of [BUN, NODE, DENO]) {
        for (const its of [{}, PORTABLE])
          expect((await program(other, ["serve.mjs", dir], its)).stdout, other.name).toMatch(/^refused: .*in use/);
      }
      expect(await broker.stop()).toBe(0);
    },
  );
});

describe.each(OTHER_RUNTIMES.map((one) => [one.name, one] as const))("%s", (_, runtime) => {
  test("loses nothing acknowledged to kill -9", async () => {
    const dir = newDir();
    const random = new SeededRandom(seedFromEnvironment());
    const load = new Load({
      topics: [
        { name: "plain", partitions: 3, configs: {} },
        { name: "rolled", partitions: 1, configs: { "segment.ms": "50" } },
      ],
      idempotentProducers: 2,
      plainProducers: 1,
      inFlightMax: 5,
      recordsPerBatchMax: 10,
      valueBytesMax: 20_000,
      random,
      pauseMs: 1,
      onStorageError: "end",
    });
    for (const [round, env] of [
      {},
      { MILLRACE_IO: "threads" },
      PORTABLE,
      {},
      { MILLRACE_IO: "threads" },
      PORTABLE,
    ].entries()) {
      const { broker, port } = await serve(runtime, dir, env);
      if (round === 0) await load.createTopics(port);
      await load.settle(port);
      expect(await load.verify(port, false), `round ${round}`).toEqual([]);
      const wanted = load.acknowledgedRecords + random.between(200, 2_000);
      const running = load.run(port);
      await until("acknowledgements", () => load.acknowledgedRecords >= wanted);
      await broker.kill();
      await running;
    }
    const { port } = await serve(BUN, dir);
    await load.settle(port);
    expect(await load.verify(port, true)).toEqual([]);
  });

  test("runs in Workers, which may be terminated", async () => {
    expect((await program(runtime, ["workers.mjs"])).stdout).toBe("offset 1\noffset 1\n");
  });

  test("needs no Bun and no other process for the lock, which a refused open in a Worker leaves in place", async () => {
    const dir = newDir();
    const packages = ["bun", "@oven"].map((name) => join(cwd, "node_modules", name));
    for (const path of packages) renameSync(path, `${path}.away`);
    try {
      const env = { ...RUNTIME_ENV, ...PORTABLE, PATH: "/nowhere" };
      const holder = Program.start([...runtime.command, "hold.mjs", dir], { cwd, env });
      await holder.waitFor(/the Worker got LOCKED/, WAIT_MS_MAX);
      expect((await program(BUN, ["serve.mjs", dir])).stdout).toMatch(/^refused: .*in use/);
      await holder.kill();
      expect((await program(runtime, ["codecs.cjs", dir, "a"], env)).stdout).toBe(lines(["a"]));
    } finally {
      for (const path of packages) renameSync(`${path}.away`, path);
    }
  });

  test("says once that it has no native library, and works", async () => {
    const prebuilt = join(cwd, "node_modules/millrace/prebuilt");
    const libraries = readdirSync(prebuilt)
      .filter((name) => name.endsWith(".so"))
      .map((name) => join(prebuilt, name));
    for (const path of libraries) renameSync(path, `${path}.away`);
    try {
      const bare = { PATH: "/nowhere", XDG_CACHE_HOME: join(base, "no-cache"), TMPDIR: base };
      const twice =
        'const { openLog } = require("millrace"); for (const dir of process.argv.slice(2)) openLog({ dir, topic: "t" }).then((log) => log.close());';
      writeFileSync(join(cwd, "twice.cjs"), twice);
      const { stderr } = await program(runtime, ["twice.cjs", newDir(), newDir()], bare);
      expect(stderr.match(/millrace has no native library.*no C compiler/g)).toHaveLength(1);
    } finally {
      for (const path of libraries) renameSync(`${path}.away`, path);
    }
  });
});

test.skipIf(whyNoSeaweed() !== null)("each runtime keeps a tiered log on S3", async () => {
  await using s3 = await new Seaweed().start();
  for (const runtime of ALL) {
    expect(await program(runtime, ["tiered.mjs", newDir()], s3.env), runtime.name).toMatchObject({
      stdout: "4000\n",
      stderr: "",
    });
  }
});

describe("Deno", () => {
  const deno = (flags: readonly string[], args: readonly string[], env: Environment = {}) =>
    run([DENO.binary, "run", ...flags, "serve.mjs", ...args], {
      cwd,
      env: { ...RUNTIME_ENV, ...env },
      timeoutMs: WAIT_MS_MAX,
    });

  test("is told in one line which permissions are missing", async () => {
    const told = async (flags: readonly string[], env: Environment = {}) =>
      (await deno(flags, [newDir()], env)).stdout.split("run deno again with ")[1];
    for (const flag of DENO_PERMISSIONS)
      expect(await told(DENO_PERMISSIONS.filter((other) => other !== flag))).toBe(`${flag}\n`);
    expect((await told([]))!.trim().split(" ").sort()).toEqual(DENO_PERMISSIONS.toSorted());
  });

  test("needs to write only to the data directory", async () => {
    const dir = newDir();
    mkdirSync(dir);
    const flags = ["--allow-read", "--allow-env", "--allow-sys", "--allow-ffi", `--allow-write=${dir}`];
    const { stdout } = await mustRun([DENO.binary, "run", ...flags, "codecs.cjs", dir, "a"], { cwd, env: RUNTIME_ENV });
    expect(stdout).toBe(lines(["a"]));
  });

  test("refuses a TLS listener that OpenSSL cannot serve", async () => {
    const properties = { listeners: "SSL://127.0.0.1:9093", "ssl.keystore.location": certificatePath("server") };
    const { stdout } = await deno(DENO_PERMISSIONS, [newDir(), JSON.stringify(properties)], {
      MILLRACE_TLS: "runtime",
    });
    expect(stdout).toStartWith("refused: under Deno a TLS listener needs OpenSSL 3");
  });
});

describe("the examples of docs/develop/testing.md", () => {
  const [vitest, jest, nodeTest, denoTest] = blocksOf(readPage("docs/develop/testing.md"), "js").map(
    ({ text }) => text,
  );
  const example = async (text: string, file: string, command: readonly string[]): Promise<string> => {
    writeFileSync(join(cwd, file), text);
    const { stderr, stdout } = await mustRun([...command, file], { cwd, env: RUNTIME_ENV, timeoutMs: WAIT_MS_MAX });
    rmSync(join(cwd, file));
    return stdout + stderr;
  };

  describe(NODE.name, () => {
    const node = NODE.binary;
    test.each(["forks", "threads"])("vitest with %s", async (pool) => {
      const command = [node, "node_modules/vitest/vitest.mjs", "run", `--pool=${pool}`, `--testTimeout=${WAIT_MS_MAX}`];
      expect(await example(vitest!, "orders.test.mjs", command)).toMatch(/Tests +1 passed/);
    });

    test("jest", async () => {
      const command = [
        node,
        "node_modules/jest/bin/jest.js",
        "--runInBand",
        `--testTimeout=${WAIT_MS_MAX}`,
        "realm.test.js",
      ];
      expect(await example(jest!, "orders.test.js", command)).toMatch(/Tests: +3 passed/);
    });

    test("node:test", async () => {
      expect(await example(nodeTest!, "orders.test.mjs", [node, "--test"])).toContain(" pass 1\n");
    });
  });

  test("Deno.test", async () => {
    const command = [DENO.binary, "test", ...DENO_PERMISSIONS, "--sanitize-ops", "--sanitize-resources"];
    expect(await example(denoTest!, "orders.test.ts", command)).toContain("1 passed");
  });
});

describe("the toolchains of docs/reference/toolchains.md", () => {
  const jest = [
    "node_modules/jest/bin/jest.js",
    "--runInBand",
    "--no-cache",
    `--testTimeout=${WAIT_MS_MAX}`,
    "--transform={}",
  ];

  test.each(["commonjs", "node16"])("TypeScript compiles a CommonJS project with module %s", async (module) => {
    const text = `import { openLog } from "millrace"; import { testBroker } from "millrace/testing";
      // @ts-expect-error
      const untyped = () => [openLog(1), 0];
      console.log(typeof openLog, typeof testBroker);`;
    writeFileSync(join(cwd, "typed.ts"), text);
    const flags = ["--strict", "--target", "es2022", "--module", module, "--types", "node", "--skipLibCheck"];
    await program(NODE, [join(PACKAGES, "typescript/bin/tsc"), ...flags, "typed.ts"]);
    expect((await program(NODE, ["typed.js"])).stdout).toBe("function function\n");
  });

  test("a traced copy has the native library and the codecs, without C sources or a compiler", async () => {
    const trace = `require(process.argv[1]).nodeFileTrace(["codecs.cjs"])
      .then(({ fileList }) => console.log(JSON.stringify([...fileList])));`;
    const { stdout } = await program(NODE, ["-e", trace, join(PACKAGES, "@vercel/nft")]);
    const files = JSON.parse(stdout) as string[];
    const folder = join(base, "traced");
    expect(files.filter((file) => /\.[ch]$|^node_modules\/(bun|@oven)\//.test(file))).toEqual([]);
    expect(files).toContain("node_modules/millrace/prebuilt/thread.cjs");
    for (const file of files) cpSync(join(cwd, file), join(folder, file));
    const bare = { MILLRACE_NATIVE: "cc", PATH: "/nowhere", XDG_CACHE_HOME: folder, TMPDIR: folder };
    for (const runtime of [NODE, DENO]) {
      const outcome = await program(runtime, ["codecs.cjs", newDir(), "a"], bare, folder);
      expect(outcome, runtime.name).toMatchObject({ stdout: lines(["a"]), stderr: "" });
    }
  });

  test.each(["cjs", "esm"])("a copy that is bundled as %s says to mark it as external", async (format) => {
    const file = `bundled/app.${format === "cjs" ? "cjs" : "mjs"}`;
    const flags = [
      "--platform=node",
      `--format=${format}`,
      `--file=${file}`,
      "--no-codeSplitting",
      "--external=lz4-napi,snappy,@node-rs/xxhash",
    ];
    await program(NODE, [join(PACKAGES, "rolldown/bin/cli.mjs"), "codecs.cjs", ...flags]);
    const { stderr } = await run([NODE.binary, file, newDir(), "a"], { cwd, timeoutMs: WAIT_MS_MAX });
    expect(stderr).toMatch(/Error: millrace cannot be bundled.*mark it as external/);
  });

  test("jest files in one process take over what earlier ones left open, and leave no temporary data", async () => {
    const temporary = mkdtempSync(join(base, "tmp-"));
    for (const name of ["a", "b"]) cpSync(join(cwd, "left_open.cjs"), join(cwd, `left_open_${name}.test.js`));
    const { stderr } = await program(NODE, [...jest, "--forceExit", "left_open_"], { TMPDIR: temporary });
    expect(stderr).toMatch(/Tests: +2 passed/);
    expect(stderr).not.toMatch(/torn down|Warning/);
    expect(readdirSync(temporary).filter((name) => name.startsWith("millrace"))).toEqual([]);
  });

  test("jest with a mocked fs", async () => {
    const text = `jest.mock("fs", () => ({}));
      test("starts", async () => (await require("millrace/testing").testBroker()).close());`;
    writeFileSync(join(cwd, "mocked_fs.test.js"), text);
    expect((await program(NODE, [...jest, "mocked_fs"])).stderr).toMatch(/Tests: +1 passed/);
  });

  test("jest with jsdom", async () => {
    const environment = `--env=${join(PACKAGES, "jest-environment-jsdom/build/index.js")}`;
    expect((await program(NODE, [...jest, environment, "realm.test.js"])).stderr).toMatch(/Tests: +2 passed/);
  });

  test("a bare vm context", async () => {
    expect((await program(NODE, ["vm_context.cjs"])).stdout).toBe("ok 1970\n");
  });

  test.each([NODE, DENO])("the test kit and its web UI on $name", async (runtime) => {
    expect((await program(runtime, ["test_kit.mjs"])).stdout).toBe("one\n200 true one\n");
  });
});

test("installed from a git URL, it has its bundle and its library", async () => {
  const folder = join(base, "from-git");
  await installProject(folder, `git+file://${ROOT}`);
  cpSync(join(import.meta.dir, "programs"), folder, { recursive: true });
  for (const runtime of [NODE, DENO]) {
    const outcome = await program(
      runtime,
      ["codecs.cjs", newDir(), "a"],
      { MILLRACE_NATIVE: "cc", PATH: "/nowhere", XDG_CACHE_HOME: base, TMPDIR: base },
      folder,
    );
    expect(outcome).toMatchObject({ stdout: lines(["a"]), stderr: "" });
  }
});
