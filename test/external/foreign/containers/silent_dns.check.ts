/** A container's name server may not answer for a peer that has not started. That must hold up nothing else. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram, run } from "../../../support/programs/process.ts";
import { APART } from "../namespaces/network.ts";

const CAN_RUN = ["unshare", "ip"].every(hasProgram) && Bun.spawnSync([...APART, "true"]).success;
if (!CAN_RUN) console.error("skipped: a silent name server: it needs network namespaces and ip");

test.skipIf(!CAN_RUN)(
  "lookups without an answer delay neither an fsync nor another name",
  async () => {
    const dir = mkdtempSync(join(tmpdir(), "millrace-dns-"));
    try {
      const conf = join(dir, "resolv.conf");
      writeFileSync(conf, "nameserver 127.0.0.1\noptions timeout:30 attempts:1\n");
      const script = 'ip link set lo up && mount --bind "$3" /etc/resolv.conf && exec "$@"';
      const program = [process.execPath, join(import.meta.dir, "../namespaces/silent_dns.ts"), conf];
      const { stderr, stdout } = await run([...APART, "sh", "-c", script, "sh", ...program]);
      expect(stdout, stderr).toBe("synced\n192.0.2.1\n");
    } finally {
      rmSync(dir, { recursive: true });
    }
  },
  600_000,
);
