/**
 * The API on Node.js, in both module systems. It expects embedding.ts and test_kit.ts beside it as JavaScript, in a
 * project that has installed the package.
 *
 *   node nodejs.mjs DIR
 */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import process from "node:process";
import { isDeepStrictEqual } from "node:util";

const EXPORTS = {
  millrace: [
    "AppendAborted",
    "DataDirectoryError",
    "DiskFault",
    "EmbeddedLog",
    "KafkaError",
    "UsageError",
    "openLog",
    "startBroker",
  ],
  "millrace/testing": ["testBroker"],
};

for (const [entry, names] of Object.entries(EXPORTS)) {
  const imported = await import(entry);
  const required = createRequire(import.meta.url)(entry);
  for (const name of names) {
    assert.equal(typeof imported[name], "function", name);
    assert.equal(required[name], imported[name], name);
  }
}

// Replaces Bun.deepEquals in test_kit.ts.
globalThis.deepEquals = isDeepStrictEqual;
for (const program of ["embedding", "test_kit"]) {
  process.argv[2] += `-${program}`;
  await import(`./${program}.mjs`);
}
