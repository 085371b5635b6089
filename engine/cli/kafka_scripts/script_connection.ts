/** Connects as Kafka's Java tools do: with their client properties, and waiting for the broker to come up. */
import { Cluster } from "../../cluster/client/cluster.ts";
import { ConnectionLost, HandshakeFailed } from "../../cluster/client/connection_lost.ts";
import { SECURITY_PROTOCOLS } from "../../core/config/listener_security.ts";
import { formatJaas, parseJaasFile } from "../../core/config/jaas.ts";
import { JAAS_FILE_PROPERTY, jaasFilePath, kafkaSystemProperties } from "../../core/config/jvm_options.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SystemClock, pause } from "../../io/clock.ts";
import { textOrNull } from "../../tools/images/host_environment.ts";
import { clientFileOf, readClientProperties } from "../../tools/shell/client_file.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { connectionOf } from "../../tools/shell/connection_flags.ts";
import type { Connection } from "../../tools/shell/connection_flags.ts";
import type { ClientProperties } from "./script.ts";

const RETRY_MS = 250;
const JAAS_CONFIG = "sasl.jaas.config";

type Warn = (text: string) => void;

export function clientPropertiesOf(flags: Flags, warn: Warn): ClientProperties {
  const path = flags.text("command-config");
  const inFile = path === undefined ? [] : readClientProperties(path, warn);
  const properties = new Map([...inFile, ...flags.pairs("command-property")]);
  const needsLogin = /^sasl/i.test(properties.get("security.protocol") ?? "") && !properties.has(JAAS_CONFIG);
  const login = needsLogin && !properties.has("sasl.username") ? jvmLogin() : null;
  return login === null ? properties : properties.set(JAAS_CONFIG, login);
}

/** The KafkaClient section of the JAAS file that KAFKA_OPTS names. Throws UsageError. */
function jvmLogin(): string | null {
  const system = kafkaSystemProperties(process.env);
  const named = system.get(JAAS_FILE_PROPERTY);
  if (!named) return null;
  const path = jaasFilePath(named);
  const text = textOrNull(path);
  const file = text === null ? "it cannot be read" : parseJaasFile(text, (name) => system.get(name) ?? null);
  if (typeof file === "string") throw new UsageError(`JAAS file ${path}: ${file}`);
  const entry = file.get("KafkaClient")?.[0];
  return entry === undefined ? null : formatJaas(entry);
}

/** Returns a function that opens a connection. Throws UsageError. */
export function connector(flags: Flags, client: ClientProperties, waitMs: number, warn: Warn): () => Promise<Cluster> {
  let connection: Connection | undefined;
  return async () => {
    const { security, servers } = (connection ??= scriptConnection(flags, client, warn));
    const clock = new SystemClock();
    const deadline = clock.monotonicMs() + waitMs;
    const options = { ...security, asksOwnApis: true };
    for (let attempt = 0; ; attempt++) {
      try {
        return await Cluster.connect(servers, client.get("client.id") ?? "millrace-cli", clock, options);
      } catch (error) {
        if (!isBrokerDown(error) || clock.monotonicMs() >= deadline) throw error;
        if (attempt === 0) warn(`${error.message}: waiting for the broker`);
      }
      // A timer of the clock would not keep the process alive.
      await pause(RETRY_MS);
    }
  };
}

export function isBrokerDown(error: unknown): error is Error {
  return error instanceof Error && error.cause instanceof ConnectionLost && !(error.cause instanceof HandshakeFailed);
}

function scriptConnection(flags: Flags, client: ClientProperties, warn: Warn): Connection {
  const typed = flags.text("bootstrap-server") ?? flags.text("bootstrap-controller");
  const named = typed?.replace(/([\w-]+):\/\//g, (scheme, name: string) =>
    // Java ignores a listener's name before the address.
    SECURITY_PROTOCOLS.some((protocol) => protocol === name.toUpperCase()) ? scheme : "",
  );
  const plain = flags.without("command-config");
  if (client.size === 0) return connectionOf(named === undefined ? plain : plain.with("bootstrap-server", named));
  const { security, servers } = clientFileOf("client properties", client, named, warn);
  return { security, servers: servers ?? connectionOf(plain).servers };
}
