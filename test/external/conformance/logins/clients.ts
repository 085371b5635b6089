/** The suite's clients. Each returns one line per `Way`: its name, a space, and the value read back or the error. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Consumer, MessagesStreamModes, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka";
import { Kafka, logLevel } from "kafkajs";
import type { SASLOptions } from "kafkajs";
import { formatProperties } from "../../../../engine/core/config/properties.ts";
import { kafkaTool, whyNoKafka } from "../../../support/kafka/kafka.ts";
import { mustRun } from "../../../support/programs/process.ts";
import type { StartOptions } from "../../../support/programs/process.ts";
import { franzGo, franzGoSource } from "../franz_go/suite.ts";
import { confluentFolder, confluentLibraryPath, obtainConfluent } from "../javascript/obtain.ts";
import { whyNoPrograms } from "../../../support/programs/obtained.ts";
import { confluentKafka, python } from "../python/suite.ts";
import type { Suite } from "../suite.ts";
import { javaSettings, librdkafkaSettings } from "./ways.ts";
import type { Way } from "./ways.ts";

export interface Surroundings {
  readonly workDir: string;
  /** The identity provider's token endpoint. */
  readonly tokenUrl: string;
}

export interface LoginClient {
  readonly obtain?: Suite["obtain"];
  readonly knowsDelegation?: true;
  run(ways: readonly Way[], surroundings: Surroundings): Promise<string>;
}

const TIMEOUT_MS = 300_000;
const here = (file: string) => join(import.meta.dir, file);

export const CLIENTS: Readonly<Record<string, LoginClient>> = {
  java: { obtain: () => Promise.resolve(whyNoKafka()), knowsDelegation: true, run: java },
  "franz-go": {
    obtain: async (say) => whyNoPrograms(["go"]) ?? (await franzGo.obtain(say)),
    knowsDelegation: true,
    run: (ways) => program(["go", "run", here("logins.go")], ways, { cwd: franzGoSource() }),
  },
  "confluent-python": {
    obtain: (say) => confluentKafka.obtain(say),
    run: (ways) => program([python(), here("logins.py")], ways, {}),
  },
  "confluent-node": {
    obtain: obtainConfluent,
    run: (ways) =>
      program(["node", here("logins.cjs")], ways, {
        env: { NODE_PATH: join(confluentFolder(), "node_modules"), LD_LIBRARY_PATH: confluentLibraryPath() },
      }),
  },
  kcat: { obtain: async (say) => whyNoPrograms(["kcat"]) ?? (await confluentKafka.obtain(say)), run: eachWay(kcat) },
  kafkajs: { run: eachWay(kafkajs) },
  platformatic: { run: eachWay(platformatic) },
};

async function program(command: readonly string[], ways: readonly Way[], options: StartOptions): Promise<string> {
  const json = JSON.stringify(ways.map((way) => ({ ...way, librdkafka: librdkafkaSettings(way) })));
  return (await mustRun([...command, json], { ...options, timeoutMs: TIMEOUT_MS })).stdout;
}

function eachWay(roundTrip: (way: Way, surroundings: Surroundings) => Promise<string>): LoginClient["run"] {
  return async (ways, surroundings) => {
    const lines = ways.map(async (way) => `${way.name} ${await roundTrip(way, surroundings).catch(withCauses)}`);
    return (await Promise.all(lines)).join("\n");
  };
}

function withCauses(error: unknown): string {
  const { cause, errors = [] } = error as { cause?: unknown; errors?: unknown[] };
  return [String(error).replaceAll("\n", " "), ...[cause, ...errors].filter(Boolean).map(withCauses)].join(": ");
}

async function java(ways: readonly Way[], { tokenUrl, workDir }: Surroundings): Promise<string> {
  for (const way of ways) {
    writeFileSync(join(workDir, way.name), formatProperties(Object.entries(javaSettings(way, tokenUrl))));
  }
  return (await kafkaTool(here("Logins.java"), [workDir, ...ways.map(({ name }) => name)])).stdout;
}

async function kcat(way: Way, { tokenUrl }: Surroundings): Promise<string> {
  const oidc = ["method=oidc", "client.id=app", "client.secret=secret", `token.endpoint.url=${tokenUrl}`];
  const settings = [
    ...Object.entries(librdkafkaSettings(way)).map((pair) => pair.join("=")),
    ...(way.mechanism === "OAUTHBEARER" ? oidc.map((setting) => `sasl.oauthbearer.${setting}`) : []),
  ];
  const command = ["kcat", "-m", "60", "-t", way.name, ...settings.flatMap((setting) => ["-X", setting])];
  // The system's librdkafka may lack OIDC, and Apache Kafka rejects SCRAM from librdkafka before 2.6.1.
  const env = /SCRAM|OAUTH/.test(way.mechanism) ? { LD_PRELOAD: newLibrdkafka() } : {};
  await mustRun([...command, "-P"], { env, input: `${way.name}\n` });
  return (await mustRun([...command, "-C", "-q", "-c", "1"], { env })).stdout.trim();
}

/** Returns the path of the librdkafka bundled with the Python client. */
function newLibrdkafka(): string {
  const [path] = new Bun.Glob("lib/*/site-packages/confluent_kafka.libs/librdkafka*").scanSync({
    cwd: join(python(), "../.."),
    absolute: true,
  });
  return path!;
}

function tlsOptions({ authority, identity }: Way): object {
  const own = identity === "" ? null : readFileSync(identity, "utf8");
  return { ca: readFileSync(authority, "utf8"), ...(own !== null && { key: own, cert: own }) };
}

async function kafkajs(way: Way): Promise<string> {
  const { address, authority, mechanism, name: topic, password, user: username } = way;
  const oauthBearerProvider = () => Promise.resolve({ value: password });
  const sasl = { mechanism: mechanism.toLowerCase(), username, password, oauthBearerProvider } as SASLOptions;
  const kafka = new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    connectionTimeout: TIMEOUT_MS,
    authenticationTimeout: TIMEOUT_MS,
    reauthenticationThreshold: 3_000, // its default is as long as a whole session here
    ...(authority !== "" && { ssl: tlsOptions(way) }),
    ...(mechanism !== "" && { sasl }),
  });
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 });
  try {
    await producer.connect();
    await producer.send({ topic, messages: [{ value: topic }] });
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    const read = Promise.withResolvers<string>();
    consumer.on(consumer.events.CRASH, ({ payload }) => read.reject(payload.error));
    await consumer.run({ eachMessage: ({ message }) => Promise.resolve(read.resolve(String(message.value))) });
    return await read.promise;
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()]);
  }
}

async function platformatic(way: Way): Promise<string> {
  const { address, authority, mechanism, name: topic, password, user: username } = way;
  const options = {
    clientId: "logins",
    bootstrapBrokers: [address],
    connectTimeout: TIMEOUT_MS,
    ...(authority !== "" && { tls: tlsOptions(way) }),
    ...(mechanism !== "" && { sasl: { mechanism: mechanism as "PLAIN", username, password, token: password } }),
  };
  const producer = new Producer({ ...options, serializers: stringSerializers });
  const consumer = new Consumer({ ...options, groupId: topic, maxWaitTime: 100, deserializers: stringDeserializers });
  try {
    await producer.send({ messages: [{ topic, value: topic }] });
    for await (const { value } of await consumer.consume({ topics: [topic], mode: MessagesStreamModes.EARLIEST })) {
      return value;
    }
    return "nothing came";
  } finally {
    await producer.close();
    await consumer.close(true);
  }
}
