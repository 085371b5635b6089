/** The examples of docs/develop/testing.md, in a project that has installed the archive of `npm pack`. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { devDependencies } from "../../../package.json";
import { PAGE_TIMEOUT_MS, ROOT, WHY_NOT, blocksOf, readPage } from "../../support/docs/pages.ts";
import { writeManifest } from "../../support/programs/manifest.ts";
import { hasProgram, mustRun, run } from "../../support/programs/process.ts";

const HAS_OTHERS = hasProgram("python3") && hasProgram("kcat");
if (WHY_NOT !== null) console.error(`skipped: the installed test kit: ${WHY_NOT} on this machine`);
if (!HAS_OTHERS) console.error("skipped: the test kit from Python: no python3 or no kcat on this machine");

describe.skipIf(WHY_NOT !== null)("millrace/testing, installed", () => {
  const cwd = mkdtempSync(join(tmpdir(), "millrace-installed-"));
  const must = (...command: string[]) => mustRun(command, { cwd, timeoutMs: PAGE_TIMEOUT_MS });
  const example = (language: string) => blocksOf(readPage("docs/develop/testing.md"), language)[0]!.text;
  beforeAll(async () => {
    const archive = (await must("npm", "pack", "--silent", "--ignore-scripts", ROOT)).stdout.trim();
    writeManifest(cwd, { type: "module" });
    const others = (["kafkajs", "bun-types"] as const).map((name) => `${name}@${devDependencies[name]}`);
    await must("npm", "install", "--prefer-offline", "--no-audit", "--no-fund", `./${archive}`, ...others);
  }, PAGE_TIMEOUT_MS);
  afterAll(() => rmSync(cwd, { recursive: true, force: true }), PAGE_TIMEOUT_MS);

  test(
    "passes in bun:test, and has types",
    async () => {
      writeFileSync(join(cwd, "example.test.ts"), example("ts"));
      writeFileSync(join(cwd, "wrong.ts"), example("ts").replace("NOT_ENOUGH_REPLICAS", "NO_SUCH_ERROR"));
      expect((await must(process.execPath, "test", "--timeout", "120000")).stderr).toContain("2 pass");
      const tsc = [
        process.execPath,
        join(ROOT, "node_modules/typescript/bin/tsc"),
        "--noEmit",
        "--strict",
        "--skipLibCheck",
      ];
      const { stdout } = await run(
        [...tsc, "--module", "nodenext", "--types", "bun-types", "example.test.ts", "wrong.ts"],
        { cwd },
      );
      expect(stdout).toMatch(/^wrong\.ts.*NO_SUCH_ERROR.*\n$/);
    },
    PAGE_TIMEOUT_MS,
  );

  test.skipIf(!HAS_OTHERS)(
    "serves Python and librdkafka",
    async () => {
      expect((await must("python3", "-c", example("python"))).code).toBe(0);
    },
    PAGE_TIMEOUT_MS,
  );
});
