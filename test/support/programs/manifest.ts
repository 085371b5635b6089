import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { packages } from "../../../package-lock.json";

const LOCKED_AWS_VERSIONS = Object.fromEntries(
  Object.entries(packages)
    .map(([path, { version }]) => [path.replace("node_modules/", ""), version] as const)
    .filter(([name]) => /^@(aws-sdk|smithy)\//.test(name)),
);

/**
 * Writes the package.json of a project that installs Millrace. AWS releases its packages almost daily, each requiring the
 * newest of the others, so an install fails while a registry or cache has only some of them. The project takes the
 * versions of our lock file instead: npm and Bun read `overrides`, Yarn reads `resolutions`.
 */
export function writeManifest(folder: string, fields: object = {}): void {
  const manifest = { private: true, ...fields, overrides: LOCKED_AWS_VERSIONS, resolutions: LOCKED_AWS_VERSIONS };
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest));
}
