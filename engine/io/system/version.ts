import manifest from "../../../package.json" with { type: "json" };

/** Of this release, as `package.json` has it. */
export function releaseVersion(): string {
  return manifest.version;
}
