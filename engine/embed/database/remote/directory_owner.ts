import type { Machine } from "../../../database/machine.ts";
import { SharedEngine } from "../../../database/shared_engine.ts";
import { ignore } from "../../../io/async/wait.ts";
import type { Cancel } from "../../../io/clock.ts";
import { DirectoryNet } from "../../../io/runtime/directory_socket.ts";
import { systemPlatform } from "../../../io/runtime/system_platform.ts";
import type { Node } from "../../../node/node.ts";
import { LOCK_FILE } from "../../../storage/log/directory_names.ts";
import { keepingRecords } from "../../default_retention.ts";
import { openDatabaseStore, retainEngine } from "../database.ts";
import { startNodeOn } from "../private_node.ts";

const SOCKET_CHECK_MS = 1_000;

/** Holds a directory's lock, and serves it as a broker on the directory's socket. */
export class DirectoryOwner {
  readonly #engine: SharedEngine;
  #node: Node | null = null;
  #stopChecking: Cancel = ignore;
  #rebinding: Promise<void> = Promise.resolve();

  private constructor(engine: SharedEngine) {
    this.#engine = engine;
  }

  /** Rejects like `openDatabase`. */
  static async start(dir: string, socket: string, machine: Machine): Promise<DirectoryOwner> {
    const store = await openDatabaseStore({ dir }, machine);
    const engine = await retainEngine(store, machine);
    engine.reclaimer.start("all");
    store.completeTopic = keepingRecords;
    const platform = systemPlatform();
    const owner = new DirectoryOwner(engine);
    try {
      const net = new DirectoryNet(socket, `${dir}/${LOCK_FILE}`, platform.netOf("broker").connectionsMax);
      owner.#node = await startNodeOn(store, machine, net);
      await net.bind();
      owner.#stopChecking = machine.clock.every(SOCKET_CHECK_MS, () => {
        owner.#rebinding = owner.#rebinding.then(() => net.rebindIfRemoved()).catch(ignore);
      });
      return owner;
    } catch (error) {
      await owner.stop();
      throw error;
    }
  }

  /** Responds to the requests that have arrived, and then gives up the lock. */
  async stop(): Promise<void> {
    this.#stopChecking();
    try {
      await this.#rebinding;
      await this.#node?.stop();
    } finally {
      await this.#engine.release(Promise.resolve());
    }
  }
}
