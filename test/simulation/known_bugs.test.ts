/**
 * Each known bug shows in a sequence that waits for conditions, and so holds when the product's timing changes. That
 * stories find them, too: npm run simulate -- --bug all
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { KNOWN_BUGS } from "./known_bugs.ts";
import { runSequence } from "./sequences.ts";

test.each(Object.keys(KNOWN_BUGS))(
  "%s",
  async (name) => {
    runSequence(name);
    const wrong = Bun.spawn([process.execPath, join(import.meta.dir, "sequence.ts"), name, name], {
      // It ends before the optimizing compilers would pay.
      env: { ...process.env, BUN_JSC_useDFGJIT: "0" },
      stdout: "ignore",
      stderr: "pipe",
    });
    expect(await new Response(wrong.stderr).text()).toMatch(
      /error: (expect\(received\)|not within|partition \d (has two owners|was not transformed exactly once))/,
    );
    expect(await wrong.exited).toBe(1);
  },
  600_000,
);
