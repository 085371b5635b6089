import manifest from "../../../package.json" with { type: "json" };

/** Of this release, as `package.json` has it. */
export function releaseVersion(): string {
  return manifest.version;
}

/** Whether this program is the one file that compile.ts makes: then nothing lies beside it. */
export function isOneFile(): boolean {
  return Bun.main.startsWith("/$bunfs/");
}
