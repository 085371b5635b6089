/** The table of parts on the first page of the internals. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dir, "../../..");
const page = readFileSync(join(ROOT, "docs/internals/README.md"), "utf8");
const PARTS = Array.from(page.matchAll(/^\| [^|]+ \| (`[^|]+`) \| (\d+) \|/gm), ([, folders, size]) => ({
  folders: Array.from(folders!.matchAll(/`(.*?)`/g), ([, name]) => (name === "native/" ? name : `engine/${name}/`)),
  size: Number(size),
}));
const SOURCES = [...new Bun.Glob("{engine,native}/**/*.{ts,mjs,cjs,css,c,h}").scanSync(ROOT)].filter(
  (path) => !path.endsWith(".d.ts"),
);

test("each source file belongs to one part", () => {
  const folders = PARTS.flatMap((part) => part.folders);
  expect(SOURCES.filter((path) => folders.filter((folder) => path.startsWith(folder)).length !== 1)).toEqual([]);
});

test.each(PARTS)("$folders have about $size thousand lines", ({ folders, size }) => {
  const own = SOURCES.filter((path) => folders.some((folder) => path.startsWith(folder)));
  const lines = own.reduce((sum, path) => sum + readFileSync(join(ROOT, path), "utf8").split("\n").length - 1, 0);
  expect(Math.abs(lines / 1_000 - size), `${lines} lines`).toBeLessThan(Math.max(1, size / 10));
});
