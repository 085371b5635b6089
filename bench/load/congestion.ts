import { readFileSync } from "node:fs";

const SETTING = "/proc/sys/net/ipv4/tcp_congestion_control";
const PREPARE = `ip link set lo up && echo reno > ${SETTING}`;
/** Holds the id of the process that entered a namespace, which exec preserves. */
const ENTERED = "MILLRACE_BENCH_NAMESPACE";

/**
 * Millrace switches loopback listeners to Reno, and Kafka cannot. So that both have it, this program replaces
 * itself with a copy in a network namespace whose default is Reno. That copy reaches only loopback: download first.
 */
export function useSameCongestionControl(tell: (line: string) => void): void {
  const current = readFileSync(SETTING, "latin1").trim();
  if (current === "reno" || enterNetworkNamespace()) return;
  tell(`warning: no network namespace (unshare, ip): Kafka runs with ${current}, Millrace with reno`);
}

/** Restarts this program in its own network namespace, where this returns true. Returns false if it cannot. */
export function enterNetworkNamespace(): boolean {
  if (process.env[ENTERED] === String(process.pid)) return true;
  const unshare = Bun.which("unshare");
  const enter = ["unshare", "--net", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "sh", "-c"];
  if (unshare === null || !Bun.spawnSync([...enter, PREPARE]).success) return false;
  const environment = { ...process.env, [ENTERED]: String(process.pid) };
  return process.execve!(unshare, [...enter, `${PREPARE} && exec "$@"`, "sh", ...process.argv], environment);
}
