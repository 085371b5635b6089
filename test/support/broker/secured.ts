/** A broker with a listener for each security protocol, and helpers that connect Millrace's client to it. */
import { Client } from "../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import type { Clock } from "../../../engine/io/clock.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { certificatePath } from "../certificates.ts";
import { startTestBroker } from "./harness.ts";
import type { TestBroker, TestBrokerOptions } from "./harness.ts";

export const USERS = `org.apache.kafka.common.security.plain.PlainLoginModule required
  username="node" password="n" user_node="n" user_alice="wonder land" user_bob='b"ob';`;

export const SECURED = {
  listeners: "OPEN://127.0.0.1:0,TLS://127.0.0.1:0,LOGIN://127.0.0.1:0,BOTH://127.0.0.1:0",
  "listener.security.protocol.map": "OPEN:PLAINTEXT,TLS:SSL,LOGIN:SASL_PLAINTEXT,BOTH:SASL_SSL",
  "inter.broker.listener.name": "OPEN",
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": certificatePath("server"),
  "ssl.truststore.type": "PEM",
  "ssl.truststore.location": certificatePath("authority"),
  "listener.name.tls.ssl.client.auth": "requested",
  "listener.name.tls.ssl.principal.mapping.rules": "RULE:^CN=([^,]+),.*$/$1/U,DEFAULT",
  "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
  "listener.name.login.plain.sasl.jaas.config": USERS,
  "listener.name.both.plain.sasl.jaas.config": USERS,
  "connection.failed.authentication.delay.ms": "20",
} as const;

export const TRUST = { "ssl.truststore.type": "PEM", "ssl.truststore.location": certificatePath("authority") };

export function startSecured(
  properties: Readonly<Record<string, string>> = {},
  options: TestBrokerOptions = {},
): Promise<TestBroker> {
  return startTestBroker({ ...options, properties: { ...SECURED, ...properties } });
}

export function portOf(running: TestBroker, listener: string): number {
  return running.broker.addresses.find((address) => address.listener === listener)!.port;
}

/** `properties` has the keys of a client.properties file. */
export function connectAs(
  running: TestBroker,
  listener: string,
  properties: Readonly<Record<string, string>>,
  clock: Clock = new SystemClock(),
): Promise<Client> {
  return connectAt(portOf(running, listener), properties, clock);
}

export function connectAt(
  port: number,
  properties: Readonly<Record<string, string>>,
  clock: Clock = new SystemClock(),
): Promise<Client> {
  const security = readClientSecurity((name) => properties[name] ?? null);
  return Client.connect({ host: "127.0.0.1", port, ...security, clientId: "test", clock });
}

export function credentials(
  mechanism: string,
  user: string,
  password: string,
  isToken = false,
): Record<string, string> {
  const module = mechanism === "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
  const more = isToken ? ' tokenauth="true"' : "";
  const quoted = [user, password].map((text) => `"${text.replace(/["\\]/g, "\\$&")}"`);
  return {
    "sasl.mechanism": mechanism,
    "sasl.jaas.config": `org.apache.kafka.common.security.${module} required username=${quoted[0]} password=${quoted[1]}${more};`,
  };
}
