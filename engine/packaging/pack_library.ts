/**
 * Writes the archive of the library-only package from a built clone, and prints its path.
 *
 *   npm run pack:lib -- [FOLDER]      (default: the root of the clone)
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { BUN_BUNDLE } from "../embed/bun_bundle.ts";
import { libraryManifest } from "./library_manifest.ts";

const ROOT = join(import.meta.dir, "../..");
/** Bun runs the sources, because its bytecode would add 15 MiB; Node.js and Deno load prebuilt/. */
const CONTENTS: readonly string[] = ["engine", "native", "prebuilt", "LICENSE", "README.md", "tsconfig.json"];
const COMMAND_ONLY = ["cli", "packaging", "tools/shell", "tools/admin", "tools/bench", "tools/images"].map((folder) =>
  join(ROOT, "engine", folder),
);

const destination = resolve(process.argv[2] ?? ROOT);
mkdirSync(destination, { recursive: true });
const stage = mkdtempSync(join(tmpdir(), "millrace-lib-"));
try {
  for (const name of CONTENTS) {
    cpSync(join(ROOT, name), join(stage, name), {
      recursive: true,
      filter: (path: string) => !COMMAND_ONLY.includes(path) && !path.includes(BUN_BUNDLE),
    });
  }
  writeFileSync(join(stage, "package.json"), `${JSON.stringify(libraryManifest(), null, 2)}\n`);
  const packed = Bun.spawnSync(["npm", "pack", "--loglevel=error", stage], { cwd: destination, stderr: "inherit" });
  if (packed.success) process.stdout.write(`${join(destination, packed.stdout.toString().trim())}\n`);
  else process.exitCode = 1;
} finally {
  rmSync(stage, { recursive: true, force: true });
}
