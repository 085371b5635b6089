/**
 * Builds the package's artifacts: the native libraries and the bundle for Node.js and Deno.
 * npm runs it for `pack`, `publish` and `run build`, and when it installs from a git URL or a folder. It also
 * runs it after `npm ci` and for `npx` within a checkout, which need neither. Standard output belongs to npm.
 */
import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { dirname, join, resolve, sep } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = resolve(dirname(fileURLToPath(import.meta.url)), "../..");
const STEPS = [["native/prebuild.mjs"], ["engine/cli/launcher.mjs", "--run-bundle"]];

const { INIT_CWD: startedIn = ".", npm_command: command, npm_lifecycle_event: script } = process.env;
const isWithinCheckout = `${realpathSync(startedIn)}${sep}`.startsWith(`${realpathSync(".")}${sep}`);
const isWanted = script === "build" || command === "pack" || command === "publish" || !isWithinCheckout;

// The launcher may have to install Bun, which `npm pack --dry-run` or `npm install --global` must not change.
const env = { ...process.env, npm_config_dry_run: "false", npm_config_global: "false" };
for (const [program, ...args] of isWanted ? STEPS : []) {
  const options = { env, stdio: ["ignore", 2, 2] };
  const { status } = spawnSync(process.execPath, [join(ROOT, program), ...args], options);
  if (status !== 0) process.exit(status ?? 1);
}
