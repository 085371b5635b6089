/**
 * Bundles the engine for Node.js and Deno, which reject TypeScript in node_modules. One CommonJS file serves `import`,
 * `require` and jest. Each file in a `bun` folder is replaced by its counterpart in `nodejs`. As a program, it also
 * builds Bun's bundles.
 */
import { renameSync } from "node:fs";
import { dirname, join } from "node:path";
import type { BunPlugin } from "bun";
import { stampBuild } from "../embed/build_stamp.cjs";
import { recordCommit } from "../io/system/commit.ts";
import { buildScript } from "../tools/ui/browser_script.ts";
import { bundleForBun } from "./bun_bundles.ts";
import { WITH_BUNDLED_PACKAGE, bundledNotice } from "./bundled_package.ts";
import {
  LIBRARY_ENTRY,
  builtWebUi,
  changingSources,
  literalPath,
  packedLibraries,
  withRelativePaths,
} from "./library_rules.ts";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../..");
const THREAD_FILE = "thread.cjs";

/** Captures the real timers, so a test's fake timers do not affect the engine. Deno's global ones lack `unref`. */
const PRELUDE = [
  '"use strict";',
  'const hostGlobal = require("node:vm").runInThisContext("globalThis");',
  // With jsdom, jest's `require` picks the browser builds of packages. It also stops working when its test file ends.
  'if (hostGlobal !== globalThis) require = hostGlobal.process.getBuiltinModule("module").createRequire(__filename);',
  'const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = require("node:timers");',
  // jsdom and other vm contexts lack some of these, or have versions that the runtime's own modules do not accept.
  "const { AbortController, AbortSignal, Buffer, TextDecoder, TextEncoder, URL, URLSearchParams } = hostGlobal;",
  "const { Uint8Array, performance, queueMicrotask, structuredClone } = hostGlobal;",
  "const { nextTick: runtimeNextTick } = process;",
  // The bundler would replace `__dirname` with a path on the build machine. `String` hides source paths from tracers.
  "const dirOfBundle = String(__dirname);",
].join("\n");

/** Node.js loads these on first access, which would slow every start if the prelude read them. */
const LATE_GLOBALS = ["crypto", "fetch", "navigator", "Blob", "Headers", "ReadableStream", "Request", "Response"];

function neighbors(outFolder: string): string {
  const thread = literalPath(outFolder, join(outFolder, THREAD_FILE));
  return `${packedLibraries(outFolder)}\nconst pathOfThread = ${thread};`;
}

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
    // The lines stay short, because Node.js prints the one that threw.
    minify: { syntax: true },
    banner: `${PRELUDE}\n${neighbors(dirname(outFile))}`,
    define: {
      "process.nextTick": "runtimeNextTick",
      ...Object.fromEntries(LATE_GLOBALS.map((name) => [name, `hostGlobal.${name}`])),
    },
    plugins: [
      ...plugins,
      WITH_BUNDLED_PACKAGE,
      builtWebUi(await buildScript()),
      TWINS,
      relativePaths(dirname(outFile)),
    ],
  });
  const temporary = `${outFile}.${process.pid}`;
  await Bun.write(temporary, withoutSpaces(await outputs[0]!.text()));
  renameSync(temporary, outFile);
}

/** Saves about 750 KB. A module in whose template literals it would change something keeps those spaces. */
function withoutSpaces(bundle: string): string {
  const transpiler = new Bun.Transpiler({ loader: "js", minifyWhitespace: true, deadCodeElimination: false });
  const modules = bundle.split(/^(?=\/\/ \S+\.ts$)/m).map((text) => {
    const flat = text.replaceAll(/^ +/gm, "");
    // Only in lines without a template, a regular expression or a comment.
    const tight = flat.replaceAll(/^[^'`/\n]+$/gm, (line) =>
      line.replaceAll(/"(?:[^"\\]|\\.)*"| ?([=,:;{}()&|?<>!]) ?/g, (text, mark?: string) => mark ?? text),
    );
    const meaning = transpiler.transformSync(text);
    return [tight, flat].find((each) => transpiler.transformSync(each) === meaning) ?? text;
  });
  return modules.join("");
}

function relativePaths(outFolder: string): BunPlugin {
  return changingSources((path, text) => withRelativePaths(outFolder, path, withTransferEntryAt(text, "pathOfThread")));
}

const TWINS: BunPlugin = {
  name: "twins",
  setup(building) {
    building.onResolve({ filter: /^\.\.?\/(.*\/)?bun\/\w+\.ts$/ }, ({ importer, path }) => ({
      path: join(dirname(importer), path.replace(/\bbun\/(?=\w+\.ts$)/, "nodejs/")),
    }));
  },
};

if (import.meta.main) {
  await stampBuild(async () => {
    await bundleForNodejs({ entry: TRANSFER_ENTRY, outFile: join(ROOT, "prebuilt", THREAD_FILE) });
    await bundleForNodejs({ entry: LIBRARY_ENTRY, outFile: join(ROOT, "prebuilt/engine.cjs") });
    await bundleForBun(join(ROOT, "prebuilt"));
    await Bun.write(join(ROOT, "prebuilt/NOTICE"), bundledNotice());
  });
  recordCommit();
}
