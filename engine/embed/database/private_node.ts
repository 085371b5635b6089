import type { Store } from "../../cluster/store/store.ts";
import type { Machine } from "../../database/machine.ts";
import type { Net } from "../../io/net.ts";
import { systemPlatform } from "../../io/runtime/system_platform.ts";
import type { Node } from "../../node/node.ts";
import { startNode } from "../../node/start_node.ts";
import { configOf } from "../machine.ts";

/** `net` ignores the address. */
const LISTENER = { listeners: "PLAINTEXT://127.0.0.1:0" };

/** Serves an open database as a broker without a port. */
export function startNodeOn(store: Store, { clock, logger }: Machine, net: Net): Promise<Node> {
  const { dir } = store;
  const config = configOf({ dir }, LISTENER);
  const openStore = async (): Promise<Store> => (store.retain(), store);
  const options = { config, dirs: [dir] as const, logger, listeners: config.listeners, openStore };
  return startNode({ ...systemPlatform(), clock, netOf: () => net }, options);
}
