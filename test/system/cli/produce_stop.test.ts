/** Tests Ctrl-C while `millrace produce` has unacknowledged lines. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort } from "../../support/programs/process.ts";
import { until } from "../../support/broker/harness.ts";
import { MAIN, cliWorld, printed } from "../../support/cli/harness.ts";

const WAIT_MS_MAX = 60_000;
const root = mkdtempSync(join(tmpdir(), "millrace-produce-stop-"));
const world = cliWorld();
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("it says what is not written, and a second one leaves without it", async () => {
  const port = String(freePort());
  const at = ["--bootstrap-server", `127.0.0.1:${port}`, "--topic", "t"];
  const broker = Program.start([process.execPath, MAIN, "serve", "--port", port, "--dir", join(root, "data")]);
  await broker.waitFor(/millrace ready/, WAIT_MS_MAX);
  await printed(["topics", "--create", ...at]);
  const producer = Program.start([process.execPath, MAIN, "produce", ...at], { stdin: "pipe" });
  producer.write("a\n");
  expect(await printed(["consume", ...at, "--from-beginning", "--max-messages", "1"])).toBe("a\n");
  await broker.kill();
  producer.write("b\nc\n");
  await producer.waitFor(/: trying again/, WAIT_MS_MAX);
  producer.signal("SIGINT");
  await producer.waitFor(/not written yet: 2 lines: sending; press Ctrl-C again to exit/, WAIT_MS_MAX);
  // One key press may deliver SIGINT twice, so the command counts only a later signal as a second Ctrl-C.
  let code: number | null = null;
  void producer.exited.then((exitCode) => (code = exitCode));
  await until(() => {
    if (code === null) producer.signal("SIGINT");
    return code !== null;
  }, "a second Ctrl-C ended it");
  expect(code as number | null).toBe(130);
  expect(producer.output).toContain("left, not written yet: 2 lines (1 record was acknowledged before)");
}, 180_000);

test("a file that was not read to its end is no success, and no line of it is cut", async () => {
  const file = join(root, "long.txt");
  const line = "x".repeat(999);
  writeFileSync(file, `${line}\n`.repeat(100_000));
  const at = [...world.at, "--topic", "long"];
  const slowly = ["--batch-size", "1000"]; // a request a line
  await printed(["topics", "--create", ...at]);
  const producer = Program.start([process.execPath, MAIN, "produce", ...at, ...slowly, file]);
  const end = async () => Number((await printed(["get-offsets", ...at])).split(":")[2]);
  while ((await end()) === 0);
  producer.signal("SIGINT");
  expect(await producer.exited).toBe(1);
  const [, count] = /only the first ([\d,]+) lines of /.exec(producer.output)!;
  const records = Number(count!.replaceAll(",", ""));
  expect(records).toBe(await end());
  const last = ["consume", ...at, "--offset", "-1", "--exit-at-end"];
  expect(await printed(last)).toBe(`${line}\n`);
}, 180_000);
