import { readClientSecurity } from "../../cluster/client/client_security.ts";
import type { ClientSecurity } from "../../cluster/client/client_security.ts";
import { Cluster } from "../../cluster/client/cluster.ts";
import type { TopicPlace } from "../../cluster/client/cluster.ts";
import { protocolOfServers } from "../../cluster/client/server_address.ts";
import { SystemClock } from "../../io/clock.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../core/model/errors.ts";
import { readClientFile } from "./client_file.ts";
import type { Flag, Flags } from "./command.ts";
import type * as Targets from "./connect_target.ts";
import { warningLine } from "./error_line.ts";
import { securedSettings } from "./secure_folder.ts";
import { ProcessTerminal } from "./terminal.ts";

const DEFAULT_SERVER = "127.0.0.1:9092";
/** What the library takes: its URL, or a path with a separator and no other scheme or port before that. */
const TARGET = /^(?:kafka(?:\+tls)?:\/\/|\.\.?$|[^:]*[\\/]|[A-Za-z]:[\\/])/;

/** What every command that speaks to a broker takes. */
export const CONNECTION_FLAGS: Record<string, Flag> = {
  "bootstrap-server": {
    kind: "text",
    short: "b",
    value: "HOST:PORT",
    help: `brokers, comma-separated, or a path such as ./data (default ${DEFAULT_SERVER})`,
  },
  "command-config": {
    kind: "text",
    value: "FILE",
    help: "client properties file with TLS and SASL settings, in Java or librdkafka format",
  },
};

export interface Connection {
  readonly servers: string;
  readonly security: ClientSecurity;
}

/** Connects, calls `work`, and closes whatever happened. A Kafka script has no Connection, but connects by itself. */
export function withCluster<Result>(
  flags: Flags,
  work: (cluster: Cluster, connection: Connection | null) => Promise<Result>,
): Promise<Result> {
  const use = async (connection: Connection | null): Promise<Result> => {
    const cluster = await (flags.script?.connect() ?? connect(connection!));
    try {
      return await work(cluster, connection);
    } finally {
      cluster.close();
    }
  };
  return flags.script ? use(null) : withConnection(flags, use);
}

export async function withConnection<Result>(
  flags: Flags,
  work: (connection: Connection) => Promise<Result>,
): Promise<Result> {
  const named = flags.text("bootstrap-server");
  if (named === undefined || !TARGET.test(named)) return work(connectionOf(flags));
  if (flags.has("command-config")) throw new UsageError("--command-config goes with HOST:PORT, not with a path or URL");
  const { withTarget } = require("./connect_target.ts") as typeof Targets;
  return withTarget(named, ({ dialer, login, servers }) =>
    work({ servers, security: { dialer, ...(login && { login }) } }));
}

function connect({ security, servers }: Connection): Promise<Cluster> {
  return Cluster.connect(servers, "millrace-cli", new SystemClock(), { ...security, asksOwnApis: true });
}

/** Where the flags lead, and how to get in there. Throws UsageError. */
export function connectionOf(flags: Flags): Connection {
  const named = flags.text("bootstrap-server");
  const path = clientFilePath(flags);
  if (path !== undefined) {
    const { security, servers = DEFAULT_SERVER } = readClientFile(path, named, warn);
    return { security, servers };
  }
  const servers = named ?? DEFAULT_SERVER;
  // Of the secure protocols only SSL can do without a file: it trusts the system's CAs.
  const protocol = protocolOfServers(servers) === "SSL" ? "SSL" : null;
  const security = readClientSecurity((name) => (name === "security.protocol" ? protocol : null));
  return { servers, security };
}

export function clientFilePath(flags: Flags): string | undefined {
  // The administrator's password goes to no other broker than the one that it was made for.
  return flags.text("command-config") ?? (flags.has("bootstrap-server") ? undefined : securedSettings("client"));
}

/** What `--command-config` says of the way to a broker. */
export function securityOf(flags: Flags): ClientSecurity {
  const path = flags.text("command-config");
  return path === undefined ? {} : readClientFile(path, undefined, warn).security;
}

function warn(text: string): void {
  new ProcessTerminal().error(warningLine(text));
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
