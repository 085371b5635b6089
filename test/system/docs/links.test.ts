/** Checks the links and file references in the docs, and that the published package includes the link targets. */
import { describe, expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join, normalize, relative } from "node:path";
import { hasProgram, run } from "../../support/programs/process.ts";
import { PAGE_TIMEOUT_MS, ROOT, readPage } from "../../support/docs/pages.ts";

function filesUnder(folder: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(ROOT, join(entry.parentPath, entry.name)));
}

const PAGES = [
  "README.md",
  "bench/README.md",
  "test/README.md",
  ...filesUnder("docs").filter((path) => path.endsWith(".md")),
];

interface Link {
  readonly page: string;
  readonly target: string;
  readonly anchor: string | null;
}

function withoutCode(page: string): string {
  return page.replaceAll(/^```[^]*?^```$/gm, "").replaceAll(/<!--[^]*?-->/g, "");
}

/** Returns the page's links to targets within the repository. */
function linksOf(page: string): Link[] {
  const text = withoutCode(readPage(page));
  const found = [...text.matchAll(/\]\(([^)\s]+)\)/g), ...text.matchAll(/ src="([^"]+)"/g)].map((match) => match[1]!);
  return found
    .filter((link) => !/^[a-z]+:/.test(link))
    .map((link) => {
      const [path, anchor] = link.split("#") as [string, string?];
      return { page, target: path === "" ? page : normalize(join(dirname(page), path)), anchor: anchor ?? null };
    });
}

/** Returns the anchors that GitHub generates for the page's headings. */
function anchorsOf(page: string): string[] {
  return [...withoutCode(readPage(page)).matchAll(/^#+ (.*)$/gm)].map((match) =>
    match[1]!
      .toLowerCase()
      .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, "$1")
      .replaceAll(/[^\w\- ]/g, "")
      .replaceAll(" ", "-"),
  );
}

const LINKS = PAGES.flatMap(linksOf);

describe("the docs", () => {
  test("link to what is there", () => {
    expect(LINKS.length).toBeGreaterThan(50);
    const broken = LINKS.filter(
      ({ target, anchor }) =>
        !existsSync(join(ROOT, target)) || (anchor !== null && !anchorsOf(target).includes(anchor)),
    );
    expect(broken).toEqual([]);
  });

  test("can all be reached from the README", () => {
    const reached = new Set(["README.md"]);
    for (const page of reached) {
      for (const link of LINKS) if (link.page === page && PAGES.includes(link.target)) reached.add(link.target);
    }
    expect(PAGES.filter((page) => !reached.has(page))).toEqual([]);
  });

  test("name source files that exist", () => {
    const sources = ["engine", "native", "bench", "test"].flatMap(filesUnder);
    const isThere = (name: string): boolean => sources.some((path) => path === name || path.endsWith(`/${name}`));
    const missing = PAGES.flatMap((page) =>
      [...withoutCode(readPage(page)).matchAll(/`([\w./]+\.(?:ts|mjs|c|h))`/g)]
        .filter((match) => !match[1]!.startsWith(".") && !isThere(match[1]!.replace(/^\.\//, "")))
        .map((match) => `${page}: ${match[1]}`),
    );
    expect(missing).toEqual([]);
  });

  test("have a line for each floor", () => {
    const folders = readdirSync(join(ROOT, "engine"), { withFileTypes: true }).filter((entry) => entry.isDirectory());
    const table = readPage("docs/internals/README.md")
      .match(/^\| `.* \|.*\|$/gm)!
      .map((row) => row.split("|")[1])
      .join();
    expect(folders.map(({ name }) => name).filter((name) => !table.includes(`\`${name}\``))).toEqual([]);
  });

  test.skipIf(!hasProgram("npm"))(
    "link to nothing that the package lacks",
    async () => {
      const packed = await run(["npm", "pack", "--dry-run", "--json", "--ignore-scripts"], { cwd: ROOT });
      expect(packed.code, packed.stderr).toBe(0);
      const [{ files }] = JSON.parse(packed.stdout) as [{ files: { path: string }[] }];
      const carried = new Set(files.map(({ path }) => path));
      const missing = LINKS.filter(({ page, target }) => carried.has(page) && !carried.has(target));
      expect(missing).toEqual([]);
    },
    PAGE_TIMEOUT_MS,
  );
});
