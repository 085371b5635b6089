/** `millrace secure` as the manual describes it, with clients in another network namespace that verify host names. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN } from "../../support/cli/harness.ts";
import { APART } from "./namespaces/network.ts";
import { hasProgram, run } from "../../support/programs/process.ts";

const CAN_RUN =
  ["unshare", "nsenter", "setpriv", "ip", "kcat"].every(hasProgram) &&
  Bun.spawnSync([...APART, "ip", "link", "add", "type", "veth"]).success;
if (!CAN_RUN) console.error("skipped: a secured broker from another network: it needs network namespaces, ip and kcat");

test.skipIf(!CAN_RUN).each([
  ["name", "broker.example:9092\none\ntwo\n"],
  ["join", "broker.example:9092 broker.example:9192 broker.example:9292\n0\n1\n2\n"],
  ["join-unresolved", "10.9.0.1:9092 10.9.0.1:9192 10.9.0.1:9292\n0\n1\n2\n"],
])(
  "%s",
  async (scenario, printed) => {
    const dir = mkdtempSync(join(tmpdir(), "millrace-secured-"));
    try {
      const script = ["bash", join(import.meta.dir, "namespaces/secured.sh"), dir, scenario, process.execPath, MAIN];
      const { code, stderr, stdout } = await run(["setpriv", "--pdeathsig", "KILL", ...APART, ...script]);
      expect({ code, stdout }, stderr).toEqual({ code: 0, stdout: printed });
    } finally {
      rmSync(dir, { recursive: true });
    }
  },
  600_000,
);
