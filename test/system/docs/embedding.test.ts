/** Runs the programs of the embedding pages, in order and on one directory per page. */
import { afterAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../support/programs/process.ts";
import { PAGE_TIMEOUT_MS, blocksOf, makeClone, readPage } from "../../support/docs/pages.ts";

const PAGES = {
  "docs/develop/embedding.md": [
    { name: "append, get and read", said: /^paid\n0 placed\n1 paid\n$/ },
    { name: "a job queue", said: /^send invoice\nstop\n$/ },
    { name: "a broker beside", said: /^127\.0\.0\.1:\d+ serves jobs and orders\n$/ },
  ],
  "docs/develop/from-directory-to-cluster.md": [{ name: "a sale", said: /^99 left\n$/ }],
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

  for (const [index, { name, said }] of cases.entries()) {
    test(
      name,
      async () => {
        const cwd = join(folder, "program");
        const file = join(cwd, `${index}.ts`);
        writeFileSync(file, blocks[index]!.text);
        const result = await run([process.execPath, "--no-install", file], { cwd });
        expect(result.code, result.stderr).toBe(0);
        expect(result.stdout).toMatch(said);
      },
      PAGE_TIMEOUT_MS,
    );
  }
});
