/** Runs the programs of the embedding pages, in order and on one directory per page. */
import { afterAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../support/programs/process.ts";
import { PAGE_TIMEOUT_MS, blocksOf, makeClone, readPage } from "../../support/docs/pages.ts";

const PAGES = {
  "docs/develop/embedding.md": [
    { name: "append, get and read", said: /^paid\n0 placed\n1 paid\n$/ },
    { name: "a reader that resumes", said: /^send invoice\nstop\n$/ },
    { name: "an erasure", said: /^null\ngone\n$/ },
    { name: "a broker beside", said: /^127\.0\.0\.1:\d+ serves jobs and orders\n$/ },
  ],
  "docs/develop/from-directory-to-cluster.md": [{ name: "a sale", said: /^99 left\n$/ }],
  "docs/develop/job-queue.md": [
    { name: "a retry and a delay", said: /^sent to bob in attempt 1\nsent to ann in attempt 2\n$/ },
    { name: "a test with a clock", said: /^bun test/, isTest: true },
  ],
  "docs/develop/low-level-log.md": [
    { name: "append and read", said: /^0 \d+ signed up\n1 \d+ one\n2 \d+ two\n3 \d+ null\n$/ },
    { name: "a reader that remembers its position", said: /^order-1 placed\norder-1 paid\n$/ },
  ],
};

describe.each(Object.entries(PAGES))("the programs of %s", (page, cases) => {
  const folder = makeClone();
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const blocks = blocksOf(readPage(page), "ts");

  test("all of them are run here", () => {
    expect(blocks).toHaveLength(cases.length);
  });

  for (const [index, { name, said, ...rest }] of cases.entries()) {
    test(
      name,
      async () => {
        const cwd = join(folder, "program");
        const file = join(cwd, `${index}.ts`);
        writeFileSync(file, blocks[index]!.text);
        const result = await run([process.execPath, "isTest" in rest ? "test" : "--no-install", file], { cwd });
        expect(result.code, result.stderr).toBe(0);
        expect(result.stdout).toMatch(said);
      },
      PAGE_TIMEOUT_MS,
    );
  }
});
