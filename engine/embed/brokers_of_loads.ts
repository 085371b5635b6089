import { ignore } from "../io/async/wait.ts";
import { startBroker } from "./start_broker.ts";
import type { EmbeddedBroker, StartBrokerOptions } from "./start_broker.ts";

interface Started {
  readonly address: string;
  readonly options: string;
  readonly broker: Promise<EmbeddedBroker>;
  /** The latest load that requested this broker. */
  load: number;
}

/**
 * Tracks each broker with the program load that started it. After a `bun --hot` reload, earlier brokers still hold
 * their ports. A call with the same options reuses the running broker; a call with different options for the same
 * address closes it and starts a new one. Brokers started by the same load are independent.
 */
export class BrokersOfLoads {
  #loads = 0;
  readonly #started = new Set<Started>();

  /** `startBroker` for the program as it is loaded now. */
  nextLoad(): typeof startBroker {
    const load = ++this.#loads;
    return (options) => this.#start(options, load);
  }

  #start(options: StartBrokerOptions, load: number): Promise<EmbeddedBroker> {
    const address = `${options?.host}:${options?.port}`;
    const text = JSON.stringify({ ...options, logger: undefined });
    const before = this.#started.values().find((one) => one.address === address && one.load < load);
    if (before?.options === text) {
      before.load = load;
      return before.broker;
    }
    const closed = before?.broker.then((broker) => broker.close(), ignore) ?? Promise.resolve();
    const started: Started = {
      address,
      options: text,
      load,
      broker: closed.then(async () => {
        const broker = await startBroker(options);
        const close = (): Promise<void> => {
          this.#started.delete(started);
          return broker.close();
        };
        return { ...broker, close, [Symbol.asyncDispose]: close };
      }),
    };
    this.#started.add(started);
    started.broker.catch(() => this.#started.delete(started));
    return started.broker;
  }
}
