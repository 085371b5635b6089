// Loads the bundle for Node.js and Deno, or says in one line why not. Old runtimes must be able to parse this.

const NODE_MAJOR_MIN = 26;
// This is the first Deno whose node:fs returns OS file descriptors.
const DENO_MIN = [2, 8];

function refuse(message) {
  const error = new Error(message);
  error.stack = `Error: ${message}`; // a stack trace would not help the user
  throw error;
}

function isBefore(version, [majorMin, minorMin]) {
  const [major, minor] = version.split(".").map(Number);
  return major < majorMin || (major === majorMin && minor < minorMin);
}

const { deno, node } = process.versions;
if (deno !== undefined && isBefore(deno, DENO_MIN)) {
  refuse(`millrace needs Deno ${DENO_MIN.join(".")} or newer, this is ${deno}: run \`deno upgrade\``);
}
if (deno === undefined && isBefore(node, [NODE_MAJOR_MIN, 0])) {
  const advice = "upgrade it, or start this program with `npx bun FILE`";
  refuse(`millrace needs Node.js ${NODE_MAJOR_MIN} or newer, this is ${node}: ${advice}`);
}

// A test may have mocked the `fs` that jest's `require` returns.
const realFs = () => require("node:vm").runInThisContext("globalThis").process.getBuiltinModule("fs");

// A bundler renames this file, or replaces its name with a path that does not exist. Deno may lack read permission.
const isBundled =
  typeof __filename !== "string" ||
  !__filename.endsWith("load_bundle.cjs") ||
  (deno === undefined && !realFs().existsSync(__filename));
if (isBundled) {
  const how = "esbuild: --external:millrace; webpack: externals; Next.js: serverExternalPackages";
  refuse(`millrace cannot be bundled, because it loads files from its own directory: mark it as external (${how})`);
}

try {
  require.resolve("../../prebuilt/engine.cjs");
} catch (_) {
  refuse("this copy of millrace is not built: run `npm run build` in it, or install it with scripts enabled");
}
if (!__filename.includes("node_modules") && require("./build_stamp.cjs").isStaleClone()) {
  refuse("this clone of millrace has changed since it was built: run `npm run build` in it");
}
module.exports = require("../../prebuilt/engine.cjs");
