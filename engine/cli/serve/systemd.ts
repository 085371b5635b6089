import type { Logger } from "../../io/logger.ts";

/**
 * A unit of `Type=notify` counts as started from now on. Bun has no sockets of the kind that systemd listens
 * on, so systemd's own program says it: the unit needs `NotifyAccess=all`.
 */
export function tellSystemd(status: string, logger: Logger): void {
  if (!process.env["NOTIFY_SOCKET"]) return;
  const warn = (reason: string) => logger.warn("systemd was not notified of readiness", { reason });
  if (Bun.which("systemd-notify") === null) return warn("systemd-notify is not in PATH");
  const command = ["systemd-notify", "--ready", `--status=${status}`];
  void Bun.spawn(command, { stdio: ["ignore", "ignore", "inherit"] }).exited.then((code) => {
    if (code !== 0) warn(`systemd-notify ended with ${code}`);
  });
}
