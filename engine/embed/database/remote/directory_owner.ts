import type { Machine } from "../../../database/machine.ts";
import { SharedEngine } from "../../../database/shared_engine.ts";
import { DirectoryNet } from "../../../io/runtime/directory_socket.ts";
import { systemPlatform } from "../../../io/runtime/system_platform.ts";
import type { Node } from "../../../node/node.ts";
import { startNode } from "../../../node/start_node.ts";
import { configOf } from "../../machine.ts";
import { openDatabaseStore, retainEngine } from "../database.ts";

/** DirectoryNet ignores the address. */
const LISTENER = { listeners: "PLAINTEXT://127.0.0.1:0" };

/** Holds a directory's lock, and serves it as a broker on the directory's socket. */
export class DirectoryOwner {
  readonly #engine: SharedEngine;
  readonly #net: DirectoryNet;
  #node: Node | null = null;

  private constructor(engine: SharedEngine, net: DirectoryNet) {
    this.#engine = engine;
    this.#net = net;
  }

  /** Rejects like `openDatabase`. */
  static async start(dir: string, socket: string, machine: Machine): Promise<DirectoryOwner> {
    const store = await openDatabaseStore({ dir }, machine);
    const engine = await retainEngine(store, machine);
    engine.reclaimer.start("all");
    const platform = systemPlatform();
    const net = new DirectoryNet(socket, platform.netOf("broker").connectionsMax);
    const owner = new DirectoryOwner(engine, net);
    try {
      const config = configOf({ dir }, LISTENER);
      const openStore = async () => (store.retain(), store);
      const options = { config, dirs: [dir] as const, logger: machine.logger, listeners: config.listeners, openStore };
      owner.#node = await startNode({ ...platform, netOf: () => net }, options);
      await net.bind();
      return owner;
    } catch (error) {
      await owner.stop();
      throw error;
    }
  }

  rebind(): Promise<void> {
    return this.#net.bind();
  }

  /** Responds to the requests that have arrived, and then gives up the lock. */
  async stop(): Promise<void> {
    try {
      await this.#node?.stop();
    } finally {
      await this.#engine.release(Promise.resolve());
    }
  }
}
