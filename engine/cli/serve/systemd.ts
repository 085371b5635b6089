import { isInPath, spawnProgram } from "../../io/bun/programs.ts";
import type { Logger } from "../../io/logger.ts";

const STDERR = 2;

/**
 * Reports readiness to a `Type=notify` unit. Bun lacks Unix datagram sockets, so this runs systemd-notify, and the unit
 * needs `NotifyAccess=all`.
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
