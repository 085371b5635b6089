/**
 * Writes the archive of the library-only package from a built clone, and prints its path.
 *
 *   npm run pack:lib -- [FOLDER]      (default: the root of the clone)
 *   bun run pack:lib [FOLDER]
 */
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import * as api from "../embed/index.ts";
import { LATER_FILE, PLAIN_FIRST_FILE, bundleInPlaceOfSources } from "./bun_bundles.ts";
import { libraryManifest } from "./library_manifest.ts";

const ROOT = join(import.meta.dir, "../..");
/** The engine's sources would add 10 MiB. */
const CONTENTS: readonly string[] = [
  "engine/embed/**/*.{cjs,d.ts,d.cts}",
  "engine/embed/**/{bun,bun_bundle}.ts",
  "native/*.{c,h}",
  "prebuilt/*",
  "{LICENSE,README.md,CHANGELOG.md}",
];
/** It would add 6 MiB, and a database does not need it. */
const LATER_BYTECODE = join("prebuilt", `${LATER_FILE}.jsc`);

const destination = resolve(process.argv[2] ?? ROOT);
mkdirSync(destination, { recursive: true });
const stage = mkdtempSync(join(tmpdir(), "millrace-lib-"));
try {
  for (const path of CONTENTS.flatMap((pattern) => [...new Bun.Glob(pattern).scanSync(ROOT)])) {
    if (path !== LATER_BYTECODE) cpSync(join(ROOT, path), join(stage, path));
  }
  await bundleInPlaceOfSources(join(stage, "prebuilt"));
  const generated = {
    "engine/embed/entry.ts": `export { ${Object.keys(api).join(", ")} } from "../../prebuilt/${PLAIN_FIRST_FILE}";\n`,
    "engine/embed/testing/entry.ts":
      "export { testBroker, testDatabase } from " + `"../../../prebuilt/${PLAIN_FIRST_FILE}";\n`,
    "package.json": `${JSON.stringify(libraryManifest(), null, 2)}\n`,
  };
  for (const [path, text] of Object.entries(generated)) writeFileSync(join(stage, path), text);
  const command = [process.execPath, "pm", "pack", "--quiet", "--destination", destination];
  const packed = Bun.spawnSync(command, { cwd: stage, stderr: "inherit" });
  if (packed.success) process.stdout.write(`${resolve(destination, packed.stdout.toString().trim())}\n`);
  else process.exitCode = 1;
} finally {
  rmSync(stage, { recursive: true, force: true });
}
