/** Tests `import "millrace"` under Bun, across --hot reloads, in a Worker, and on outdated runtimes. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requireBun } from "../../../engine/embed/bun_version.ts";
import * as api from "../../../engine/embed/index.ts";
import { freePort, hasProgram, Program, run } from "../../support/programs/process.ts";

const ROOT = join(import.meta.dir, "../../..");
const WAIT_MS_MAX = 120_000;

const folders: string[] = [];
afterAll(async () => {
  await Program.killAll();
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

/** A folder in which the package is installed, with these files. */
function project(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), "millrace-import-"));
  folders.push(folder);
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules/millrace"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

describe("under bun --hot", () => {
  const program = (round: string, port: number): string => `
    import { KafkaError, openLog, startBroker } from "millrace";
    const log = await openLog({ dir: "./data", topic: "t", flush: "os" });
    const broker = await startBroker({ dir: "./data", port: ${port} });
    const offset = await log.append({ value: "x" });
    const error = await log.read({ from: 1000 }).next().catch((error) => error);
    console.log("${round}:", offset, error instanceof KafkaError, "port", broker.port);`;

  test("a program that is loaded again goes on with its log and its broker", async () => {
    const cwd = project({ "app.ts": program("first", 0) });
    const running = Program.start([process.execPath, "--hot", "app.ts"], { cwd });
    const [, port] = await running.waitFor(/first: 0 true port (\d+)/, WAIT_MS_MAX);
    writeFileSync(join(cwd, "app.ts"), program("second", 0));
    await running.waitFor(new RegExp(`second: 1 true port ${port}\\b`), WAIT_MS_MAX);
    // The options change but the address does not, so the previous broker releases it.
    writeFileSync(join(cwd, "app.ts"), program("third", Number(port)));
    await running.waitFor(/third: 2|in use/, WAIT_MS_MAX);
    await running.kill();
  });

  test("code that is first used after a reload belongs to the running engine", async () => {
    const cwd = project({ "app.ts": program("first", 0) });
    const running = Program.start([process.execPath, "--hot", "app.ts"], { cwd, env: { TMPDIR: cwd } });
    await running.waitFor(/first: 0 true/, WAIT_MS_MAX);
    const withClient = `
      import { UsageError } from "millrace";
      import { testBroker } from "millrace/testing";
      import { producerAt } from ${JSON.stringify(join(ROOT, "test/support/testing/clients.ts"))};
      const broker = await testBroker({ brokers: 2, topics: { t: 1 } });
      const producer = await producerAt(broker.brokers, { transactionalId: "id" });
      const transaction = await producer.transaction();
      await transaction.send({ topic: "t", messages: [{ value: "sent" }] });
      await transaction.commit();
      const [{ value }] = await broker.waitForRecords("t", 1, { timeoutMs: ${WAIT_MS_MAX} });
      console.log("second:", value, await broker.records("missing").catch((error) => error instanceof UsageError));`;
    writeFileSync(join(cwd, "app.ts"), withClient);
    expect((await running.waitFor(/second: (.*)\n/, WAIT_MS_MAX))[1]).toBe("sent true");
    await running.kill();
  });

  test.each(["openDatabase", "connect"])("with %s, no worker of an earlier load takes a job", async (open) => {
    const withWorker = (round: string): string => `
      import { ${open} } from "millrace";
      const queue = await (await ${open}("./data")).queue("jobs");
      await globalThis.worker?.closed;
      const seen = [];
      globalThis.worker = await queue.work(({ value }) => {
        if (seen.push(value) === 20) console.log("${round}:", ...new Set(seen));
      });
      for (let count = 0; count < 20; count++) await queue.add("${round}");`;
    const cwd = project({ "app.ts": withWorker("first") });
    const running = Program.start([process.execPath, "--hot", "app.ts"], { cwd });
    for (const round of ["first", "second", "third"]) {
      if (round !== "first") writeFileSync(join(cwd, "app.ts"), withWorker(round));
      await running.waitFor(new RegExp(`${round}: .*\n`), WAIT_MS_MAX);
    }
    await running.kill();
    expect(running.output.match(/\w+: .*/g)).toEqual(["first: first", "second: second", "third: third"]);
  });

  test("a test broker gets its port back, and has the errors of the library", async () => {
    const port = freePort();
    const withKit = (round: string): string => `
      import { UsageError } from "millrace";
      import { testBroker } from "millrace/testing";
      const broker = await testBroker({ port: ${port} }).catch((error) => console.log("${round}:", error.message));
      console.log("${round}:", await broker.records("missing").catch((error) => error instanceof UsageError));`;
    const cwd = project({ "app.ts": withKit("first") });
    const running = Program.start([process.execPath, "--hot", "app.ts"], { cwd, env: { TMPDIR: cwd } });
    await running.waitFor(/first: true/, WAIT_MS_MAX);
    writeFileSync(join(cwd, "app.ts"), withKit("second"));
    expect((await running.waitFor(/second: (.*)\n/, WAIT_MS_MAX))[1]).toBe("true");
    await running.kill();
  });
});

test("a test broker that is never closed leaves nothing in the temporary folder", async () => {
  const cwd = project({
    "app.ts": 'import { testBroker } from "millrace/testing"; await testBroker({ brokers: 2 }); process.exit(3);',
  });
  expect((await run([process.execPath, "app.ts"], { cwd, env: { TMPDIR: cwd } })).code).toBe(3);
  expect(readdirSync(cwd).filter((name) => name.startsWith("millrace-test-"))).toEqual([]);
});

test("a second thread is told that its own process holds the directory", async () => {
  const cwd = project({
    "app.ts": `
      import { openLog } from "millrace";
      const open = () => openLog({ dir: "./data", topic: "t", flush: "os" });
      if (Bun.isMainThread) {
        await using log = await open();
        const worker = new Worker(import.meta.url);
        console.log(await new Promise((resolve) => { worker.onmessage = ({ data }) => resolve(data); }));
        worker.terminate();
      } else {
        postMessage(await open().then(() => "opened", ({ code, message }) => code + " " + message));
      }`,
  });
  const { stderr, stdout } = await run([process.execPath, "app.ts"], { cwd });
  expect(stderr).toBe("");
  expect(stdout).toMatch(/^LOCKED \.\/data is held by another thread of this process.*readOnly\n$/);
});

test("a Bun that is too old is refused, with what to do", () => {
  for (const version of [Bun.version, "1.4.0", "1.10.0", "2.0.0"]) requireBun(version);
  for (const version of ["1.3.14", "1.0.0"]) {
    expect(() => requireBun(version)).toThrow(`this is ${version}: run \`bun upgrade\`, or start`);
  }
});

describe.skipIf(!hasProgram("node"))("under a runtime that is too old", () => {
  const names = Object.keys(api).join(", ");
  const ADVICE = "upgrade it, or start this program with `npx bun FILE`";

  test.each([
    [
      { node: "20.20.2" },
      `import { ${names} } from "millrace";`,
      `needs Node.js 26 or newer, this is 20.20.2: ${ADVICE}`,
    ],
    [
      { node: "24.14.0" },
      'import { testBroker } from "millrace/testing";',
      `needs Node.js 26 or newer, this is 24.14.0: ${ADVICE}`,
    ],
    [{ node: "25.7.0" }, 'require("millrace");', `needs Node.js 26 or newer, this is 25.7.0: ${ADVICE}`],
    [
      { node: "24.2.0", deno: "2.5.7" },
      'require("millrace");',
      "needs Deno 2.8 or newer, this is 2.5.7: run `deno upgrade`",
    ],
  ])("%j is told what to do", async (versions, text, message) => {
    const file = text.startsWith("import") ? "app.mjs" : "app.cjs";
    const pretend = `Object.defineProperty(process, "versions", { value: ${JSON.stringify(versions)} });`;
    const { code, stderr } = await run(["node", "-r", "./old.cjs", file], {
      cwd: project({ [file]: text, "old.cjs": pretend }),
    });
    expect(code).toBe(1);
    expect(stderr).toContain(message);
    expect(stderr).not.toMatch(/^ +at /m);
  });
});
