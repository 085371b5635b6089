/**
 * The native threads under ThreadSanitizer and AddressSanitizer: programs in C drive many jobs at once and
 * check every result. A read or write that two threads do without an order between them ends them.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const BUILD_AND_RUN_MS_MAX = 300_000;
const folder = mkdtempSync(join(tmpdir(), "millrace-stress-"));
afterAll(() => rmSync(folder, { recursive: true }));

const SOURCES = ["reactor_stress.c", "io_threads_stress.c", "unpack_stress.c", "refused_thread.c"];

const compiler = Bun.which("cc");
const build = (source: string, sanitizer: string, program: string) =>
  Bun.spawnSync([compiler!, "-g", "-O1", `-fsanitize=${sanitizer}`, "-o", program, source]);
const EMPTY = join(folder, "empty.c");
writeFileSync(EMPTY, "int main(void) { return 0; }\n");

for (const sanitizer of ["thread", "address,undefined"]) {
  // Not every machine has the sanitizers' libraries.
  const isThere = compiler !== null && build(EMPTY, sanitizer, join(folder, "empty")).success;
  for (const source of SOURCES) {
    const program = join(folder, `${source}-${sanitizer}`);
    test.skipIf(!isThere)(`${source}: no fault is found by -fsanitize=${sanitizer}`, async () => {
      const built = build(join(import.meta.dir, source), sanitizer, program);
      expect(built.success, built.stderr.toString()).toBe(true);
      const child = Bun.spawn([program], { stdout: "pipe", stderr: "pipe" });
      const [out, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
      expect(errors).toBe("");
      expect(out).toBe("ok\n");
    }, BUILD_AND_RUN_MS_MAX);
  }
}
