/** The one package that the library's bundles contain. Installed, it takes 3 MiB, of which they need a twentieth. */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { BunPlugin } from "bun";

export const BUNDLED_PACKAGE = "@bufbuild/protobuf";
/** The package has no license file, and these begin with its two licenses. */
const LICENSED_FILES = ["index.js", "wire/varint.js"];

export const WITH_BUNDLED_PACKAGE: BunPlugin = {
  name: "bundled package",
  setup(building) {
    building.onResolve({ filter: new RegExp(`^${BUNDLED_PACKAGE}(/|$)`) }, ({ path }) => ({ path: pathOf(path) }));
  },
};

export function bundledNotice(): string {
  const notices = LICENSED_FILES.map((name) => {
    const source = readFileSync(join(dirname(pathOf(BUNDLED_PACKAGE)), name), "utf8");
    return /^(?:\/\/.*\n)+/.exec(source)![0].replaceAll(/^\/\/ ?/gm, "");
  });
  return [`The bundles in this folder contain parts of ${BUNDLED_PACKAGE}.\n`, ...notices].join("\n");
}

function pathOf(specifier: string): string {
  return Bun.resolveSync(specifier, import.meta.dir);
}
