import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Native } from "../../../native/native.ts";

const EBADF = 9;
/** No process has a descriptor of this number: the hard limit is far below. */
const CLOSED_FD = 1 << 30;

/** What every build promises about syncs beside the event loop: they work, or are refused. */
export function syncsContract(native: Native): void {
  describe("fdatasync beside the event loop", () => {
    let directory = "";
    let fd = -1;
    beforeAll(() => {
      directory = mkdtempSync(join(tmpdir(), "millrace-syncs-"));
      fd = openSync(join(directory, "file"), "w");
    });
    afterAll(() => {
      closeSync(fd);
      rmSync(directory, { recursive: true });
    });

    if (!native.capabilities.threads) {
      test("is refused without threads", () => {
        expect(native.fdatasyncBeside(fd, () => expect.unreachable())).toBe(false);
      });
      return;
    }

    test("tells each result once, and later", async () => {
      for (let round = 0; round < 50; round++) {
        writeSync(fd, "x");
        const results: number[] = [];
        await new Promise<void>((resolve) => {
          const done = (result: number): void => {
            results.push(result);
            if (results.length === 2) resolve();
          };
          expect(native.fdatasyncBeside(fd, done)).toBe(true);
          expect(native.fdatasyncBeside(CLOSED_FD, done)).toBe(true);
          expect(results).toEqual([]);
        });
        expect(results.toSorted()).toEqual([0, -EBADF].toSorted());
      }
    });

    test("refuses when all threads are busy, and takes more once one is free", async () => {
      let isRefused = false;
      const results: Promise<number>[] = [];
      while (!isRefused) {
        const { promise, resolve } = Promise.withResolvers<number>();
        isRefused = !native.fdatasyncBeside(fd, resolve);
        if (!isRefused) results.push(promise);
      }
      expect(results.length).toBeGreaterThan(0);
      await Promise.race(results);
      expect(await new Promise<number>((resolve) => native.fdatasyncBeside(fd, resolve))).toBe(0);
      expect(await Promise.all(results)).toEqual(results.map(() => 0));
    });

    /** What a process prints that has done `script`; `sync()` resolves with the result of a sync that fails. */
    async function outputOf(script: string): Promise<string> {
      const shim = join(import.meta.dir, "../../../native/native.ts");
      const whole = `
        import { loadNative } from ${JSON.stringify(shim)};
        const native = loadNative(${JSON.stringify(native.build)});
        const sync = () => new Promise((resolve) => native.fdatasyncBeside(${CLOSED_FD}, resolve));
        ${script}`;
      const child = Bun.spawn([process.execPath, "-e", whole], { stdout: "pipe", stderr: "inherit" });
      const output = await child.stdout.text();
      expect(await child.exited).toBe(0);
      return output;
    }

    test("a process lives until it has heard of its syncs, and no longer", async () => {
      const output = await outputOf("for (let round = 0; round < 3; round++) console.log(await sync());");
      expect(output).toBe(`${-EBADF}\n`.repeat(3));
    });
  });
}
