/**
 * The native threads under ThreadSanitizer and AddressSanitizer: programs in C drive many jobs at once and
 * check every result. A read or write that two threads do without an order between them ends them.
 */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const BUILD_AND_RUN_MS_MAX = 300_000;
const folder = mkdtempSync(join(tmpdir(), "millrace-stress-"));
afterAll(() => rmSync(folder, { recursive: true }));

const SOURCES = ["senders_stress.c", "send_helper_stress.c", "file_syncs_stress.c", "unpack_stress.c", "refused_thread.c"];

for (const source of SOURCES) {
  for (const sanitizer of ["thread", "address,undefined"]) {
    const program = join(folder, `${source}-${sanitizer}`);
    const compiler = Bun.which("cc");
    const arguments_ = ["-g", "-O1", `-fsanitize=${sanitizer}`, "-o", program, join(import.meta.dir, source)];
    // Not every machine has the sanitizers' libraries, or lets them map what they need.
    const isBuilt = compiler !== null && Bun.spawnSync([compiler, ...arguments_], { stderr: "ignore" }).success;
    test.skipIf(!isBuilt)(`${source}: no fault is found by -fsanitize=${sanitizer}`, async () => {
      const child = Bun.spawn([program], { stdout: "pipe", stderr: "pipe" });
      const [out, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
      expect(errors).toBe("");
      expect(out).toBe("ok\n");
    }, BUILD_AND_RUN_MS_MAX);
  }
}
