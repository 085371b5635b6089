/**
 * Bundles the sources, so that a start reads one file and not two hundred. Started by launcher.mjs, which
 * names the bundle after the state of the sources:
 *
 *   bun engine/packaging/bundle.ts FOLDER/main.js
 *
 *   main.js    does not end before a broker has answered its first clients
 *   serve.js   serve_main.ts: what every broker needs; hands other commands over to
 *   all.js     main.ts: every command
 *   later.js   what a broker's sources `require` when a request first asks for it (later_part.ts)
 *   thread.js  the transfer thread of tiered storage (transfer_entry.ts)
 *
 * Packages stay outside (they carry native libraries), and every source keeps knowing its own folder:
 * native/ reads C sources that lie beside it.
 */
import { existsSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import type { BuildOutput } from "bun";
import { LaterPart } from "./later_part.ts";
import type { PartRules } from "./later_part.ts";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../..");
/** Its sources are imported as texts. */
const BROWSER = join(ROOT, "engine/tools/ui/browser/");
/** It is loaded by no other command, and with it all that is lent. */
const BROKER = join(ROOT, "engine/cli/serve/serve.ts");
const MAIN = 'await import.meta.require("./serve.js").mayCollect;\n';

async function bundle(folder: string): Promise<void> {
  const work = `${folder}.${process.pid}`;
  const later = new LaterPart(ROOT, BROKER, "later.js");
  const entry = join(import.meta.dir, "../cli/serve_main.ts");
  const { metafile } = await build(entry, work, "serve.js", later.marking, false);
  const laterEntry = join(work, "entry.js");
  writeFileSync(laterEntry, later.entry(Object.keys(metafile!.inputs)));
  await build(laterEntry, work, "later.js", { ...later.sharing, banner: later.banner });
  await build(entry, work, "serve.js", { ...later.lending, banner: later.banner });
  await build(join(import.meta.dir, "../cli/main.ts"), work, "all.js", {});
  await build(TRANSFER_ENTRY, work, "thread.js", {});
  rmSync(laterEntry);
  writeFileSync(join(work, "main.js"), MAIN);
  try {
    renameSync(work, folder); // another start may have been first: then its bundle is as good
  } catch {
    rmSync(work, { recursive: true, force: true });
  }
  removeOthers(folder);
}

async function build(
  source: string,
  folder: string,
  name: string,
  rules: PartRules & { readonly banner?: string },
  bytecode = true,
): Promise<BuildOutput> {
  const result = await Bun.build({
    entrypoints: [source],
    outdir: folder,
    naming: name,
    target: "bun",
    packages: "external",
    minify: { whitespace: true, syntax: true },
    metafile: true,
    banner: rules.banner ?? "",
    // Saves parsing: a third of the processor time to the ready line. Bytecode wants CommonJS, and falls
    // back to the source beside it under another version of Bun.
    format: "cjs",
    bytecode,
    plugins: [{
      name: "millrace",
      setup(building) {
        if (rules.resolve !== undefined) building.onResolve({ filter: /^\.\.?\// }, rules.resolve);
        building.onLoad({ filter: /\/(engine|native)\/.*\.ts$/ }, async ({ path }) => {
          if (path.startsWith(BROWSER)) return undefined;
          const text = keepSourcePaths(path, await Bun.file(path).text());
          return { contents: rules.change?.(path, text) ?? text, loader: "ts" };
        });
      },
    }],
  });
  if (!result.success) throw new AggregateError(result.logs, "bundling failed");
  return result;
}

/** `import.meta` of a bundle is the bundle's: puts in what the source would have seen. */
function keepSourcePaths(path: string, text: string): string {
  return withTransferEntryAt(text, 'require.resolve(String("./thread.js"))')
    .replaceAll(/\bimport\.meta\.(dir|dirname)\b/g, JSON.stringify(dirname(path)))
    .replaceAll(/\bimport\.meta\.url\b/g, JSON.stringify(pathToFileURL(path).href))
    // Packages are looked for from here, too: where somebody has another version, ours lies deeper.
    .replaceAll(/\brequire\("([a-z@][^":]*)"\)/g, (_, name: string) =>
      `require(Bun.resolveSync(${JSON.stringify(name)}, ${JSON.stringify(dirname(path))}))`);
}

/** What launcher.mjs calls a bundle: the beginning of a hash. Whatever else lies beside one is not ours. */
const BUNDLE_NAME = /^[0-9a-f]{24}$/;

/** Bundles of earlier states of the sources go, unless a broker runs from one: it may yet need later.js. */
function removeOthers(folder: string): void {
  const running = commandLines();
  for (const name of readdirSync(dirname(folder))) {
    if (name === basename(folder) || !BUNDLE_NAME.test(name)) continue;
    if (running.includes(`/${name}/main.js`)) continue;
    rmSync(join(dirname(folder), name), { recursive: true, force: true });
  }
}

/** Of all processes, where the system tells. */
function commandLines(): string {
  const ids = existsSync("/proc") ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [];
  return ids.map((id) => {
    try {
      return readFileSync(`/proc/${id}/cmdline`, "utf8");
    } catch {
      return ""; // it has ended meanwhile
    }
  }).join();
}

const outFile = process.argv[2];
if (outFile === undefined) throw new Error("usage: bun engine/packaging/bundle.ts OUT_FILE");
mkdirSync(dirname(dirname(outFile)), { recursive: true });
await bundle(dirname(outFile));
