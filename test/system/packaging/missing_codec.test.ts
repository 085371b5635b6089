/** An installation without the codecs' binaries says so at startup, and does not call a client's records damaged. */
import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";
import { Program, freePort, run } from "../../support/programs/process.ts";

const ROOT = join(import.meta.dir, "../../..");
const root = mkdtempSync(join(tmpdir(), "millrace-codec-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

/** Like `npm install --omit=optional`, for snappy alone. */
function installWithoutSnappyBinary(): void {
  for (const path of ["engine", "native", "package.json"])
    cpSync(join(ROOT, path), join(root, path), { recursive: true });
  mkdirSync(join(root, "node_modules"));
  for (const name of readdirSync(join(ROOT, "node_modules"))) {
    const from = join(ROOT, "node_modules", name);
    const to = join(root, "node_modules", name);
    if (name === "snappy") cpSync(from, to, { recursive: true });
    else if (name !== "@napi-rs" && !name.startsWith(".")) symlinkSync(from, to);
  }
}

test("a codec that cannot be loaded", async () => {
  installWithoutSnappyBinary();
  const port = String(freePort());
  const serve = ["serve", "--dir", join(root, "data"), "--port", port, "--page-port", "off"];
  // The native library can check snappy batches without the codec.
  const node = Program.start([process.execPath, "--no-install", join(root, "engine/cli/main.ts"), ...serve], {
    env: { MILLRACE_NATIVE: "off" },
  });
  await node.waitFor(/warn .*cannot load its snappy codec/, 120_000);
  const produce = [process.execPath, MAIN, "produce", "-b", `127.0.0.1:${port}`, "--topic", "t", "--compression"];
  const input = `${"x".repeat(2000)}\n`;
  expect((await run([...produce, "lz4"], { input })).code).toBe(0);
  const refused = await run([...produce, "snappy"], { input });
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("cannot load its snappy codec")]);
  expect(await node.stop()).toBe(0);
  expect(node.output).not.toMatch(/damaged|its lz4 codec/);
}, 300_000);
