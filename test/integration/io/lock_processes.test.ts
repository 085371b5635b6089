/** The directory lock between processes, with and without the native library. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NativeBuild } from "../../../native/native.ts";
import { loadNative } from "../../../native/native.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-lock-"));
afterAll(() => rmSync(root, { recursive: true }));

interface Holder extends AsyncDisposable {
  readonly says: string;
  kill(): Promise<void>;
}

async function tryLock(path: string, build: NativeBuild): Promise<Holder> {
  const child = Bun.spawn([process.execPath, join(import.meta.dir, "lock_holder.ts"), path], {
    env: { ...process.env, MILLRACE_NATIVE: build },
    stdin: "pipe",
    stdout: "pipe",
    stderr: "inherit",
  });
  const { value } = await child.stdout.getReader().read();
  const kill = async (): Promise<void> => {
    child.kill("SIGKILL");
    await child.exited;
  };
  return { says: new TextDecoder().decode(value).trim(), kill, [Symbol.asyncDispose]: kill };
}

const builds = [...new Set<NativeBuild>([loadNative().build, "off"])];
const pairs = builds.flatMap((first) => builds.map((second) => [first, second] as const));

test.each(pairs)(
  "a process of build %s locks out one of build %s until it is killed",
  async (first, second) => {
    const path = join(root, `${first}-${second}.lock`);
    await using owner = await tryLock(path, first);
    expect(owner.says).toBe("held");
    await using rival = await tryLock(path, second);
    expect(rival.says).toBe("refused");
    await owner.kill();
    await using successor = await tryLock(path, second);
    expect(successor.says).toBe("held");
  },
  180_000,
);
