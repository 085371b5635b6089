import { expect, test } from "bun:test";
import { SystemProcessHost } from "../../../../engine/tools/bench/process_host.ts";
import { until } from "../../../support/programs/until.ts";

test("a long line of output stays whole, and old lines are dropped", async () => {
  const host = new SystemProcessHost();
  const echo = host.start([process.execPath, "-e", "process.stdin.pipe(process.stdout)"], "pipe");
  try {
    for (const name of ["first", "second"]) {
      const line = `${name} ${"x".repeat(40_000)} ${name}\n`;
      echo.write(line);
      await until(`the ${name} line`, () => echo.output.endsWith(` ${name}\n`));
      expect(echo.output.length).toBe(line.length);
    }
  } finally {
    host.abandon();
  }
});
