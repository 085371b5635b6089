/**
 * The library's bundles for Bun, which would spend most of a start on reading and parsing the sources.
 *
 *   bun-PLATFORM-ARCH.cjs   the first part, which opens a database or a log; with bytecode
 *   bun-later.cjs           what the first part loads on first use: the broker, the test kit and more
 *   bun-thread.cjs          the transfer thread of tiered storage
 *   bun-first.js            the first part as a plain module, where a package has no sources
 *
 * Another version of Bun ignores the bytecode, and runs the text beside it.
 */
import { join } from "node:path";
import type { BuildConfig, BuildOutput, BunPlugin } from "bun";
import { BUN_BUNDLE } from "../embed/bun_bundle.ts";
import { buildScript } from "../tools/ui/browser_script.ts";
import { WITH_BUNDLED_PACKAGE } from "./bundled_package.ts";
import { LaterPart } from "./later_part.ts";
import type { PartRules } from "./later_part.ts";
import { LIBRARY_ENTRY, builtWebUi, changingSources, packedLibraries, withRelativePaths } from "./library_rules.ts";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

export const PLAIN_FIRST_FILE = "bun-first.js";
export const LATER_FILE = "bun-later.cjs";
const THREAD_FILE = "bun-thread.cjs";
const ROOT = join(import.meta.dir, "../..");
/** It exists only in memory. */
const LATER_ENTRY = join(import.meta.dir, "later_entry.js");
/** The sources load the database on first use, which would put it into the later part. */
const IMPORT_DATABASE = `import ${JSON.stringify(join(ROOT, "engine/embed/database/database.ts"))};`;

/** `outdir` is the package's prebuilt/. */
export async function bundleForBun(outdir: string): Promise<void> {
  const { banner, lending } = await buildLaterPart({ outdir, bytecode: true });
  const change = (path: string, text: string): string => lending.change!(path, withRelativePaths(outdir, path, text));
  const places = `const dirOfBundle = __dirname;\n${packedLibraries(outdir)}`;
  await build(
    LIBRARY_ENTRY,
    { change },
    { outdir, naming: BUN_BUNDLE, bytecode: true, banner: `${banner}\n${places}` },
  );
  await build(TRANSFER_ENTRY, {}, { outdir, naming: THREAD_FILE });
}

/**
 * Writes both parts as plain modules, which do the job of the sources: an application's bundler can take them in, and
 * they run on any machine. This later part also serves the first part with bytecode.
 */
export async function bundleInPlaceOfSources(outdir: string): Promise<void> {
  // Bun's own target would wrap CommonJS in a function that no bundler can look into.
  const { banner, lending } = await buildLaterPart({ outdir, target: "node" });
  // An ES module keeps `import.meta`, whereas the next bundler would make `__dirname` a path on its own machine.
  const { outputs } = await build(LIBRARY_ENTRY, lending, { format: "esm", banner });
  // That bundler finds the codecs only through a plain `require`, which Bun does not give a file with its pragma.
  const text = (await outputs[0]!.text())
    .replace("// @bun\n", "")
    .replace("var __require=import.meta.require;", "")
    .replaceAll(/\b__require\b/g, "require");
  await Bun.write(join(outdir, PLAIN_FIRST_FILE), text);
}

/** Resolves to what the first part needs in order to load it. */
async function buildLaterPart(config: Partial<BuildConfig>): Promise<{ banner: string; lending: PartRules }> {
  const later = new LaterPart(ROOT, LIBRARY_ENTRY, LATER_FILE);
  const banner = `"use strict"; ${later.banner}`;
  const { metafile } = await build(LIBRARY_ENTRY, later.marking, { metafile: true });
  const files = { [LATER_ENTRY]: later.entry(Object.keys(metafile!.inputs)) };
  await build(LATER_ENTRY, later.sharing, { naming: LATER_FILE, files, banner, ...config });
  return { banner, lending: later.lending };
}

async function build(entry: string, rules: PartRules, config: Partial<BuildConfig>): Promise<BuildOutput> {
  const resolving: BunPlugin = {
    name: "resolving",
    setup(building) {
      if (rules.resolve !== undefined) building.onResolve({ filter: /^\.\.?\// }, rules.resolve);
    },
  };
  const changing = changingSources((path, source) => {
    const whole = path === LIBRARY_ENTRY ? `${source}${IMPORT_DATABASE}` : source;
    const text = withTransferEntryAt(whole, `require.resolve(String("./${THREAD_FILE}"))`);
    return rules.change?.(path, text) ?? text;
  });
  return Bun.build({
    entrypoints: [entry],
    root: ROOT,
    target: "bun",
    format: "cjs",
    packages: "external",
    // Names stay, for stack traces and for the classes of errors.
    minify: { whitespace: true, syntax: true },
    banner: '"use strict";',
    plugins: [WITH_BUNDLED_PACKAGE, resolving, builtWebUi(await buildScript()), changing],
    ...config,
  });
}
