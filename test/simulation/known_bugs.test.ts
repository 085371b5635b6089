/**
 * Each known bug is reproduced by a sequence that waits for conditions, so timing changes do not break it.
 * To check that random simulation runs also find the bugs: npm run simulate -- --bug all
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { KNOWN_BUGS } from "./known_bugs.ts";
import { runSequence } from "./sequences/sequences.ts";

const SEQUENCE = join(import.meta.dir, "sequences/sequence.ts");

test.each(Object.keys(KNOWN_BUGS))(
  "%s",
  async (name) => {
    runSequence(name);
    const wrong = Bun.spawn([process.execPath, SEQUENCE, name, name], {
      // The process exits before the optimizing compilers would pay off.
      env: { ...process.env, BUN_JSC_useDFGJIT: "0" },
      stdout: "ignore",
      stderr: "pipe",
    });
    const stderr = await new Response(wrong.stderr).text();
    // A rename in the engine can leave the planted code broken instead of wrong.
    expect(stderr).not.toMatch(/ReferenceError|is not defined|is not a function/);
    expect(stderr).toMatch(
      /error: (expect\(received\)|not within|partition \d (has two owners|was not transformed exactly once))/,
    );
    expect(await wrong.exited).toBe(1);
  },
  600_000,
);
