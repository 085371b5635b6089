/** The package's type declarations match the sources. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as library from "../../../engine/embed/index.ts";
import * as bundled from "../../../engine/embed/testing/bundle_entry.ts";
import { MODULES, makeDeclarations } from "./declarations.ts";

test("the .d.ts files are what the sources declare: else run `bun test/system/packaging/declarations.ts`", () => {
  const declarations = makeDeclarations();
  expect(MODULES.map(({ path }) => readFileSync(path, "utf8"))).toEqual(declarations);
});

test("the bundles export all that the library does", () => {
  expect(Object.keys(bundled).sort()).toEqual([...Object.keys(library), "testBroker", "testDatabase"].sort());
});

test("they need no other types than those of a browser", () => {
  const tsc = join(import.meta.dir, "../../../node_modules/typescript/bin/tsc");
  const options = [
    "--ignoreConfig",
    "--noEmit",
    "--strict",
    "--target",
    "es2022",
    "--module",
    "nodenext",
    "--types",
    "",
  ];
  const ran = Bun.spawnSync(
    [process.execPath, tsc, ...options, ...MODULES.map(({ path }) => path.replace(/cts$/, "ts"))],
    { cwd: tmpdir() },
  );
  expect(ran.stdout.toString()).toBe("");
  expect(ran.exitCode).toBe(0);
});
