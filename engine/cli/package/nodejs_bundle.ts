/**
 * The engine for Node.js and Deno, which refuse TypeScript in node_modules: one CommonJS file, which serves
 * `import`, `require` and jest. Each file of a folder `bun` is replaced by its twin in the folder `nodejs`.
 */
import { renameSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../../..");
const THREAD_FILE = "thread.cjs";

/**
 * The engine keeps the runtime's own timers, whatever a test has faked by then. Deno's global ones have no
 * `unref`.
 */
const PRELUDE = [
  '"use strict";',
  'const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = require("node:timers");',
  "const { nextTick: runtimeNextTick } = process, { performance, queueMicrotask } = globalThis;",
  // The bundler would put this machine's path in the place of `__dirname`.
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
      // Sources keep knowing their own folder, wherever the package is installed.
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
