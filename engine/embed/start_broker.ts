import type { BrokerAddress } from "../server/kafka/broker.ts";
import { chosenListener, partAdvertised } from "../core/config/chosen_listener.ts";
import { PORT_MAX } from "../core/config/listener.ts";
import { UsageError } from "../core/model/errors.ts";
import { prepareRuntime } from "../io/runtime/prepare.ts";
import type * as Platforms from "../io/runtime/system_platform.ts";
import { SILENT_LOGGER } from "../io/logger.ts";
import type * as Nodes from "../node/start_node.ts";
import { DIRECTORY_OPTIONS, configOf, openStore } from "./machine.ts";
import type { DirectoryOptions } from "./machine.ts";
import { configTexts, requireOptions } from "../database/options.ts";
import type { OptionTable } from "../database/options.ts";
import { keepingAlive } from "../io/keep_alive.ts";

export interface StartBrokerOptions extends DirectoryOptions {
  /** Address to listen on (default 127.0.0.1: this machine only). */
  readonly host?: string;
  /** Port to listen on (default 9092); 0 picks a free one. */
  readonly port?: number;
  /** Also serve a schema registry, on this port of the most secure listener's host; 0 picks a free one. */
  readonly registryPort?: number;
}

/** A broker in this process. Await `close` before the process exits. */
export interface EmbeddedBroker extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** The addresses of all listeners, if `properties.listeners` names several. */
  readonly addresses: readonly BrokerAddress[];
  readonly clusterId: string;
  /** The schema registry's URL, or null without the option `registryPort`. */
  readonly registryUrl: string | null;
  /** Completes pending requests, closes the connections and releases the data directory. */
  close(): Promise<void>;
}

const OPTIONS: OptionTable<StartBrokerOptions> = { ...DIRECTORY_OPTIONS, host: null, port: null, registryPort: null };

const DEFAULT_HOST = "127.0.0.1";
const DEFAULT_PORT = 9092;

/**
 * Serves a data directory to Kafka clients from this process. Clients, `openDatabase` and `openLog` see each other's
 * records.
 *
 * Rejects with DataDirectoryError, as `openLog` does, or with UsageError for invalid options or an unavailable address.
 */
export async function startBroker(options: StartBrokerOptions): Promise<EmbeddedBroker> {
  requireOptions(options, OPTIONS);
  prepareRuntime({ writes: options, listens: true });
  // Programs that serve no clients start without this code.
  const { systemPlatform } = require("../io/runtime/system_platform.ts") as typeof Platforms;
  const { startNode } = require("../node/start_node.ts") as typeof Nodes;
  const platform = systemPlatform();
  const logger = options.logger ?? SILENT_LOGGER;
  const config = configOf(options, listenerOf(options));
  const { clock, codecs, random } = platform;
  const node = await keepingAlive(startNode(platform, {
    config,
    dirs: [options.dir],
    logger,
    listeners: config.listeners,
    registry: registryOf(options),
    openStore: () => openStore(options, config, { clock, codecs, random, logger }),
  }));
  const { addresses } = node.broker!;
  const { host, port } = addresses[0]!;
  let closing: Promise<void> | null = null;
  const close = (): Promise<void> => (closing ??= keepingAlive(node.stop()).then(() => {}));
  await keepingAlive(node.ready);
  const registryUrl = node.registry?.url ?? null;
  return { host, port, addresses, clusterId: node.clusterId, registryUrl, close, [Symbol.asyncDispose]: close };
}

function registryOf({ registryPort: port }: StartBrokerOptions): { port: number } | undefined {
  if (port === undefined) return undefined;
  if (Number.isInteger(port) && port >= 0 && port <= PORT_MAX) return { port };
  throw new UsageError(`registryPort ${String(port)}: give a port, from 0 to ${PORT_MAX}`);
}

/** `listeners` among the properties, unless host or port say otherwise. */
function listenerOf({ host, port, properties }: StartBrokerOptions): Record<string, string> {
  const isElsewhere = host === undefined && port === undefined && properties?.["listeners"] !== undefined;
  if (isElsewhere) return {};
  if (host !== undefined && typeof host !== "string") throw new UsageError("host: give an address or a name");
  const texts = new Map(Object.entries(configTexts(properties ?? {})));
  const listeners = chosenListener(texts, host ?? DEFAULT_HOST, port ?? DEFAULT_PORT);
  const advertised = texts.get("advertised.listeners");
  if (advertised === undefined) return { listeners };
  return { listeners, "advertised.listeners": partAdvertised(advertised, listeners).kept };
}
