/** These tests inspect all descriptors of the process, so descriptor_leaks.test.ts runs them in a separate one. */
import { afterAll, expect, test } from "bun:test";
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { openLog } from "../../../engine/embed/index.ts";
import { errnoName } from "../../../native/errno.ts";
import { loadNative } from "../../../native/native.ts";
import { BUILDS } from "../../support/native/builds.ts";
import { openDescriptors } from "../../support/native/descriptors.ts";
import { until } from "../../support/programs/until.ts";
import { append, values } from "../embed/folders.ts";

// Node.js 24 reads its CA certificates on a background thread, whose descriptor would come and go during a test.
// The first secure context waits for that read.
createSecureContext();

const root = mkdtempSync(join(tmpdir(), "millrace-descriptors-"));
const path = join(root, "file");
writeFileSync(path, new Uint8Array(4096));
afterAll(() => rmSync(root, { recursive: true }));

for (const { name, native } of BUILDS) {
  if (native === null) continue;
  test(`native build ${name} leaves no descriptor behind`, () => {
    const use = (): void => {
      const fd = openSync(path, "r+");
      native.mapFile(fd, 4096).unmap();
      if (native.capabilities.locks) native.lockFile(fd);
      closeSync(fd);
      loadNative(name);
    };
    use(); // the runtime opens some of its own descriptors on first use
    const before = openDescriptors();
    use();
    expect(before).not.toContain(path);
    expect(openDescriptors()).toEqual(before);
  });

  test.skipIf(!native.capabilities.sendfile)(`native build ${name} closes a duplicate`, () => {
    const fd = openSync(path, "r");
    const duplicate = native.dup(fd);
    native.close(duplicate);
    expect(errnoName(native.pread(duplicate, new Uint8Array(1), 0, 1, 0))).toBe("EBADF");
    closeSync(fd);
  });
}

test("opening and closing a log leaves no descriptor behind", async () => {
  const dir = join(root, "data");
  const use = async (): Promise<void> => {
    await using log = await openLog({ dir, topic: "t", flush: "os" });
    await append(log, "x");
    await using reader = await openLog({ dir, topic: "t", readOnly: true });
    expect(await values(reader.read({ from: reader.highWatermark - 1 }))).toEqual(["x"]);
  };
  // Deno opens a socket pair for the first signal listener, and the test runner adds its own while tests run.
  const listener = () => {};
  process.on("SIGWINCH", listener).off("SIGWINCH", listener);
  // A file that was not fsynced is closed on another thread.
  const untilClosed = () =>
    until("the log's files are closed", () => !openDescriptors().some((name) => name.startsWith(dir)));
  await use();
  await untilClosed();
  const before = openDescriptors().length;
  for (let round = 0; round < 30; round++) await use();
  await untilClosed();
  expect(openDescriptors().length).toBeLessThanOrEqual(before);
});
