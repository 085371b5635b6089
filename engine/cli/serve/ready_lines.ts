/** What a node prints on standard output when it is in service. Scripts wait for "millrace ready". */
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { isInPath, isOneFile } from "../../io/bun/programs.ts";
import type { Logger } from "../../io/logger.ts";
import { isAnyHost } from "../../io/net.ts";
import { survivesPowerLoss } from "../../io/system/power_loss.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { isInImage, systemEnvironment } from "../../tools/images/host_environment.ts";
import type { Terminal } from "../../tools/shell/command.ts";
import { DEFAULT_HOST } from "../../tools/shell/listener_flags.ts";
import { securedSettings } from "../../tools/shell/secure_folder.ts";
import { tellSystemd } from "./systemd.ts";

/** Testcontainers and many scripts wait for these words of Kafka's log. */
const KAFKA_READY_LINE = "as Kafka would say: Transitioning from RECOVERY to RUNNING. Kafka Server started\n";

/** `status` is what systemctl shows. */
export function announce(text: string, status: string, terminal: Terminal, logger: Logger): void {
  tellSystemd(status, logger);
  terminal.out(text);
  if (isInImage(systemEnvironment())) terminal.out(KAFKA_READY_LINE);
}

export function controllerLine({ listeners, nodeId }: BrokerConfig, dir: string): string {
  const addresses = listeners.controllers.map(({ host, port }) => formatHostAndPort(host, port));
  return `millrace ready as controller ${nodeId} on ${addresses.join(", ")}, data in ${dir}\n`;
}

/** Shows a new user the node's addresses, its durability guarantee and a command to try. */
export function readyLines(broker: Broker, config: BrokerConfig, dirs: readonly string[]): string {
  const addresses = addressesOf(broker);
  const mode = config.text("flush.mode");
  const promise = durabilityPromise(mode, dirs);
  const launched = isInPath("npx") ? "npx millrace" : "bun run millrace";
  const program = isOneFile() ? process.argv0 : launched;
  const open = broker.addresses.findIndex(({ listener }) => !config.listeners.security.has(listener));
  const login = open < 0 ? ` --command-config ${securedSettings("client") ?? "client.properties"}` : "";
  const address = addresses[Math.max(open, 0)];
  return (
    `millrace ready on ${addresses.join(", ")}, data in ${dirs.join(", ")}, flush.mode ${mode}: ${promise}\n` +
    `try:  echo hello | ${program} produce --bootstrap-server ${address}${login} --topic first\n`
  );
}

export function addressesOf(broker: Broker): string[] {
  return broker.addresses.map(({ host, port }) => formatHostAndPort(reachable(host), port));
}

function durabilityPromise(mode: string | null, dirs: readonly string[]): string {
  const afterCrash = "acknowledged records survive a crash of the process";
  if (!dirs.every(survivesPowerLoss)) return `${afterCrash}; on this system a power cut can lose them`;
  if (mode === "os") return `${afterCrash}; a power cut loses up to the last 30 s`;
  return "acknowledged records survive a crash and a power cut";
}

function reachable(host: string): string {
  return isAnyHost(host) ? DEFAULT_HOST : host;
}
