/**
 * Tests the release artifacts: the libraries in the `npm pack` tarball, and the single executable that the Dockerfile
 * builds. The executable runs here without its sources, a compiler or anything else in PATH.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../support/node/nodes.ts";
import { SOON, TieredTopic, linesOf } from "../../support/objects/tiered_topic.ts";
import { Site } from "../../support/ui/site.ts";
import { scrape } from "../../support/scrape.ts";
import { Program, freePort, freePorts, hasProgram, mustRun, run } from "../../support/programs/process.ts";

const ROOT = join(import.meta.dir, "../../..");
const HAS_COMPILER = hasProgram("cc");
const HAS_BOTH = hasProgram("zig") || (hasProgram("aarch64-linux-gnu-gcc") && hasProgram("x86_64-linux-gnu-gcc"));
if (!HAS_BOTH) console.log("skipped: the library for the other processor needs a cross compiler or zig");

const root = mkdtempSync(join(tmpdir(), "millrace-packages-"));
const FILE = join(root, "millrace");
const BARE = { cwd: root, env: { PATH: "/nowhere", XDG_CACHE_HOME: join(root, "cache"), TMPDIR: join(root, "tmp") } };

beforeAll(async () => {
  const clone = join(root, "clone");
  for (const name of readFileSync(join(ROOT, ".dockerignore"), "utf8")
    .match(/(?<=^!).+/gm)!
    .concat(".gitignore")) {
    cpSync(join(ROOT, name), join(clone, name), { recursive: true });
  }
  symlinkSync(join(ROOT, "node_modules"), join(clone, "node_modules"));
  const archive = (await mustRun(["npm", "pack", "--silent"], { cwd: clone })).stdout.trim();
  await mustRun(["tar", "xf", join(clone, archive)], { cwd: root });
  await mustRun(["npm", "run", "compile"], { cwd: clone, env: { MILLRACE_COMMIT: "0123456789abcdef" } });
  renameSync(join(clone, "build/millrace"), FILE);
  rmSync(clone, { recursive: true });
  mkdirSync(BARE.env.TMPDIR);
  writeFileSync(join(root, ".env"), "MILLRACE_NATIVE=off\n"); // of somebody else
}, 600_000);
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const started: Program[] = [];

async function serve(...flags: (string | number)[]): Promise<Program> {
  const node = Program.start([FILE, "serve", ...flags.map(String)], BARE);
  started.push(node);
  await node.waitFor(/^millrace ready/m, 120_000);
  return node;
}

async function millrace(line: string, input = ""): Promise<string> {
  const { code, stderr, stdout } = await run([FILE, ...line.split(" ")], { ...BARE, input });
  expect(code, [line, stderr, ...started.slice(-3).map((node) => node.output)].join("\n")).toBe(0);
  return stdout;
}

test.skipIf(!HAS_BOTH)("the archive has a library for each processor, which asks for no C library", () => {
  const folder = join(root, "package/prebuilt");
  const libraries = readdirSync(folder)
    .filter((name) => name.endsWith(".so"))
    .sort()
    .map((name) => readFileSync(join(folder, name)));
  const MACHINE_AT = 18;
  const ARM64 = 183;
  const X64 = 62;
  expect(libraries.map((bytes) => bytes.readUInt16LE(MACHINE_AT))).toEqual([ARM64, X64]);
  for (const bytes of libraries)
    expect(bytes.toString("latin1").match(/libc\.|GLIBC|ld-linux|__aarch64_\w+/)?.[0]).toBeUndefined();
});

test.skipIf(!HAS_COMPILER)("the package loads its library without a compiler", async () => {
  const script = 'console.log(require("./package/native/native.ts").loadNative("cc").build)';
  expect((await mustRun([process.execPath, "-e", script], BARE)).stdout).toBe("cc\n");
});

test("the executable names the commit that its build was given", async () => {
  expect((await mustRun([FILE, "--version"], BARE)).stdout).toEndWith(" (01234567)\n");
});

test("one file: every codec, in and out and packed anew by the broker; metrics; the image's health check", async () => {
  const port = freePort();
  const metricsPort = freePort();
  const node = await serve("--dir", "one", "--port", port, "--metrics-port", metricsPort);
  if (HAS_COMPILER) expect(node.output).toContain(" native=cc ");
  const codecs = ["gzip", "snappy", "lz4", "zstd"];
  for (const [index, codec] of codecs.entries()) {
    const at = `--bootstrap-server 127.0.0.1:${port} --topic ${codec}`;
    await millrace(`topics ${at} --create --config compression.type=${codecs.at(index - 1)}`);
    await millrace(`produce ${at} --compression ${codec}`, "안녕\n".repeat(100));
    expect(await millrace(`consume ${at} --from-beginning --exit-at-end`)).toBe("안녕\n".repeat(100));
  }
  expect((await scrape(metricsPort)).get("kafka_server_brokertopicmetrics_messagesin_total")).toBe(400);
  const check = /^HEALTHCHECK .*?(\[.*)$/m.exec(readFileSync(join(ROOT, "Dockerfile"), "utf8"))![1]!;
  await mustRun(JSON.parse(check.replace("millrace", FILE).replace("9644", String(metricsPort))) as string[]);
  expect(await node.stop()).toBe(0);
  await millrace("check --strict one");
  expect(await millrace("--help")).toContain("serve"); // loads every command
});

test("one file: tiered storage has its thread", async () => {
  const port = freePort();
  const node = await serve("--dir", "tiered", "--port", port, "--remote", join(root, "remote"), ...SOON);
  const topic = await new TieredTopic({ address: `127.0.0.1:${port}` }).create();
  await topic.produce(linesOf(0, 4000));
  await topic.untilLocalFrom(2000);
  expect(await topic.consume()).toEqual(linesOf(0, 4000));
  expect(await node.stop()).toBe(0);
  expect(node.output).not.toContain("Worker");
});

test("one file: the web UI", async () => {
  const node = await serve("--dir", "page", "--port", 0);
  const site = new Site(node.output);
  expect(await (await fetch(site.url)).text()).toContain("page.js");
  expect((await (await fetch(`${site.url}page.js`)).text()).length).toBeGreaterThan(10_000);
  await site.create("by-page");
  expect(await millrace(`topics --bootstrap-server ${site.broker} --list`)).toBe("by-page\n");
  expect(await node.stop()).toBe(0);
});

test("one file: certificates, TLS and a password", async () => {
  const port = freePort();
  await millrace(`secure keys --host localhost --port ${port}`); // every later node would take ./secure
  const node = await serve(
    "--dir",
    "safe",
    "--config",
    "keys/server.properties",
    "--set",
    `listeners=SASL_SSL://127.0.0.1:${port}`,
  );
  const at = `--bootstrap-server localhost:${port} --command-config keys/client.properties --topic t`;
  await millrace(`produce ${at}`, "secret\n");
  expect(await millrace(`consume ${at} --from-beginning --exit-at-end`)).toBe("secret\n");
  expect(await node.stop()).toBe(0);
});

test("one file: three nodes, of which one is the active controller", async () => {
  const ports = freePorts(3);
  const metricsPorts = freePorts(3);
  for (const [index, port] of ports.entries()) {
    const joins = index === 0 ? [] : ["--join", `127.0.0.1:${ports[0]}`];
    await serve(
      "--dir",
      `node-${index}`,
      "--port",
      port,
      "--controller-port",
      freePort(),
      "--metrics-port",
      metricsPorts[index]!,
      ...joins,
    );
  }
  const at = `--bootstrap-server 127.0.0.1:${ports[2]} --topic t`;
  await millrace(`topics ${at} --create --replication-factor 3`);
  await millrace(`produce ${at}`, "thrice\n");
  expect(await millrace(`consume ${at} --from-beginning --exit-at-end`)).toBe("thrice\n");
  const isActive = async (port: number) =>
    (await scrape(port)).get("kafka_controller_kafkacontroller_activecontrollercount");
  await eventually(
    () => Promise.all(metricsPorts.map(isActive)),
    (counts) => counts.sort().join() === "0,0,1",
  );
});
