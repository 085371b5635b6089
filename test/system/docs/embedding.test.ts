/** Runs the programs of docs/embedding.md, one after the other on the same directory. */
import { afterAll, describe, expect, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../support/programs/process.ts";
import { PAGE_TIMEOUT_MS, blocksOf, makeClone, readPage } from "../../support/docs/pages.ts";

describe("the programs of docs/embedding.md", () => {
  const folder = makeClone();
  afterAll(() => rmSync(folder, { recursive: true, force: true }));

  const blocks = blocksOf(readPage("docs/embedding.md"), "ts");
  const cases = [
    { name: "append and read", said: /^0 \d+ signed up\n1 \d+ one\n2 \d+ two\n3 \d+ null\n$/ },
    { name: "a reader that remembers its position", said: /^order-1 placed\norder-1 paid\n$/ },
    { name: "a broker beside", said: /^127\.0\.0\.1:\d+ serves 5 records\n$/ },
    { name: "an error by its code", said: /^offset 1000000 is not in events-0/ },
  ];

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
