import type { SharedEngine } from "../../../database/shared_engine.ts";
import { MEMORY_ADDRESS, MemoryNet } from "../../../io/memory_net.ts";
import { startNodeOn } from "../private_node.ts";
import type { Link } from "../remote/link.ts";
import { DEFAULT_SETTINGS, RemoteBackend } from "../remote/remote_backend.ts";

export interface LocalServer {
  readonly link: Link;
  stop(): Promise<void>;
}

/** Share groups are the broker's, so the queues of `openDatabase` use one that only they can reach. */
export async function startLocalServer({ machine, store }: SharedEngine): Promise<LocalServer> {
  const net = new MemoryNet(machine.clock);
  const node = await startNodeOn(store, machine, net);
  try {
    const server = { servers: `${MEMORY_ADDRESS.host}:${MEMORY_ADDRESS.port}`, dialer: net };
    const backend = await RemoteBackend.connect(machine, server, DEFAULT_SETTINGS);
    const stop = async (): Promise<void> => {
      await backend.close(Promise.resolve());
      await node.stop();
    };
    return { link: await backend.link(), stop };
  } catch (error) {
    await node.stop();
    throw error;
  }
}
