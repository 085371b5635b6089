/** Runs a program in namespaces of its own. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram } from "../../../support/programs/process.ts";
import { APART } from "./network.ts";

export function whyNoNamespaces(): string | null {
  const absent = ["unshare", "nsenter", "setpriv", "fallocate", "ip", "nft"].find((name) => !hasProgram(name));
  if (absent !== undefined) return `no ${absent} on this machine (packages util-linux, iproute2, nftables)`;
  const trial = "ip link add type bridge && ip link add type veth && nft add table ip trial";
  const { stderr, success } = Bun.spawnSync([...APART, "sh", "-c", trial]);
  return success ? null : stderr.toString().trim();
}

/** The program gets `plan` as its JSON argument. Resolves to its standard output. */
export async function runApart(path: string, plan: object): Promise<string> {
  const dir = mkdtempSync(join(tmpdir(), "millrace-namespaces-"));
  try {
    const program = [process.execPath, path, JSON.stringify(plan)];
    const verdict = join(dir, "verdict");
    await Bun.spawn(["setpriv", "--pdeathsig", "KILL", ...APART, ...program], {
      env: { ...process.env, TMPDIR: dir },
      stdout: Bun.file(verdict),
      stderr: "inherit",
    }).exited;
    return await Bun.file(verdict).text();
  } finally {
    rmSync(dir, { recursive: true });
  }
}
