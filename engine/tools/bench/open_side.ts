import { parseServers } from "../../cluster/client/server_address.ts";
import { UsageError } from "../../core/model/errors.ts";
import { startKafka } from "./kafka_side.ts";
import { startKfake } from "./kfake_side.ts";
import { startMillrace } from "./started_broker.ts";
import type { Side, StartOptions } from "./started_broker.ts";

/** Brokers that a comparison starts on this machine, by the names that it knows them by. */
const STARTS: Readonly<Record<string, (options: StartOptions) => Promise<Side>>> = {
  "millrace": startMillrace,
  "kafka": startKafka,
  "kfake": (options) => startKfake(options, "files"),
  "kfake-memory": (options) => startKfake(options, "memory"),
};

const STARTED_SIDES = Object.keys(STARTS);

export const SIDES_ADVICE =
  `give the address of a broker, HOST:PORT, or ${STARTED_SIDES.join(", ")} to start one`;

export function isStartedHere(text: string): boolean {
  return Object.hasOwn(STARTS, text);
}

/** Throws UsageError for a text that is neither a name nor an address. */
export function checkSide(text: string): void {
  if (Object.hasOwn(STARTS, text)) return;
  const reason = `${text}: ${SIDES_ADVICE}; the floor takes part by itself`;
  // Without a port it is more likely a mistyped name than a host.
  if (!text.includes(":")) throw new UsageError(reason);
  try {
    parseServers(text);
  } catch (error) {
    throw new UsageError(reason, { cause: error });
  }
}

export async function openSide(text: string, options: StartOptions): Promise<Side> {
  if (Object.hasOwn(STARTS, text)) return STARTS[text]!(options);
  return {
    name: text,
    address: text,
    commandLine: null,
    startMs: null,
    program: null,
    flushesAsStarted: false,
    refusedConfigs: [],
    stop: async () => {},
  };
}
