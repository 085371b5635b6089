/** Third-party clients produce and consume over TLS and SASL, and get a clear error when authentication fails. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import type { SASLOptions } from "kafkajs";
import { MessagesStreamModes, Consumer, Producer, stringDeserializers, stringSerializers } from "@platformatic/kafka";
import { saltedPassword } from "../../../engine/io/crypto/scram_keys.ts";
import {
  alterUserScramCredentialsRequest,
  alterUserScramCredentialsResponse,
} from "../../../engine/core/wire/api/51_alter_user_scram_credentials.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { connectAs, portOf, startSecured } from "../../support/broker/secured.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";

let running: TestBroker;

beforeAll(async () => {
  running = await startSecured();
  const admin = await connectAs(running, "OPEN", {});
  const salt = Uint8Array.from({ length: 20 }, (_, index) => index + 65);
  const call = { request: alterUserScramCredentialsRequest, response: alterUserScramCredentialsResponse };
  for (const [mechanism, hash] of [
    [1, "sha256"],
    [2, "sha512"],
  ] as const) {
    await admin.call(call, {
      deletions: [],
      upsertions: [
        {
          name: "carol",
          mechanism,
          iterations: 4096,
          salt,
          saltedPassword: saltedPassword(hash, "s3cret", salt, 4096),
        },
      ],
    });
  }
  admin.close();
});

afterAll(() => running.stop());

const ca = certificateText("authority");
const WAYS = [
  ["TLS", "TLS", true, null],
  ["PLAIN", "LOGIN", false, { mechanism: "plain", username: "alice", password: "wonder land" }],
  ["PLAIN over TLS", "BOTH", true, { mechanism: "plain", username: "alice", password: "wonder land" }],
  ["SCRAM-SHA-256", "LOGIN", false, { mechanism: "scram-sha-256", username: "carol", password: "s3cret" }],
  ["SCRAM-SHA-512 over TLS", "BOTH", true, { mechanism: "scram-sha-512", username: "carol", password: "s3cret" }],
] as const;

describe("KafkaJS", () => {
  const connected = (listener: string, isEncrypted: boolean, sasl: SASLOptions | null) =>
    new Kafka({
      clientId: "suite",
      brokers: [`localhost:${portOf(running, listener)}`],
      logLevel: logLevel.NOTHING,
      retry: { retries: 1 },
      ...(isEncrypted && { ssl: { ca: [ca] } }),
      ...(sasl !== null && { sasl }),
    });

  test.each(WAYS)(
    "writes and reads with %s",
    async (name, listener, isEncrypted, sasl) => {
      const kafka = connected(listener, isEncrypted, sasl);
      const topic = `kafkajs-${name.replaceAll(" ", "-")}`;
      const producer = kafka.producer();
      await producer.connect();
      const values = Array.from({ length: 50 }, (_, index) => `${index} `.repeat(2000));
      await producer.send({ topic, messages: values.map((value) => ({ value })) });
      await producer.disconnect();
      const consumer = kafka.consumer({ groupId: topic });
      await consumer.connect();
      await consumer.subscribe({ topic, fromBeginning: true });
      const read: string[] = [];
      const all = Promise.withResolvers<void>();
      await consumer.run({
        eachMessage: ({ message }) => {
          read.push(message.value!.toString());
          if (read.length === values.length) all.resolve();
          return Promise.resolve();
        },
      });
      await all.promise;
      await consumer.disconnect();
      expect(read).toEqual(values);
    },
    60_000,
  );

  test("learns that a password is wrong", async () => {
    const sasl = { mechanism: "plain", username: "alice", password: "other" } as const;
    const producer = connected("BOTH", true, sasl).producer();
    await expect(producer.connect()).rejects.toThrow("Invalid username or password");
  });
});

describe("@platformatic/kafka", () => {
  const MECHANISMS = { plain: "PLAIN", "scram-sha-256": "SCRAM-SHA-256", "scram-sha-512": "SCRAM-SHA-512" } as const;

  test.each(WAYS)(
    "writes and reads with %s",
    async (name, listener, isEncrypted, sasl) => {
      const options = {
        clientId: "suite",
        bootstrapBrokers: [`localhost:${portOf(running, listener)}`],
        ...(isEncrypted && { tls: { ca } }),
        ...(sasl !== null && {
          sasl: { mechanism: MECHANISMS[sasl.mechanism], username: sasl.username, password: sasl.password },
        }),
      };
      const topic = `platformatic-${name.replaceAll(" ", "-")}`;
      const producer = new Producer({ ...options, serializers: stringSerializers, autocreateTopics: true });
      await producer.send({
        messages: [
          { topic, key: "k", value: "one" },
          { topic, key: "k", value: "two" },
        ],
      });
      await producer.close();
      const consumer = new Consumer({ ...options, groupId: topic, deserializers: stringDeserializers });
      const stream = await consumer.consume({ topics: [topic], mode: MessagesStreamModes.EARLIEST });
      const read: string[] = [];
      for await (const { value } of stream) {
        read.push(value);
        if (read.length === 2) break;
      }
      await consumer.close(true);
      expect(read).toEqual(["one", "two"]);
    },
    60_000,
  );
});

describe.skipIf(Bun.which("kcat") === null)("kcat", () => {
  const kcat = async (listener: string, settings: readonly string[], args: readonly string[], input = "") => {
    const flags = settings.flatMap((setting) => ["-X", setting]);
    const server = `localhost:${portOf(running, listener)}`;
    const child = Bun.spawn(["kcat", "-b", server, ...flags, ...args], {
      stdin: new Blob([input]),
      stdout: "pipe",
      stderr: "pipe",
    });
    const [out, error] = await Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
    return { code: await child.exited, out, error };
  };

  test.each(WAYS)(
    "writes and reads with %s",
    async (name, listener, isEncrypted, sasl) => {
      const settings = [
        `security.protocol=${sasl === null ? "ssl" : isEncrypted ? "sasl_ssl" : "sasl_plaintext"}`,
        ...(isEncrypted
          ? [`ssl.ca.location=${certificatePath("authority")}`, "ssl.endpoint.identification.algorithm=https"]
          : []),
        ...(sasl === null
          ? []
          : [
              `sasl.mechanisms=${sasl.mechanism.toUpperCase()}`,
              `sasl.username=${sasl.username}`,
              `sasl.password=${sasl.password}`,
            ]),
      ];
      const topic = `kcat-${name.replaceAll(" ", "-")}`;
      const produced = await kcat(listener, settings, ["-P", "-t", topic], "one\ntwo\n");
      expect(produced).toMatchObject({ code: 0 });
      const { out } = await kcat(listener, settings, ["-C", "-q", "-e", "-t", topic]);
      expect(out).toBe("one\ntwo\n");
    },
    60_000,
  );
});
