/** The schema registry's port on a broker: `serve --registry-port`. */
import { within } from "../io/async/wait.ts";
import type { Platform } from "../io/platform.ts";
import { openRegistryPort } from "../registry/registry_port.ts";
import type { RegistryPort, RegistryPortOptions } from "../registry/registry_port.ts";
import type { Node, NodeOptions } from "./node.ts";

/** The claim goes on in the background if the controller is slow. */
const CLAIM_WAIT_MS = 5_000;

/** Adds the port to a broker that has just started. Stops that node if it fails. */
export async function withRegistry(
  platform: Platform,
  options: NodeOptions,
  wanted: RegistryPortOptions,
  node: Node,
): Promise<Node> {
  const broker = node.broker!;
  const registry = broker.openRegistry()!;
  let port: RegistryPort;
  try {
    const listeners = options.listeners ?? options.config.listeners;
    port = openRegistryPort({ broker, listeners, net: platform.netOf("broker") }, registry, wanted);
  } catch (error) {
    await node.stop();
    throw error;
  }
  return {
    ...node,
    registry: port,
    ready: node.ready.then(() => within(platform.clock, CLAIM_WAIT_MS, registry.claimTopic())),
    // Clients are served until the leaderships are handed over.
    stop: (handOverMsMax) => node.stop(handOverMsMax).finally(() => port.stop()),
  };
}
