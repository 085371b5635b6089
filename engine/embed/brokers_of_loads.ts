import { ignore } from "../io/async/wait.ts";
import { startBroker } from "./start_broker.ts";
import type { EmbeddedBroker, StartBrokerOptions } from "./start_broker.ts";

interface Started {
  readonly address: string;
  readonly options: string;
  readonly broker: Promise<EmbeddedBroker>;
  /** The last one whose code asked for it. */
  load: number;
}

/**
 * BrokersOfLoads: the brokers that a program has started, each with the load of the program that asked for
 * it. When `bun --hot` loads it anew, nobody has closed those of before, and their ports are taken: a call
 * with the same options is given the broker that runs; one with others for the same address closes it, and
 * starts its own.
 *
 * Brokers that one load starts know nothing of each other.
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
