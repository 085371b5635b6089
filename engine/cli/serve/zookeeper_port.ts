/** `serve --zookeeper-port`. This module is loaded only on demand. */
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { isSecured } from "../../core/config/secured.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Logger } from "../../io/logger.ts";
import type { Platform } from "../../io/platform.ts";
import type { ZnodeRole } from "../../node/node.ts";
import { isFree } from "../../node/member_state.ts";
import { addZooMetrics } from "../../zookeeper/server/zoo_metrics.ts";
import { readHostedConfig } from "../../zookeeper/zoo_cfg.ts";
import type { ZooService } from "../../zookeeper/zoo_cfg.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../tools/shell/listener_flags.ts";
import { readPropertiesFile } from "../../tools/shell/properties_file.ts";
import { addressOf } from "./serve_health.ts";
import type { StatusPart } from "./node_status.ts";
import { ZOO_DEFAULTS, logSettings, textOrNull } from "../../tools/images/zoo_settings.ts";

const REQUIRE_SASL = "sessionRequireClientSASLAuth";

export interface ZnodeReport {
  readonly status: StatusPart;
  /** The line to print at startup. */
  readonly line: string;
}

/** Throws UsageError, also for a port that is in use. */
export function planZnodes(flags: Flags, config: BrokerConfig, platform: Platform, logger: Logger): ZooService {
  const path = flags.text("zookeeper-config");
  const settings = new Map(ZOO_DEFAULTS);
  const host = flags.text("host") ?? DEFAULT_HOST;
  settings.set("clientPortAddress", host).set("secureClientPortAddress", host);
  const file = path === undefined ? [] : readPropertiesFile("zookeeper-config", path).properties;
  for (const [name, value] of file) settings.set(name, value);
  const address = addressOf(flags, "zookeeper-port", settings.get("clientPortAddress")!);
  if (address !== null) settings.set("clientPortAddress", address.host).set("clientPort", String(address.port));
  const zoo = readHostedConfig(settings, textOrNull);
  if (isSecured(config) && settings.get(REQUIRE_SASL)?.trim().toLowerCase() !== "false") refuseAnonymous(zoo);
  logSettings(zoo, logger);
  const taken = zoo.ports.find((port) => !isFree(platform.netOf("broker"), port));
  if (taken === undefined) return zoo;
  throw new UsageError(`${formatHostAndPort(taken.host, taken.port)} is in use: choose another --zookeeper-port`);
}

function refuseAnonymous({ ports, requiresSasl }: ZooService): void {
  if (requiresSasl || ports.every(({ tls }) => tls?.clientAuth === "required")) return;
  throw new UsageError(
    "this node is secured, but anybody could read and write the znodes: in the file of --zookeeper-config, " +
      `set java.security.auth.login.config and ${REQUIRE_SASL}=true, or ${REQUIRE_SASL}=false to admit everybody`,
  );
}

export function reportOn(znodes: ZnodeRole, zoo: ZooService): ZnodeReport {
  const addresses = (znodes.service === null ? zoo.ports : znodes.addresses).map(({ host, port }) =>
    formatHostAndPort(host, port),
  );
  const status: StatusPart = {
    details: () => ({ zookeeper: { mode: znodes.service?.server.mode ?? null, fault: znodes.fault?.message ?? null } }),
    addMetrics: (exposition) => addZooMetrics(exposition, znodes.service?.server.status() ?? null),
    risks: () => (znodes.service?.server.mode === null ? ["the ZooKeeper service has not joined its quorum"] : []),
  };
  return { status, line: `zookeeper: ${addresses.join(" and ")}\n` };
}
