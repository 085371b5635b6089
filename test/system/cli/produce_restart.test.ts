/** `millrace produce` outlives its broker: what was not acknowledged is sent again, and is there once. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort } from "../../support/programs/process.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";

const READY_MS_MAX = 60_000;
const root = mkdtempSync(join(tmpdir(), "millrace-restart-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("records that a killed broker did not acknowledge are sent to the next one", async () => {
  const port = String(freePort());
  const at = ["--bootstrap-server", `127.0.0.1:${port}`, "--topic", "t"];
  const serve = async (): Promise<Program> => {
    const command = [process.execPath, MAIN, "serve", "--port", port, "--dir", join(root, "data")];
    const broker = Program.start(command);
    await broker.waitFor(/millrace ready/, READY_MS_MAX);
    return broker;
  };
  const first = await serve();
  await printed(["topics", "--create", ...at]);
  const producer = Program.start([process.execPath, MAIN, "produce", ...at], { stdin: "pipe" });
  producer.write("a\n");
  const consume = ["consume", ...at, "--from-beginning"];
  expect(await printed([...consume, "--max-messages", "1"])).toBe("a\n");
  await first.kill();
  producer.write("b\n");
  await producer.waitFor(/: trying again/, READY_MS_MAX);
  producer.write("c\n");
  const second = await serve();
  expect(await printed([...consume, "--max-messages", "3"])).toBe("a\nb\nc\n");
  producer.signal("SIGINT");
  expect(await producer.exited).toBe(0);
  expect(await printed([...consume, "--exit-at-end"])).toBe("a\nb\nc\n");
  expect(await second.stop()).toBe(0);
}, 180_000);
