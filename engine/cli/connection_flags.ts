import { readClientSecurity } from "../client/client_security.ts";
import type { ClientSecurity } from "../client/client_security.ts";
import { Cluster } from "../client/cluster.ts";
import type { TopicPlace } from "../client/cluster.ts";
import { SystemClock } from "../io/clock.ts";
import { ErrorCode } from "../model/error_code.ts";
import { KafkaError, UsageError } from "../model/errors.ts";
import type { Flag, Flags } from "./command.ts";
import { readPropertiesFile } from "./properties_file.ts";
import { securedSettings } from "./secure_folder.ts";

const DEFAULT_SERVER = "127.0.0.1:9092";

/** What every command that speaks to a broker takes. */
export const CONNECTION_FLAGS: Record<string, Flag> = {
  "bootstrap-server": {
    kind: "text",
    short: "b",
    value: "HOST:PORT",
    help: `broker to ask, several separated by commas (default ${DEFAULT_SERVER})`,
  },
  "command-config": {
    kind: "text",
    value: "FILE",
    help: "a client.properties, with Kafka's names: how to log in, whom to trust",
  },
};

/** Connects, calls `work`, and closes whatever happened. */
export async function withCluster<Result>(
  flags: Flags,
  work: (cluster: Cluster) => Promise<Result>,
): Promise<Result> {
  const named = flags.text("bootstrap-server");
  // The administrator's password goes to no other broker than the one that it was made for.
  const path = flags.text("command-config") ?? (named === undefined ? securedSettings("client") : undefined);
  const { security, servers = DEFAULT_SERVER } = readClientFile(path);
  const cluster = await Cluster.connect(named ?? servers, "millrace-cli", new SystemClock(), security);
  try {
    return await work(cluster);
  } finally {
    cluster.close();
  }
}

/** What `--command-config` says of the way to a broker. */
export function securityOf(flags: Flags): ClientSecurity {
  return readClientFile(flags.text("command-config")).security;
}

interface ClientFile {
  readonly security: ClientSecurity;
  readonly servers?: string | undefined;
}

function readClientFile(path: string | undefined): ClientFile {
  if (path === undefined) return { security: {} };
  const { properties } = readPropertiesFile("command-config", path);
  try {
    const security = readClientSecurity((name) => properties.get(name) ?? null);
    return { security, servers: properties.get("bootstrap.servers")?.trim() };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`--command-config ${path}: ${error.message}`, { cause: error });
  }
}

/** A topic that must be there. */
export async function existingTopic(cluster: Cluster, name: string): Promise<TopicPlace> {
  try {
    return await cluster.topic(name, false);
  } catch (error) {
    throw missingTopic(error, name, "`millrace topics --list` names those that exist");
  }
}

/** What to do about a topic that is not there; any other error as it is. */
export function missingTopic(error: unknown, name: string, advice: string): unknown {
  const isMissing = error instanceof KafkaError && error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION;
  return isMissing ? new UsageError(`there is no topic ${name}: ${advice}`, { cause: error }) : error;
}
