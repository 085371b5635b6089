/** A server whose output nobody reads, and one that is a container's first process. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";
import { childrenOf } from "../../support/node/services.ts";
import { Program, freePort } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";

const TIMEOUT_MS = 120_000;
const root = mkdtempSync(join(tmpdir(), "millrace-surroundings-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Becomes the command, with both outputs full and blocking. Python, because Bun opens no terminals or pipes. */
const WITH_FULL_OUTPUT = `
import os, pty, socket, sys
kinds = {"pipe": os.pipe, "terminal": pty.openpty, "socket": lambda: [end.detach() for end in socket.socketpair()]}
reading, writing = kinds[sys.argv[1]]()
os.set_inheritable(reading, True)
os.set_blocking(writing, False)
for size in (1024, 1):
    try:
        while True: os.write(writing, b"x" * size)
    except BlockingIOError: pass
os.set_blocking(writing, True)
for descriptor in (1, 2): os.dup2(writing, descriptor)
os.execv(sys.argv[2], sys.argv[2:])
`;

test.skipIf(process.platform !== "linux" || Bun.which("python3") === null).each(["pipe", "terminal", "socket"])(
  "a broker starts and stops cleanly although the reader of its %s has stalled",
  async (kind) => {
    const dir = join(root, kind);
    const health = freePort();
    const serve = [process.execPath, MAIN, "serve", "--port", "0", "--dir", dir, "--health-port", String(health)];
    await using broker = Bun.spawn(["python3", "-c", WITH_FULL_OUTPUT, kind, ...serve], { stdin: "ignore" });
    const probe = () => fetch(`http://127.0.0.1:${health}/readyz`, { signal: AbortSignal.timeout(1_000) });
    await until("it is ready", async () => (await probe().catch(() => null))?.ok === true);
    broker.kill("SIGTERM");
    expect(await broker.exited).toBe(0);
    expect(existsSync(join(dir, ".kafka_cleanshutdown"))).toBe(true);
  },
  TIMEOUT_MS,
);

const AS_FIRST = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"];
const HAS_NAMESPACES = Bun.which("unshare") !== null && Bun.spawnSync([...AS_FIRST, "true"]).success;

test.skipIf(!HAS_NAMESPACES)(
  "as the first process, a node that still looks for its cluster reaps an orphan, and ends on SIGTERM",
  async () => {
    const flags = ["--join", `127.0.0.1:${freePort()}`, "--port", String(freePort())];
    const serve = [process.execPath, MAIN, "serve", "--dir", join(root, "first"), ...flags];
    const program = Program.start([...AS_FIRST, "sh", "-c", 'sleep 600 & exec "$@"', "sh", ...serve]);
    try {
      await program.waitFor(/waiting for the cluster/, TIMEOUT_MS);
      const [first] = childrenOf(program.pid);
      process.kill(childrenOf(first!)[0]!, "SIGKILL");
      await until("the orphan is reaped", () => childrenOf(first!).length === 0);
      process.kill(first!, "SIGTERM");
      expect(await program.exited).toBe(143);
    } finally {
      await program.kill();
    }
  },
  TIMEOUT_MS,
);
