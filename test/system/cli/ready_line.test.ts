/** The example command that `serve` prints works when copied verbatim. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";

const ROOT = join(import.meta.dir, "../../..");
const root = mkdtempSync(join(tmpdir(), "millrace-ready-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test("also where there is Bun and no npx", async () => {
  for (const name of ["bun", "sh"]) symlinkSync(name === "bun" ? process.execPath : "/bin/sh", join(root, name));
  // npm passes the path of Node.js to its child processes, and Bun would use that path.
  const inherited = Object.entries(process.env).filter(([name]) => name !== "NODE" && !name.startsWith("npm_"));
  const env = { ...Object.fromEntries(inherited), PATH: root };
  const args = ["serve", "--port", "0", "--dir", join(root, "data")];
  const broker = Bun.spawn([process.execPath, MAIN, ...args], { env, stdout: "pipe", stderr: "ignore" });
  let said = "";
  for await (const chunk of broker.stdout) if ((said += new TextDecoder().decode(chunk)).includes("first\n")) break;
  const [, command] = /^try: {2}echo hello \| (.*)$/m.exec(said)!;
  const copied = Bun.spawn(["/bin/sh", "-c", `echo hello | ${command}`], { cwd: ROOT, env, stderr: "pipe" });
  const error = await new Response(copied.stderr).text();
  expect(await copied.exited, error).toBe(0);
  broker.kill("SIGTERM");
  expect(await broker.exited).toBe(0);
}, 180_000);
