/** Compares the tables of docs/reference/configuration.md with the code. */
import { describe, expect, test } from "bun:test";
import { serveCommand } from "../../../engine/cli/serve/serve.ts";
import { BROKER_CONFIGS } from "../../../engine/core/config/broker_config_table.ts";
import { readPage } from "../../support/docs/pages.ts";

const PAGE = readPage("docs/reference/configuration.md");

/** Returns a section without its subsections, which have their own tables. */
function section(title: string): string {
  const from = PAGE.indexOf(`\n## ${title}\n`);
  expect(from, title).toBeGreaterThan(0);
  return PAGE.slice(from + 1).split(/^##+ /m)[1]!;
}

describe("the tables of docs/reference/configuration.md", () => {
  test("name every flag of serve", () => {
    const flags = [...section("serve").matchAll(/^\| `--([\w-]+)/gm)].map((match) => match[1]!);
    expect(flags.sort()).toEqual(Object.keys(serveCommand.flags).sort());
  });

  test("give the properties' real defaults", () => {
    const rows = [...section("Properties").matchAll(/^\| (`[^|]+) \| ([^|]*) \|/gm)];
    expect(rows.length).toBeGreaterThan(15);
    let compared = 0;
    for (const [, names, fallback] of rows) {
      const [first] = names!.match(/[a-z.]+[a-z]/)!;
      const definition = BROKER_CONFIGS.get(first);
      expect(definition, first).toBeDefined();
      // The table describes a computed default in words.
      const value = fallback!.replaceAll("`", "").trim();
      if (definition!.fallback === null) continue;
      expect(value, first).toBe(definition!.fallback);
      compared++;
    }
    expect(compared).toBeGreaterThan(10);
  });
});
