// Loads the package in a vm context that has only JavaScript's own globals, `process` and `require`.
const { readFileSync } = require("node:fs");
const { createRequire } = require("node:module");
const { dirname } = require("node:path");
const { compileFunction, createContext } = require("node:vm");

const parsingContext = createContext({ process });

function load(path) {
  const outer = createRequire(path);
  const inner = Object.assign((name) => (name.startsWith(".") ? load(outer.resolve(name)) : outer(name)), outer);
  const module = { exports: {} };
  const names = ["module", "exports", "require", "__filename", "__dirname"];
  const run = compileFunction(readFileSync(path, "utf8"), names, { parsingContext });
  run(module, module.exports, inner, path, dirname(path));
  return module.exports;
}

async function main() {
  const { testBroker } = load(require.resolve("millrace/testing"));
  const broker = await testBroker({ now: new Date(0), topics: { t: [{ value: new Uint8Array([111, 107]) }] } });
  console.log((await broker.records("t"))[0].value, new Date(broker.clock.now()).getUTCFullYear());
  await broker.close();
}

void main();
