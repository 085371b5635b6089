/**
 * Bundles the engine for Node.js and Deno, which reject TypeScript in node_modules. One CommonJS file serves `import`,
 * `require` and jest. Each file in a `bun` folder is replaced by its counterpart in `nodejs`.
 */
import { renameSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../../..");
const THREAD_FILE = "thread.cjs";

/** Captures the real timers, so a test's fake timers do not affect the engine. Deno's global ones lack `unref`. */
const PRELUDE = [
  '"use strict";',
  'const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = require("node:timers");',
  "const { nextTick: runtimeNextTick } = process, { performance, queueMicrotask } = globalThis;",
  // The bundler would replace `__dirname` with a path on the build machine.
  "const dirOfBundle = __dirname;",
].join("\n");

export interface BundleOptions {
  readonly entry: string;
  readonly outFile: string;
  readonly plugins?: readonly BunPlugin[];
}

export async function bundleForNodejs({ entry, outFile, plugins = [] }: BundleOptions): Promise<void> {
  const { outputs } = await Bun.build({
    entrypoints: [entry],
    root: ROOT,
    target: "node",
    format: "cjs",
    packages: "external",
    banner: PRELUDE,
    define: { "process.nextTick": "runtimeNextTick" },
    plugins: [...plugins, twins(dirname(outFile))],
  });
  const temporary = `${outFile}.${process.pid}`;
  await Bun.write(temporary, outputs[0]);
  renameSync(temporary, outFile);
}

function twins(outFolder: string): BunPlugin {
  return {
    name: "twins",
    setup(building) {
      building.onResolve({ filter: /^\.\.?\/(.*\/)?bun\/\w+\.ts$/ }, ({ importer, path }) => ({
        path: join(dirname(importer), path.replace(/\bbun\/(?=\w+\.ts$)/, "nodejs/")),
      }));
      // Source paths become relative to the bundle, so they resolve wherever the package is installed.
      building.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
        const place = (target: string) =>
          `require("node:path").join(dirOfBundle, ${JSON.stringify(relative(outFolder, target))})`;
        const contents = withTransferEntryAt(await Bun.file(path).text(), place(join(outFolder, THREAD_FILE)))
          .replaceAll(/\bimport\.meta\.dir\b/g, place(dirname(path)))
          .replaceAll(/\bimport\.meta\.path\b/g, place(path));
        return { contents, loader: "ts" };
      });
    },
  };
}

if (import.meta.main) {
  const entry = join(ROOT, "engine/embed/testing/bundle_entry.ts");
  await bundleForNodejs({ entry: TRANSFER_ENTRY, outFile: join(ROOT, "prebuilt", THREAD_FILE) });
  await bundleForNodejs({ entry, outFile: join(ROOT, "prebuilt/engine.cjs") });
}
