/**
 * Compiles the CLI into a single executable for this platform, including Bun, the codecs and the native library.
 *
 *   npm run compile -- [FILE]      (default build/millrace)
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { prebuiltPath } from "../../native/shim_build.ts";
import { abbreviatedCommit, releaseCommit } from "../io/system/commit.ts";
import { TRANSFER_ENTRY, withTransferEntryAt } from "./transfer_entry.ts";

const ROOT = join(import.meta.dir, "../..");
const ENTRY = join(import.meta.dir, "millrace.ts");
const LOADER = join(ROOT, "native/bun/embedded_library.ts");
const THREAD = join(import.meta.dir, "thread.ts");

const outfile = resolve(process.argv[2] ?? join(ROOT, "build/millrace"));
// The image's build context has no repository.
const named = process.env["MILLRACE_COMMIT"] ?? "";
const commit = named === "" ? releaseCommit() : abbreviatedCommit(named);
if (named !== "" && commit === null) throw new Error("set MILLRACE_COMMIT to the output of `git rev-parse HEAD`");
const prebuild = [process.execPath, join(ROOT, "native/prebuild.mjs"), "--own"];
if (!Bun.spawnSync(prebuild, { stderr: "inherit" }).success) process.exit(1);

// Without a prebuilt library, the executable builds one from its embedded C sources at startup.
const library = prebuiltPath();
const embedding = `import path from ${JSON.stringify(library)} with { type: "file" }; export { path };`;

await Bun.build({
  entrypoints: [ENTRY, THREAD],
  files: {
    [ENTRY]: `${existsSync(library) ? embedding : ""} import "../cli/main.ts";`,
    [THREAD]: `import ${JSON.stringify(TRANSFER_ENTRY)};`,
  },
  plugins: [
    {
      name: "thread",
      setup(building) {
        building.onLoad({ filter: /\/transfer_thread\.ts$/ }, async ({ path }) => ({
          contents: withTransferEntryAt(await Bun.file(path).text(), '"/$bunfs/root/thread.js"'),
          loader: "ts",
        }));
      },
    },
    {
      name: "addons",
      setup(building) {
        building.onLoad({ filter: /\.node$/, namespace: "file" }, ({ path }) => ({
          contents: `module.exports = require(${JSON.stringify(LOADER)})
            .loadAddon(require(${JSON.stringify(`${path}.addon`)}));`,
          loader: "js",
        }));
        building.onResolve({ filter: /\.addon$/ }, ({ path }) => ({ path, namespace: "addon" }));
        building.onLoad({ filter: /./, namespace: "addon" }, async ({ path }) => ({
          contents: await Bun.file(path.replace(/\.addon$/, "")).bytes(),
          loader: "file",
        }));
      },
    },
  ],
  define: { COMPILED_COMMIT: JSON.stringify(commit) },
  naming: { entry: "[name].[ext]", asset: "[name].[ext]" },
  // The executable must ignore bunfig.toml and .env files in its working directory.
  compile: { outfile, autoloadBunfig: false, autoloadDotenv: false },
  minify: { whitespace: true, syntax: true },
  format: "cjs",
  bytecode: true,
});
process.stdout.write(`${outfile}\n`);
