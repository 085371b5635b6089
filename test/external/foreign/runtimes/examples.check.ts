/** Runs the programs of the README and of docs/embedding.md on the oldest Node.js that they name. */
import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { blocksOf, readPage } from "../../../support/docs/pages.ts";
import { millrace } from "../../../support/programs/millrace.ts";
import { mustRun } from "../../../support/programs/process.ts";
import { NODE_22, RUNTIME_ENV, installProject, installRuntimes, pack } from "../../../support/runtimes/runtimes.ts";

setDefaultTimeout(900_000);

const base = mkdtempSync(join(tmpdir(), "millrace-examples-"));
const cwd = join(base, "project");

beforeAll(async () => {
  await installRuntimes();
  await installProject(cwd, await pack(base));
});
afterAll(() => rmSync(base, { recursive: true, force: true }));

async function outputOf(file: string, text: string): Promise<string> {
  writeFileSync(join(cwd, file), text);
  const flags = file.endsWith(".mts") ? ["--experimental-strip-types"] : [];
  return (await mustRun([...NODE_22.command, ...flags, file], { cwd, env: RUNTIME_ENV })).stdout;
}

test("the README's example runs as plain JavaScript", async () => {
  const [example] = blocksOf(readPage("README.md"), "ts");
  expect(await outputOf("app.mjs", example!.text)).toBe("0 { type: 'signed up' }\n");
});

test("the examples of docs/embedding.md run in order", async () => {
  const outputs: string[] = [];
  for (const { text } of blocksOf(readPage("docs/embedding.md"), "ts")) outputs.push(await outputOf("app.mts", text));
  expect(outputs.join("")).toMatch(/^paid\n0 placed\n1 paid\nsend invoice\nstop\n\S+ serves jobs and orders\n$/);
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
