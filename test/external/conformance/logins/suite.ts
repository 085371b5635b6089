/** Runs seven clients on every protocol and mechanism, plus the third-party tests that need authentication. */
import manifest from "../../../../package.json" with { type: "json" };
import { createTopicsRequest, createTopicsResponse } from "../../../../engine/core/wire/api/19_create_topics.ts";
import { USERS, SECURED, connectAt, credentials } from "../../../support/broker/secured.ts";
import {
  createDelegationTokenRequest,
  createDelegationTokenResponse,
} from "../../../../engine/core/wire/api/38_create_delegation_token.ts";
import { MAIN } from "../../../support/programs/millrace.ts";
import { freePorts, mustRun } from "../../../support/programs/process.ts";
import { certificatePath } from "../../../support/certificates.ts";
import { identityProvider } from "../../../support/identity_provider.ts";
import { franzGo, runKgo } from "../franz_go/suite.ts";
import { obtainLibrdkafka } from "../../../support/programs/obtain_librdkafka.ts";
import { runTests } from "../librdkafka/test_runner.ts";
import type { BrokerUnderTest, RunOptions, Suite } from "../suite.ts";
import { CLIENTS } from "./clients.ts";
import type { LoginClient, Surroundings } from "./clients.ts";
import { ALICE, PROTOCOLS, WRONG, librdkafkaSettings, waysTo } from "./ways.ts";
import type { Addresses, Secrets, Way } from "./ways.ts";

/** The franz-go tests use SASL without TLS, and TLS without SASL. */
const KGO_SCRAM = ["TestSCRAMAuth", "TestSCRAMAuthBadCredentials"];
const KGO_TLS = ["TestGroupETL", "TestTxnEtl"];
const LIBRDKAFKA = ["0135_sasl_credentials", "0142_reauthentication"];

/** Describes the most recently prepared broker. */
let prepared: { readonly addresses: Addresses; readonly bearer: string } | null = null;

export const logins: Suite = {
  name: "logins",
  title: "seven clients, with TLS and logins",
  version: manifest.version,
  brokerProperties: {},
  jobs: 2,
  obtain: () => Promise.resolve(null), // each client by itself: one that cannot be had does not stop the others
  prepareMillrace(dir) {
    const ports = freePorts(PROTOCOLS.length);
    const addresses = Object.fromEntries(PROTOCOLS.map((name, at) => [name, `localhost:${ports[at]}`])) as Addresses;
    const provider = identityProvider(dir);
    prepared = { addresses, bearer: provider.tokenOf(ALICE.user) };
    return {
      ...Object.fromEntries(Object.entries(SECURED).filter(([name]) => name.startsWith("ssl."))),
      ...provider.propertiesFor("sasl_plaintext", "sasl_ssl"),
      listeners: PROTOCOLS.map((name, at) => `${name}://127.0.0.1:${ports[at]}`).join(),
      "advertised.listeners": PROTOCOLS.map((name) => `${name}://${addresses[name]}`).join(),
      "ssl.client.auth": "requested",
      "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
      "listener.name.sasl_plaintext.plain.sasl.jaas.config": USERS,
      "listener.name.sasl_ssl.plain.sasl.jaas.config": USERS,
      "delegation.token.secret.key": "secret",
      "connections.max.reauth.ms": "10000", // as librdkafka's test expects it
    };
  },
  run,
};

async function run(broker: BrokerUnderTest, options: RunOptions): Promise<void> {
  const { addresses, bearer } = prepared!;
  const ways = waysTo(addresses, { bearer, delegation: await makeCredentials(addresses) });
  const provider = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ access_token: bearer }) });
  try {
    for (const [title, client] of Object.entries(CLIENTS)) {
      const own = ways
        .map((way) => ({ ...way, name: `${title}.${way.name}` }))
        .filter(({ isDelegated, name }) => options.wants(name) && (!isDelegated || client.knowsDelegation === true));
      if (
        !(await isReady(
          own.map(({ name }) => name),
          client,
          options,
        ))
      )
        continue;
      await createTopics(broker.port, own);
      await runClient(client, own, { workDir: options.workDir, tokenUrl: provider.url.href }, options);
    }
  } finally {
    await provider.stop(true);
  }
  await runForeignCases(broker, ways, options);
}

async function makeCredentials(addresses: Addresses): Promise<Secrets["delegation"]> {
  const { password, user } = ALICE;
  for (const bits of [256, 512]) {
    await mustRun([
      process.execPath,
      MAIN,
      "configs",
      "-b",
      addresses.PLAINTEXT,
      "--alter",
      "--entity-type",
      "users",
      "--entity-name",
      user,
      "--add-config",
      `SCRAM-SHA-${bits}=[password=${password}]`,
    ]);
  }
  const login = { "security.protocol": "SASL_PLAINTEXT", ...credentials("PLAIN", user, password) };
  const alice = await connectAt(Number(addresses.SASL_PLAINTEXT.split(":")[1]), login);
  const { hmac, tokenId } = await alice.call(
    { request: createDelegationTokenRequest, response: createDelegationTokenResponse },
    { ownerPrincipalType: "", ownerPrincipalName: "", renewers: [], maxLifetimeMs: -1 },
  );
  alice.close();
  return { tokenId, hmac: Buffer.from(hmac).toString("base64") };
}

async function createTopics(port: number, ways: readonly Way[]): Promise<void> {
  const admin = await connectAt(port, {});
  const topics = ways.map(({ name }) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  }));
  await admin.call({ request: createTopicsRequest, response: createTopicsResponse }, { topics });
  admin.close();
}

/** Returns false if no case is selected, or after reporting the cases as skipped. */
async function isReady(
  names: readonly string[],
  means: Pick<LoginClient, "obtain">,
  options: RunOptions,
): Promise<boolean> {
  const wanted = names.filter((name) => options.wants(name));
  if (wanted.length === 0) return false;
  const note = (await means.obtain?.(console.error)) ?? null;
  if (note === null) return true;
  for (const name of wanted) options.report({ name, outcome: "skipped", elapsedMs: 0, note, meansAbsent: true });
  return false;
}

async function runClient(
  client: LoginClient,
  ways: readonly Way[],
  around: Surroundings,
  options: RunOptions,
): Promise<void> {
  const began = performance.now();
  const lines = (await client.run(ways, around).catch(String)).trim().split("\n");
  const elapsedMs = (performance.now() - began) / ways.length;
  for (const { name } of ways) {
    const told = lines.find((line) => line.startsWith(`${name} `))?.slice(name.length + 1);
    const isRight = name.endsWith(WRONG) ? /authentication fail/i.test(told ?? "") : told === name;
    options.report({
      name,
      elapsedMs,
      outcome: isRight ? "passed" : "failed",
      note: isRight ? "" : (told ?? lines.at(-1)!),
    });
  }
}

async function runForeignCases(broker: BrokerUnderTest, ways: readonly Way[], options: RunOptions): Promise<void> {
  const { SASL_PLAINTEXT, SSL } = prepared!.addresses;
  const only = (names: readonly string[]): RunOptions => ({
    ...options,
    quick: true,
    wants: (name) => names.includes(name) && options.wants(name),
  });
  const KGO_TEST_SCRAM = `${ALICE.user}:${ALICE.password}`;
  if (await isReady([...KGO_SCRAM, ...KGO_TLS], franzGo, options)) {
    await runKgo(broker, only(KGO_SCRAM), 1, { KGO_TEST_SCRAM, KGO_TEST_SCRAM_SEEDS: SASL_PLAINTEXT });
    const ca = certificatePath("authority");
    const own = certificatePath("client");
    await runKgo(broker, only(KGO_TLS), 1, { KGO_SEEDS: SSL, KGO_TEST_TLS: `ca:${ca},cert:${own},key:${own}` });
  }
  if (await isReady(LIBRDKAFKA, { obtain: obtainLibrdkafka }, options)) {
    const settings = librdkafkaSettings(ways.find(({ name }) => name === "SASL_SSL.SCRAM-SHA-512")!);
    await runTests(broker, only(LIBRDKAFKA), {
      protocol: "classic",
      scenario: "default",
      quickMode: false,
      oneReplica: true,
      settings,
      has: () => true,
    });
  }
}
