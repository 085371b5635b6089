/** The native library shares its host process, so it must keep no global state and leak no resources. */
import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadNative } from "../../../native/native.ts";
import { hasProgram, mustRun } from "../../support/programs/process.ts";
import { importing, outputOf } from "../../support/programs/script.ts";

setDefaultTimeout(240_000);
const root = mkdtempSync(join(tmpdir(), "millrace-guest-"));
afterAll(() => rmSync(root, { recursive: true }));

/** `use` returns an open log after triggering an fsync and the decompression of a large batch. */
const PRELUDE = `
  import * as fs from "node:fs";
  ${importing("openLog", "engine/embed/index.ts")}
  ${importing("threadsNamed", "test/support/native/threads.ts")}
  const threads = () => ["io", "sync"].filter((name) => threadsNamed(name).length > 0).join();
  const until = async (isSo) => { while (!isSo()) await Bun.sleep(5); };
  async function use() {
    const log = await openLog({ dir: fs.mkdtempSync(${JSON.stringify(join(root, "log-"))}), topic: "t", flush: "commit" });
    await log.append(Array.from({ length: 900 }, () => ({ value: crypto.randomUUID().repeat(30) })), { compression: "lz4" });
    const [batch] = await Array.fromAsync(log.readBatches({ from: 0 }));
    await log.appendBatch(Uint8Array.from(batch.bytes ?? batch));
    const file = systemDisk({ readOnly: false }).file(${JSON.stringify(join(root, "file"))});
    file.create("keep"), await file.sync(), file.close();
    return log;
  }
  ${importing("systemDisk", "engine/io/system/disk_system.ts")}
`;

describe.skipIf(!loadNative().capabilities.threads)("the native library", () => {
  test.skipIf(!hasProgram("nm") || !hasProgram("cc"))("has no writable statics", async () => {
    // The loaded library may be the package's, which has no symbols.
    const script = 'object=$(mktemp) && cc -c -o "$object" "$0" && nm "$object"; rm "$object"';
    const { stdout } = await mustRun(["sh", "-c", script, `${import.meta.dir}/../../../native/shim.c`]);
    expect(stdout).toContain("mr_open");
    expect(stdout.match(/ [bd] [^_].*/gi)).toBeNull();
  });

  test("ends its threads and closes their channels with the last log, and starts them again", async () => {
    expect(
      await outputOf(`${PRELUDE}
      ${importing("openDescriptors", "test/support/native/descriptors.ts")}
      const sockets = () => openDescriptors().filter((name) => name.startsWith("socket")).length;
      const before = sockets();
      for (let round = 0; round < 2; round++) {
        const [one, other] = [await use(), await use()];
        await one.close();
        console.log(threads());
        await other.close();
        await until(() => threads() === "" && sockets() === before);
      }
    `),
    ).toBe("io,sync\nio,sync");
  });

  test("leaves no thread behind a Worker that is terminated", async () => {
    writeFileSync(
      join(root, "worker.ts"),
      `${PRELUDE} await use(); require("node:worker_threads").parentPort.postMessage(0);`,
    );
    expect(
      await outputOf(`${PRELUDE}
      const worker = new (require("node:worker_threads").Worker)(${JSON.stringify(join(root, "worker.ts"))});
      await new Promise((resolve) => worker.on("message", resolve));
      await worker.terminate();
      console.log(threads());
    `),
    ).toBe("");
  });
});
