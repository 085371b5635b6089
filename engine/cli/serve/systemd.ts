import { isInPath, spawnProgram } from "../../io/bun/programs.ts";
import type { Logger } from "../../io/logger.ts";

const STDERR = 2;

/**
 * A unit of `Type=notify` counts as started from now on. Bun has no sockets of the kind that systemd listens
 * on, so systemd's own program says it: the unit needs `NotifyAccess=all`.
 */
export function tellSystemd(status: string, logger: Logger): void {
  if (!process.env["NOTIFY_SOCKET"]) return;
  const warn = (reason: string) => logger.warn("systemd was not notified of readiness", { reason });
  if (!isInPath("systemd-notify")) return warn("systemd-notify is not in PATH");
  const command = ["systemd-notify", "--ready", `--status=${status}`];
  void spawnProgram(command, "ignore", STDERR).exited.then((code) => {
    if (code !== 0) warn(`systemd-notify ended with ${code}`);
  });
}
