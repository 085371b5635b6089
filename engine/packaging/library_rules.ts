/** What the library's bundles for Bun and for Node.js have in common. */
import { dirname, join, relative } from "node:path";
import type { BunPlugin } from "bun";
import { prebuiltName } from "../../native/shim_build.ts";
import { FILES } from "../tools/ui/browser_sources.mjs";

export const LIBRARY_ENTRY = join(import.meta.dir, "../embed/testing/bundle_entry.ts");
const ROOT = join(import.meta.dir, "../..");

/** Declares the paths of the native libraries, so that a start need not hash their sources. */
export function packedLibraries(outFolder: string): string {
  const pathOf = (arch: string): string => literalPath(outFolder, join(ROOT, "prebuilt", prebuiltName(arch)));
  const libraries = ["arm64", "x64"].map((arch) => `${arch}: ${pathOf(arch)}`);
  return `const nodePath = require("node:path");\nconst packedLibraries = { ${libraries.join(", ")} };`;
}

/** For use after `packedLibraries`. File tracers such as @vercel/nft find a file only by such a path. */
export function literalPath(outFolder: string, path: string): string {
  return `nodePath.join(__dirname, ${JSON.stringify(relative(outFolder, path))})`;
}

/** Only Bun can bundle the web UI's script, so the bundle has the result instead of the sources. */
export function builtWebUi(script: string): BunPlugin {
  return {
    name: "built web UI",
    setup(building) {
      building.onLoad({ filter: /[\\/]ui[\\/]browser_script\.ts$/ }, () => ({
        contents: `export const buildScript = async () => ${JSON.stringify(script)};`,
        loader: "js",
      }));
      building.onLoad({ filter: /[\\/]ui[\\/]browser_sources\.mjs$/ }, () => ({
        contents: `export const FILES = new Map(${JSON.stringify([...FILES])});`,
        loader: "js",
      }));
    },
  };
}

export function changingSources(change: (path: string, text: string) => string): BunPlugin {
  return {
    name: "changed sources",
    setup(building) {
      building.onLoad({ filter: /\.ts$/ }, async ({ path }) => ({
        contents: change(path, await Bun.file(path).text()),
        loader: "ts",
      }));
    },
  };
}

/** Source paths become relative to the bundle, so they resolve wherever the package is installed. */
export function withRelativePaths(outFolder: string, path: string, text: string): string {
  const place = (target: string): string =>
    `require("node:path").join(dirOfBundle, ${JSON.stringify(relative(outFolder, target))})`;
  return text
    .replaceAll(/\bimport\.meta\.dir\b/g, place(dirname(path)))
    .replaceAll(/\bimport\.meta\.path\b/g, place(path));
}
