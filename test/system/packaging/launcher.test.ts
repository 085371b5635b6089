/**
 * The launcher on a small tree of its own: which Bun it takes, what it passes on, and that a bundle is
 * never stale. Real installations with npm are tested by test/external/foreign/fresh_machine.check.ts.
 */
import { afterAll, describe, expect, test } from "bun:test";
import {
  chmodSync,
  copyFileSync, cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const BUN_VERSION = Bun.version;
const NODE = Bun.which("node");
/** Newer Node becomes Bun: then nothing stands between a signal and the broker. */
const BECOMES_BUN = NODE !== null &&
  Bun.spawnSync([NODE, "-p", "typeof process.execve"]).stdout.toString() === "function\n";
const PLATFORM_PACKAGE = `@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}`;
const STUB = "echo \"Error: Bun's postinstall script was not run.\" >&2\nexit 1\n";

const trees: string[] = [];
afterAll(() => {
  for (const tree of trees) rmSync(tree, { recursive: true, force: true });
});

type Where = "linked" | "platform" | "other-libc" | "nowhere";

/** A tree with the launcher, a main.ts that says what it was given, and Bun where asked. */
function makeTree(where: Where, mainText = "console.log(JSON.stringify(process.argv.slice(2)));\n"): string {
  const root = mkdtempSync(join(tmpdir(), "millrace-launcher-"));
  trees.push(root);
  for (const folder of ["engine/packaging", "engine/cli/serve", "engine/tools/shell", "engine/cluster/tier/transfer", "engine/io/async", "native", "test/support", "bin", "node_modules/bun/bin"]) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  const sources = ["cli/launcher.mjs", "packaging/bundle.ts", "packaging/later_part.ts", "packaging/transfer_entry.ts", "cli/serve_main.ts"].map((name) => `engine/${name}`);
  for (const name of [...sources, "engine/io/clock.ts", "engine/io/async/wait.ts", "test/run.ts", "test/support/no_cloud.ts", "bunfig.toml"]) {
    copyFileSync(join(ROOT, name), join(root, name));
  }
  writeJson(join(root, "package.json"), { version: "0.0.1", type: "module", dependencies: { bun: BUN_VERSION } });
  writeFileSync(join(root, "engine/cli/main.ts"), mainText);
  writeFileSync(join(root, "engine/cluster/tier/transfer/transfer_main.ts"), "console.log('a thread');\n");
  // `serve` does the same here, though the bundle has a part of its own for it.
  writeFileSync(join(root, "engine/tools/shell/process.ts"), "export const runProcess = () => import('../../cli/main.ts');\n");
  writeFileSync(join(root, "engine/cli/serve/serve.ts"), "export const serveCommand = { name: 'a broker' };\n");
  const optionalDependencies: Record<string, string> = {};
  if (where === "other-libc") {
    // As for musl on a glibc machine: a binary by its first bytes, but it does not run.
    optionalDependencies[PLATFORM_PACKAGE] = BUN_VERSION;
    addPlatformPackage(root, PLATFORM_PACKAGE, "\x7fELF but not for this machine");
    optionalDependencies[`${PLATFORM_PACKAGE}-musl`] = BUN_VERSION;
    addPlatformPackage(root, `${PLATFORM_PACKAGE}-musl`, null);
  } else {
    optionalDependencies[PLATFORM_PACKAGE] = BUN_VERSION;
    if (where === "platform") addPlatformPackage(root, PLATFORM_PACKAGE, null);
  }
  writeJson(join(root, "node_modules/bun/package.json"), { name: "bun", version: BUN_VERSION, optionalDependencies });
  const linked = join(root, "node_modules/bun/bin/bun.exe");
  if (where === "linked") {
    symlinkSync(process.execPath, linked);
  } else {
    writeFileSync(linked, STUB);
    chmodSync(linked, 0o755);
  }
  if (NODE !== null) symlinkSync(NODE, join(root, "bin/node"));
  return root;
}

function addPlatformPackage(root: string, name: string, text: string | null): void {
  const binary = join(root, "node_modules", name, "bin/bun");
  mkdirSync(dirname(binary), { recursive: true });
  writeJson(join(root, "node_modules", name, "package.json"), { name, version: BUN_VERSION });
  if (text === null) {
    symlinkSync(process.execPath, binary);
  } else {
    writeFileSync(binary, text);
    chmodSync(binary, 0o755);
  }
}

function writeJson(path: string, value: unknown): void {
  writeFileSync(path, JSON.stringify(value));
}

function spawnLauncher(root: string, args: readonly string[], program = NODE!): Bun.Subprocess<"ignore", "pipe", "pipe"> {
  // PATH holds node alone: neither bun nor cc is found there.
  return Bun.spawn([program, join(root, "engine/cli/launcher.mjs"), ...args], {
    cwd: root,
    env: { PATH: join(root, "bin"), HOME: root },
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
}

async function launch(root: string, args: readonly string[], program?: string) {
  const child = spawnLauncher(root, args, program);
  const [stdout, stderr, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { stdout, stderr, code };
}

const ARGUMENTS = ["serve", "--port", "0", "--dir", "./a folder", "--set", "x=y"];

describe.skipIf(NODE === null)("the launcher under Node, neither bun nor cc on PATH", () => {
  for (const where of ["linked", "platform", "other-libc"] as const) {
    test(`finds Bun: ${where}`, async () => {
      const result = await launch(makeTree(where), ARGUMENTS);
      expect(result).toEqual({ stdout: `${JSON.stringify(ARGUMENTS)}\n`, stderr: "", code: 0 });
    });
  }

  test("says in one line that no Bun runs here", async () => {
    const result = await launch(makeTree("nowhere"), ["serve"]);
    expect(result.code).toBe(1);
    expect(result.stdout).toBe("");
    expect(result.stderr).toMatch(/^millrace: no Bun [0-9.]+ that runs on .*: run `npm ci` in .*\n$/);
  });

  test("takes no bun of another version from PATH", async () => {
    const root = makeTree("nowhere");
    const shell = Bun.which("sh")!;
    writeFileSync(join(root, "bin/bun"), `#!${shell}\necho 0.1.2\n`);
    chmodSync(join(root, "bin/bun"), 0o755);
    expect((await launch(root, ["serve"])).code).toBe(1);
  });

  test("takes bun of the pinned version from PATH", async () => {
    const root = makeTree("nowhere");
    symlinkSync(process.execPath, join(root, "bin/bun"));
    expect((await launch(root, ["serve"])).stdout).toBe("[\"serve\"]\n");
  });

  test("turns Bun's idle collections off, unless the user has set them", async () => {
    const root = makeTree("linked", "console.log(process.env.BUN_IDLE_GC_SECONDS);\n");
    expect((await launch(root, [])).stdout).toBe("0\n");
    const env = { PATH: join(root, "bin"), HOME: root, BUN_IDLE_GC_SECONDS: "30" };
    const child = Bun.spawn([NODE!, join(root, "engine/cli/launcher.mjs")], { cwd: root, env });
    expect(await child.stdout.text()).toBe("30\n");
  });

  test("ends with the exit code of main", async () => {
    const result = await launch(makeTree("linked", "process.exit(7);\n"), []);
    expect(result.code).toBe(7);
  });

  test.skipIf(BECOMES_BUN)("passes SIGTERM on once and waits for the end", async () => {
    const main = `
      let count = 0;
      process.on("SIGTERM", () => console.log("SIGTERM " + ++count));
      process.on("SIGHUP", () => setTimeout(() => process.exit(3), 50)); // after what may still come
      setInterval(() => {}, 1000);
      console.log("ready");
    `;
    const root = makeTree("linked", main);
    const said = async (): Promise<string> => {
      const child = spawnLauncher(root, []);
      const reader = child.stdout.getReader();
      let output = "";
      const readMore = async (): Promise<boolean> => {
        const { value, done } = await reader.read();
        if (value !== undefined) output += new TextDecoder().decode(value);
        return !done;
      };
      while (!output.includes("ready")) expect(await readMore()).toBe(true);
      child.kill("SIGTERM");
      while (!output.includes("SIGTERM 1")) expect(await readMore()).toBe(true);
      child.kill("SIGTERM"); // what npm adds to a Ctrl-C of the terminal
      child.kill("SIGHUP");
      while (await readMore());
      expect(await child.exited).toBe(3);
      return output;
    };
    let output = await said();
    // An echo that a busy machine held up for half a second counts as a signal of its own: then once more.
    for (let more = 0; more < 4 && output.includes("SIGTERM 2"); more++) output = await said();
    expect(output).toBe("ready\nSIGTERM 1\n");
  });

  test("under npx stops what it serves when its shell has died", async () => {
    const main = `
      process.on("SIGTERM", () => { console.log("SIGTERM"); process.exit(0); });
      setInterval(() => {}, 1000);
      console.log("ready");
    `;
    const root = makeTree("linked", main);
    const child = Bun.spawn([Bun.which("sh")!, "-c", `node ${root}/engine/cli/launcher.mjs serve; true`], {
      env: { PATH: join(root, "bin"), HOME: root, npm_command: "exec" },
      stdin: "ignore",
      stdout: "pipe",
      stderr: "ignore",
    });
    let output = "";
    for await (const chunk of child.stdout) {
      output += new TextDecoder().decode(chunk);
      if (output === "ready\n") child.kill("SIGTERM"); // the shell alone, as npx does
    }
    expect(output).toBe("ready\nSIGTERM\n");
  });

  test.skipIf(process.platform !== "linux")("under nohup and npx serves on when the terminal closes", async () => {
    const main = `
      const parentOf = (pid) => require("fs").readFileSync("/proc/" + pid + "/stat", "utf8").split(" ")[3];
      const shell = parentOf(process.ppid);
      // Twice the time in which the launcher notices that its shell is gone.
      setInterval(() => parentOf(process.ppid) === shell || setTimeout(() => process.exit(console.log("on")), 500), 600);
      console.log("ready");
    `;
    const root = makeTree("linked", main);
    const child = Bun.spawn([Bun.which("sh")!, "-c", `node ${root}/engine/cli/launcher.mjs serve; true`], {
      env: { PATH: join(root, "bin"), HOME: root, npm_command: "exec" },
      stdio: ["ignore", "pipe", "ignore"],
      detached: true,
    });
    let output = "";
    for await (const chunk of child.stdout) {
      output += new TextDecoder().decode(chunk);
      if (output === "ready\n") process.kill(-child.pid, "SIGHUP");
    }
    expect(output).toBe("ready\non\n");
  });

  test("waits for npm when it is stopped during the installation, and leaves no half of one", async () => {
    const root = makeTree("linked");
    writeJson(join(root, "package.json"), { version: "0.0.1", type: "module", dependencies: { snappy: "7.4.3" } });
    const npm = join(root, "npm-cli.cjs");
    writeFileSync(npm, `
      const { mkdirSync, writeFileSync } = require("node:fs");
      process.on("SIGINT", () => setTimeout(() => {
        mkdirSync("node_modules/late", { recursive: true });
        writeFileSync("ended", "");
        process.exit(1);
      }, 200));
      setInterval(() => {}, 1000);
      console.log("npm runs");
    `);
    const child = Bun.spawn([NODE!, join(root, "engine/cli/launcher.mjs"), "serve"], {
      env: { PATH: join(root, "bin"), HOME: root, npm_execpath: npm },
      stdin: "ignore",
      stdout: "ignore",
      stderr: "pipe",
    });
    let output = "";
    for await (const chunk of child.stderr) {
      output += new TextDecoder().decode(chunk);
      if (output.endsWith("npm runs\n")) child.kill("SIGINT");
    }
    expect(await child.exited).toBe(130);
    expect(existsSync(join(root, "ended"))).toBe(true);
    expect(existsSync(join(root, "node_modules"))).toBe(false);
  });

  test("installs once for two first commands at one time", async () => {
    const root = makeTree("linked");
    const dependencies = { bun: BUN_VERSION, snappy: "7.4.3" };
    writeJson(join(root, "package.json"), { version: "0.0.1", type: "module", dependencies });
    const npm = join(root, "npm-cli.cjs");
    writeFileSync(npm, `
      const { appendFileSync, mkdirSync, writeFileSync } = require("node:fs");
      appendFileSync("runs", "npm\\n");
      setTimeout(() => {
        mkdirSync("node_modules/snappy", { recursive: true });
        writeFileSync("node_modules/snappy/package.json", '{"version":"7.4.3"}');
      }, 300);
    `);
    const start = () =>
      Bun.spawn([NODE!, join(root, "engine/cli/launcher.mjs"), "topics"], {
        env: { PATH: join(root, "bin"), HOME: root, npm_execpath: npm },
        stdin: "ignore",
        stdout: "ignore",
        stderr: "ignore",
      }).exited;
    expect(await Promise.all([start(), start(), start()])).toEqual([0, 0, 0]);
    expect(readFileSync(join(root, "runs"), "utf8")).toBe("npm\n");
  });

  test("runs the tests under test/ for --run-tests, with further arguments", async () => {
    const root = makeTree("linked");
    for (const path of ["test/support/runner", "test/support/skips", "engine/io/system/output_file.ts"]) {
      cpSync(join(ROOT, path), join(root, path), { recursive: true });
    }
    const one = (name: string): string => `import { test } from "bun:test"; test("${name}", () => {});\n`;
    for (const name of ["unit/a", "integration/b", "system/smoke", "system/c", "simulation/d", "external/e"]) {
      await Bun.write(join(root, `test/${name}.test.ts`), one(name));
    }
    writeFileSync(join(root, "outside.test.ts"), "throw new Error('not a test of ours');\n");
    const counts = ({ stderr }: { stderr: string }) => stderr.match(/\d+(?= pass$)/gm)?.join();
    expect(counts(await launch(root, ["--run-tests"]))).toBe("3");
    const all = await launch(root, ["--run-tests", "--all"]);
    expect([counts(all), all.stderr]).toEqual(["6", expect.stringContaining("slowest files")]);
    expect(all.code).toBe(0);
    const some = await launch(root, ["--run-tests", "a.test"]);
    expect(some.stderr).toContain(" 1 pass");
  });

  test("says what is missing when an installed package lacks a dependency", async () => {
    const root = makeTree("linked");
    const inside = join(root, "node_modules/millrace");
    mkdirSync(join(inside, "engine/cli"), { recursive: true });
    copyFileSync(join(root, "engine/cli/launcher.mjs"), join(inside, "engine/cli/launcher.mjs"));
    writeJson(join(inside, "package.json"), { version: "1.0.0", dependencies: { bun: BUN_VERSION, snappy: "7.4.3" } });
    const result = await launch(inside, ["serve"]);
    expect(result.stderr).toBe("millrace: packages are missing (snappy): install millrace again\n");
    expect(result.code).toBe(1);
  });
});

describe("the launcher under Bun, without node", () => {
  test("starts main with the same Bun", async () => {
    const root = makeTree("nowhere");
    rmSync(join(root, "bin/node"), { force: true });
    const result = await launch(root, ARGUMENTS, process.execPath);
    expect(result).toEqual({ stdout: `${JSON.stringify(ARGUMENTS)}\n`, stderr: "", code: 0 });
  });
});

describe("the bundled entry", () => {
  const bundles = (root: string): string[] => {
    const folder = join(root, "node_modules/.cache/millrace");
    return existsSync(folder) ? readdirSync(folder).sort() : [];
  };

  test("is built once and used again", async () => {
    const root = makeTree("linked");
    await launch(root, [], process.execPath);
    const [first] = bundles(root);
    const path = join(root, "node_modules/.cache/millrace", first!, "main.js");
    writeFileSync(path, "console.log('from the bundle');\n");
    expect((await launch(root, [], process.execPath)).stdout).toBe("from the bundle\n");
    expect(bundles(root)).toEqual([first!]);
  });

  test("is never stale, though size and time of a source stay the same", async () => {
    const root = makeTree("linked", "console.log('old');\n");
    const source = join(root, "engine/cli/main.ts");
    utimesSync(source, 500_000_000, 500_000_000);
    expect((await launch(root, [], process.execPath)).stdout).toBe("old\n");
    writeFileSync(source, "console.log('new');\n");
    utimesSync(source, 500_000_000, 500_000_000);
    expect((await launch(root, [], process.execPath)).stdout).toBe("new\n");
    expect(bundles(root)).toHaveLength(1);
  });

  test("takes the place of earlier ones, and of nothing else that lies there", async () => {
    const root = makeTree("linked");
    const folder = join(root, "node_modules/.cache/millrace");
    for (const name of ["0123456789abcdef01234567", "notes"]) mkdirSync(join(folder, name), { recursive: true });
    await launch(root, [], process.execPath);
    expect(bundles(root)).toEqual([expect.stringMatching(/^[0-9a-f]{24}$/), "notes"]);
    expect(bundles(root)).not.toContain("0123456789abcdef01234567");
  });

  test("stays when npx has set the launcher's mode", async () => {
    const root = makeTree("linked");
    await launch(root, [], process.execPath);
    const before = bundles(root);
    chmodSync(join(root, "engine/cli/launcher.mjs"), 0o755);
    await launch(root, [], process.execPath);
    expect(bundles(root)).toEqual(before);
  });

  test.skipIf(process.platform !== "linux")("stays while a program runs from it, though the sources have changed", async () => {
    const root = makeTree("linked", "console.log('runs'); setInterval(() => {}, 1000);\n");
    await using running = spawnLauncher(root, [], process.execPath);
    await running.stdout.getReader().read();
    const [used] = bundles(root);
    writeFileSync(join(root, "engine/cli/main.ts"), "console.log('new');\n");
    expect((await launch(root, [], process.execPath)).stdout).toBe("new\n");
    expect(bundles(root)).toContain(used!);
  });

  test("is the broker alone for serve, and hands any other command over", async () => {
    const root = makeTree("linked", "console.log('every command');\n");
    const runsServe = "export const runProcess = async (table) => console.log((await table.serve()).name);\n";
    writeFileSync(join(root, "engine/tools/shell/process.ts"), runsServe);
    expect((await launch(root, ["serve"], process.execPath)).stdout).toBe("a broker\n");
    const folder = join(root, "node_modules/.cache/millrace", bundles(root)[0]!);
    expect(readFileSync(join(folder, "serve.js"), "utf8")).not.toContain("every command");
    expect((await launch(root, ["topics", "serve"], process.execPath)).stdout).toBe("every command\n");
  });

  test("has what a broker requires later in a part of its own, and each source once", async () => {
    const root = makeTree("linked");
    const write = (name: string, text: string) => writeFileSync(join(root, "engine/cli", name), text);
    write("../tools/shell/process.ts", "export const runProcess = async (table) => console.log((await table.serve()).name());\n");
    write("serve/thing.ts", "export class Thing {}\nexport const unused = 1;\n");
    write("serve/later.ts", `import { Thing } from "./thing.ts";
      export const nameOf = (thing) => thing instanceof Thing ? "one Thing" : "two of them";\n`);
    write("serve/serve.ts", `import { Thing } from "./thing.ts";
      export const serveCommand = { name: () => require("./later.ts").nameOf(new Thing()) };\n`);
    expect((await launch(root, ["serve"], process.execPath)).stdout).toBe("one Thing\n");
    const folder = join(root, "node_modules/.cache/millrace", bundles(root)[0]!);
    expect(readFileSync(join(folder, "serve.js"), "utf8")).not.toContain("two of them");
    expect(readFileSync(join(folder, "later.js"), "utf8")).toContain("two of them");
  });

  test("keeps what each source sees of its own place", async () => {
    const root = makeTree("linked", "import { here } from '../../native/place.ts';\nconsole.log(here);\n");
    writeFileSync(join(root, "native/place.ts"), "export const here = import.meta.dir;\n");
    expect((await launch(root, [], process.execPath)).stdout).toBe(`${join(root, "native")}\n`);
  });

  test("requires the packages that its sources see, though others of their name lie above", async () => {
    const root = makeTree("linked", "console.log(require(\"codec\").whose, require(\"node:path\").sep);\n");
    for (const [folder, whose] of [["node_modules", "others"], ["engine/node_modules", "ours"]]) {
      mkdirSync(join(root, folder!, "codec"), { recursive: true });
      writeFileSync(join(root, folder!, "codec/index.js"), `exports.whose = "${whose}";\n`);
    }
    expect((await launch(root, [], process.execPath)).stdout).toBe("ours /\n");
  });

  test("gives way to the sources where it cannot be built", async () => {
    const root = makeTree("linked");
    writeFileSync(join(root, "node_modules/.cache"), "in the way");
    expect((await launch(root, ["x"], process.execPath)).stdout).toBe("[\"x\"]\n");
    expect(readFileSync(join(root, "node_modules/.cache"), "utf8")).toBe("in the way");
  });
});
