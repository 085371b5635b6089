/** A container's name server may not answer for a peer that has not started. That must hold up nothing else. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram, run } from "../../../support/programs/process.ts";
import type { RunResult } from "../../../support/programs/process.ts";
import { APART } from "../namespaces/network.ts";

const CAN_RUN = ["unshare", "ip"].every(hasProgram) && Bun.spawnSync([...APART, "true"]).success;
if (!CAN_RUN) console.error("skipped: a silent name server: it needs network namespaces and ip");

/** Runs a program in a namespace of its own, and passes it the path of the resolver's configuration. */
async function runApart(name: string): Promise<RunResult> {
  const dir = mkdtempSync(join(tmpdir(), "millrace-dns-"));
  try {
    const conf = join(dir, "resolv.conf");
    writeFileSync(conf, "nameserver 127.0.0.1\noptions timeout:30 attempts:1\n");
    const script = 'ip link set lo up && mount --bind "$3" /etc/resolv.conf && exec "$@"';
    const program = [process.execPath, join(import.meta.dir, "../namespaces", name), conf];
    return await run([...APART, "sh", "-c", script, "sh", ...program]);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

test.skipIf(!CAN_RUN)(
  "lookups without an answer delay neither an fsync nor another name",
  async () => {
    const { stderr, stdout } = await runApart("silent_dns.ts");
    expect(stdout, stderr).toBe("synced\n192.0.2.1\n");
  },
  600_000,
);

test.skipIf(!CAN_RUN)(
  "a node and a command report a lookup that hangs as one",
  async () => {
    const { stderr, stdout } = await runApart("hanging_lookup.ts");
    expect(stdout, stderr).toContain(
      "millrace: the lookup of the name silent.test gets no answer: check the name server",
    );
    expect(stdout).toMatch(/warn +a name lookup gets no answer: check the name server host=silent.test/);
  },
  600_000,
);
