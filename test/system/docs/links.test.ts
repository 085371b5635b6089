/** Checks the links, file references and length of the docs, and that the package includes the link targets. */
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
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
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

function isBroken({ target, anchor }: Link): boolean {
  return !existsSync(join(ROOT, target)) || (anchor !== null && !anchorsOf(target).includes(anchor));
}

/** Returns the pages that a file's messages and comments name, as `PAGE#anchor` or `"Heading" in PAGE`. */
function mentionsIn(file: string): Link[] {
  const found = readPage(file).matchAll(/(?:"([\w ]+)\\?" in )?\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g);
  return Array.from(found, ([, heading, target, anchor]) => ({
    page: file,
    target: target!,
    anchor: anchor ?? heading?.toLowerCase().replaceAll(" ", "-") ?? null,
  }));
}

/** Counts as `wc -w` does. */
function wordCount(page: string): number {
  return readPage(page).trim().split(/\s+/).length;
}

const TASKS = [
  ["securing a cluster", "docs/operate/security.md", "securing-a-cluster"],
  ["replacing a node", "docs/operate/change-nodes.md", "replace-a-node"],
  ["restoring a backup", "docs/operate/backup-and-restore.md", "walkthrough"],
  ["embedding a queue", "docs/develop/job-queue.md", "run-background-jobs"],
  ["upgrading", "docs/operate/upgrade.md", "rolling-restarts-and-upgrades"],
  ["creating a cluster", "docs/operate/create-a-cluster.md", "grow-from-one-node"],
  ["migrating from Kafka", "docs/start/migrate-from-kafka.md", "replace-a-cluster-in-place"],
  ["monitoring", "docs/operate/monitoring.md", "prometheus-and-grafana"],
  ["installing on Kubernetes", "docs/operate/kubernetes.md", "install"],
  ["testing an application", "docs/develop/testing.md", "test-your-applications"],
] as const;

describe("the manual", () => {
  test.each(TASKS)("has %s within two links of the README", (_task, page, anchor) => {
    const near = new Set(["README.md", ...linksOf("README.md").map(({ target }) => target)]);
    expect(LINKS.filter((link) => near.has(link.page)).map(({ target }) => target)).toContain(page);
    expect(anchorsOf(page)).toContain(anchor);
  });

  test("lists every page outside the internals in its index", () => {
    const listed = new Set(linksOf("docs/README.md").map(({ target }) => target));
    expect(PAGES.filter((page) => /^docs\/(?!internals\/|README)/.test(page) && !listed.has(page))).toEqual([]);
  });

  test("keeps to its word limits", () => {
    const guides = PAGES.filter((page) => /^docs\/(?!reference\/|internals\/)/.test(page));
    expect(wordCount("README.md")).toBeLessThanOrEqual(600);
    expect(guides.filter((page) => wordCount(page) > 1500)).toEqual([]);
    expect(["README.md", ...guides].reduce((sum, page) => sum + wordCount(page), 0)).toBeLessThanOrEqual(25_000);
  });

  test("has at most 58,000 words outside the internals", () => {
    const pages = PAGES.filter((page) => /^docs\/(?!internals\/)/.test(page));
    expect(pages.reduce((sum, page) => sum + wordCount(page), 0)).toBeLessThanOrEqual(58_000);
  });

  test("has the pages and sections that messages and comments name", () => {
    const files = [...["engine", "deploy", "native", "bench"].flatMap(filesUnder), "Dockerfile", "compose.yaml"];
    const mentions = files.filter((file) => !file.includes("node_modules/")).flatMap(mentionsIn);
    expect(mentions.length).toBeGreaterThan(20);
    expect(mentions.filter(isBroken)).toEqual([]);
  });
});

describe("the docs", () => {
  test("link to what is there", () => {
    expect(LINKS.length).toBeGreaterThan(50);
    expect(LINKS.filter(isBroken)).toEqual([]);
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
