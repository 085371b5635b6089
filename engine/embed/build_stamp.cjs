// Records which sources the bundle was built from, so that a clone does not run an old engine after `git pull`.

// A test may have mocked the modules that jest's `require` returns.
const host = require("node:vm").runInThisContext("globalThis").process;
const fs = host.getBuiltinModule("fs");
const { join } = host.getBuiltinModule("path");

// `String` keeps file tracers from copying the sources.
const ROOT = join(String(__dirname), "../..");
const STAMP = join(ROOT, "prebuilt/sources.sha256");
const SOURCE = /^\w.*\.(ts|mjs|json|css|html|svg|c|h)$/;

/** Hashes contents, because copying a clone or switching branches changes the times of unchanged files. */
function hashSources() {
  const hash = host.getBuiltinModule("crypto").createHash("sha256");
  const add = (path) => hash.update(`${path}\0`).update(fs.readFileSync(join(ROOT, path)));
  const visit = (folder) => {
    const entries = fs.readdirSync(join(ROOT, folder), { withFileTypes: true });
    for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      if (entry.isDirectory()) visit(`${folder}/${entry.name}`);
      else if (SOURCE.test(entry.name)) add(`${folder}/${entry.name}`);
    }
  };
  add("package.json");
  visit("engine");
  visit("native");
  return hash.digest("hex");
}

/** Hashes first, so that an edit during the build counts as a change. */
exports.stampBuild = async (build) => {
  const hash = hashSources();
  await build();
  fs.writeFileSync(STAMP, hash);
};

exports.isStaleClone = () =>
  fs.existsSync(join(ROOT, ".git")) && !(fs.existsSync(STAMP) && fs.readFileSync(STAMP, "utf8") === hashSources());
