import { resolve } from "node:path";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { UsageError } from "../../core/model/errors.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import type { Listener } from "../../io/net.ts";
import type { Platform } from "../../io/platform.ts";
import { releaseVersion } from "../../io/system/version.ts";
import { startNode } from "../../node/start_node.ts";
import type { ZnodeService } from "../../node/znode_service.ts";
import { zooKeeperDirectory } from "../../node/zookeeper_node.ts";
import { Exposition } from "../../server/metrics/exposition.ts";
import { ProcessMetrics } from "../../server/metrics/process_metrics.ts";
import type { Health } from "../../server/net/health.ts";
import { addZooMetrics } from "../../zookeeper/server/zoo_metrics.ts";
import type { ZooConfig } from "../../zookeeper/zoo_cfg.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { Signals } from "../../tools/shell/signals.ts";
import { LOG_FLAGS } from "./log_flags.ts";
import { openLog } from "./node_log.ts";
import { tellSystemd } from "./systemd.ts";
import { HTTP_FLAGS, endpointsFromFlags, startHttp } from "./serve_health.ts";
import type { HttpEndpoint } from "./serve_health.ts";
import { logSettings } from "../../tools/images/zoo_settings.ts";
import { loadZooConfig } from "../../tools/images/zoo_sources.ts";

export const zookeeperCommand: Command = {
  name: "zookeeper",
  summary: "Run a ZooKeeper-compatible server, alone or in an ensemble.",
  positionals: "[zoo.cfg]",
  flags: {
    set: { kind: "list", value: "KEY=VALUE", help: "set a property; repeatable, overrides the file" },
    ...LOG_FLAGS,
    ...HTTP_FLAGS,
  },
  notes: `
Without a file, it listens on 127.0.0.1:2181 and keeps its data in ./zookeeper-data.
The first start imports the data of an Apache ZooKeeper from dataDir/version-2.`,
  run: serveZooKeeper,
};

async function serveZooKeeper(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  if (positionals.length > 1) throw new UsageError("give one configuration file");
  const platform = systemPlatform();
  const { clock } = platform;
  const { lines, logger } = openLog(flags, clock, terminal);
  const zoo = loadZooConfig(positionals[0], flags.pairs("set"));
  logSettings(zoo, lines);
  const places = httpPlaces(flags, zoo);
  // The ports are probed first, so that a conflict does not leave a new directory behind.
  startHttp(places, platform.netOf("broker"), () => ({ ok: false, details: {} }), {}).stop();
  const signals = new Signals(clock);
  const zookeeper = { ...zoo, dataDir: resolve(zoo.dataDir), logDir: resolve(zoo.logDir) };
  const node = await startNode(platform, { zookeeper, logger });
  const znodes = node.znodes!;
  const dir = zooKeeperDirectory(zookeeper);
  const status = places.length === 0 ? null : serveStatus(platform, znodes.service!, places);
  tellSystemd(`zookeeper ${zoo.id}`, logger);
  const addresses = znodes.addresses.map(({ host, port }) => formatHostAndPort(host || "0.0.0.0", port));
  terminal.out(`millrace zookeeper ready on ${addresses.join(" and ")}, data in ${dir}\n`);
  const end = await Promise.race([signals.first, node.ended]);
  const error = typeof end !== "string" && end.kind === "excluded" ? end.error : null;
  logger.info("stopping", typeof end === "string" ? { signal: end } : { reason: error?.message });
  // Once the listeners close, nothing else keeps the process alive while it writes its last snapshot.
  const isWhole = await keepingAlive(node.stop());
  status?.stop();
  if (error !== null) throw error;
  return isWhole ? 0 : 1;
}

/** Throws UsageError. */
function serveStatus(
  platform: Platform,
  service: ZnodeService,
  places: readonly HttpEndpoint[],
): Pick<Listener, "stop"> {
  const ofProcess = new ProcessMetrics(platform.clock);
  const scrape = () => {
    const exposition = new Exposition();
    ofProcess.addTo(exposition);
    addZooMetrics(exposition, service.server.status());
    return Promise.resolve(exposition.pieces());
  };
  const check = (): Health => {
    const { mode } = service.server;
    return { ok: mode !== null, details: { version: releaseVersion(), mode, zxid: service.state.zxid } };
  };
  return startHttp(places, platform.netOf("broker"), check, { "/metrics": scrape });
}

function httpPlaces(flags: Flags, { metrics, ports }: ZooConfig): HttpEndpoint[] {
  const configured = metrics === null ? [] : [{ ...metrics, flag: "metricsProvider.httpPort", names: [] }];
  return [...configured, ...endpointsFromFlags(flags, ports[0]!.host || "0.0.0.0", [])];
}
