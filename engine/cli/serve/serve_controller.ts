import { hostname } from "node:os";
import type { Health } from "../../server/net/health.ts";
import { RequestTimes } from "../../server/kafka/request_times.ts";
import type { Listener } from "../../io/net.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SystemNet } from "../../io/bun/net_system.ts";
import { SYSTEM_DIALER } from "../../io/bun/tcp.ts";
import { tellChanges } from "../../cluster/metadata/change_lines.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { startController } from "../../node/lone_controller.ts";
import type { StoreOptions } from "../../cluster/store/store.ts";
import type { Terminal } from "../shell/command.ts";
import { tellOfQuorum } from "./node_log.ts";
import { NodeMetrics } from "../../server/metrics/node_metrics.ts";
import { tellSystemd } from "./systemd.ts";
import { tellUnheard } from "./unheard.ts";
import { releaseVersion } from "../../io/system/version.ts";

/** This process as a controller and nothing else, until `signal` comes. Resolves to its exit code. */
export async function serveController(
  options: StoreOptions,
  signal: Promise<string>,
  terminal: Terminal,
  startHealth: (net: SystemNet, check: () => Health, metrics: () => NodeMetrics) => Pick<Listener, "stop">,
): Promise<number> {
  const { clock, config, dir, logger } = options;
  const disk = systemDisk({ readOnly: false });
  const net = new SystemNet(disk.native);
  const version = releaseVersion();
  const requests = new RequestTimes(clock);
  const parts = { disk, net, dialer: SYSTEM_DIALER, hostName: hostname(), requestMeter: requests };
  const { clusterId, node, stop } = startController({ ...options, ...parts });
  const { nodeId } = config;
  logger.info("a controller of millrace starts", { version, clusterId, nodeId, dir });
  for (const reason of config.ineffective) logger.warn("a setting is not in force as it stands", { reason });
  const { quorum } = node;
  tellOfQuorum(quorum, logger, clock);
  const startedMs = clock.wallMs();
  quorum.onImage((image, delta) => {
    // A start replays old changes first. They end with this controller's own registration.
    if (delta.base.position.timestamp >= startedMs) tellChanges(logger, image, delta);
  });
  const measured = { clock, nodeId, directories: [{ dir, disk }], requests, broker: null };
  const health = startHealth(net, () => {
    const { epoch, leaderId } = quorum;
    const details = { version, clusterId, nodeId, leaderId, epoch, diskFault: disk.fault?.message ?? null };
    return { ok: disk.fault === null && leaderId >= 0, details };
  }, () => new NodeMetrics({ ...measured, controller: quorum, gates: [...node.gates.values()] }));
  const stopTelling = tellUnheard(logger);
  const addresses = config.listeners.controllers.map(({ host, port }) => formatHostAndPort(host, port));
  tellSystemd(`controller ${nodeId}`, logger);
  terminal.out(`millrace ready as controller ${nodeId} on ${addresses.join(", ")}, data in ${dir}\n`);
  let excluded: Error | null = null;
  const exclusion = node.failed.catch((error: Error) => {
    excluded = error;
    return "excluded";
  });
  logger.info("stopping", { signal: await Promise.race([signal, exclusion]) });
  const isWhole = await stop();
  health.stop();
  stopTelling();
  logger.info("stopped");
  if (excluded !== null) throw excluded as Error; // the last line says why
  return isWhole ? 0 : 1;
}
