/** Delegation tokens on a single node, and the `delegation-tokens` command. */
import { afterEach, expect, test } from "bun:test";
import { join } from "node:path";
import { storedTokens } from "../../../engine/cluster/metadata/preserved.ts";
import { ErrorCode } from "../../../engine/core/model/error_code.ts";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { millrace, printed } from "../../support/cli/harness.ts";
import { until } from "../../support/programs/until.ts";
import { LeapingClock } from "../../support/leaping_clock.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { TRUST, connectAs, credentials, portOf, startSecured } from "../../support/broker/secured.ts";
import {
  CREATE,
  DAY_MS,
  DESCRIBE,
  OWN_TOKEN,
  RENEW,
  WITH_TOKENS,
  tellTokenScenario,
  withToken,
} from "../../support/broker/token_scenario.ts";
import type { Connect } from "../../support/broker/token_scenario.ts";

const TIMEOUT_MS = 120_000;
const PROTOCOL = { "security.protocol": "SASL_PLAINTEXT" };
const ALICE = credentials("PLAIN", "alice", "wonder land");
let running: TestBroker;
afterEach(() => running.stop());

const connect: Connect = (login) => connectAs(running, "LOGIN", { ...PROTOCOL, ...login });
const newToken = async () => (await connect(ALICE)).call(CREATE, OWN_TOKEN);

test(
  "tokens are made, used, renewed and ended by those who may",
  async () => {
    running = await startSecured(WITH_TOKENS);
    await tellTokenScenario(connect);
  },
  TIMEOUT_MS,
);

test(
  "there are none without a secret, and never for somebody without a name",
  async () => {
    running = await startSecured();
    for (const [client, code] of [
      [await connect(ALICE), ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED],
      [
        await connectAs(running, "TLS", { "security.protocol": "SSL", ...TRUST }),
        ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED,
      ],
    ] as const) {
      expect((await client.call(CREATE, OWN_TOKEN)).errorCode).toBe(code);
      expect((await client.call(RENEW, { hmac: new Uint8Array(64), renewPeriodMs: 1 })).errorCode).toBe(code);
      expect((await client.call(DESCRIBE, { owners: null })).errorCode).toBe(code);
    }
  },
  TIMEOUT_MS,
);

test(
  "a token outlives a restart, and not a change of the secret",
  async () => {
    const forEver = "9223372036854775807";
    running = await startSecured({
      ...WITH_TOKENS,
      "delegation.token.max.lifetime.ms": forEver,
      "delegation.token.expiry.time.ms": forEver,
    });
    const login = withToken(await newToken(), "SCRAM-SHA-256");
    await running.stop(true);
    running = await startSecured(WITH_TOKENS, { dir: running.dir });
    await connect(login);
    await running.stop(true);
    running = await startSecured({ "delegation.token.secret.key": "another" }, { dir: running.dir });
    await expect(connect(login)).rejects.toThrow("invalid credentials");
  },
  TIMEOUT_MS,
);

test(
  "when its time is over, its sessions end, it lets nobody in, and it is removed",
  async () => {
    const clock = new LeapingClock();
    running = await startSecured({ ...WITH_TOKENS, "delegation.token.expiry.time.ms": "300000" }, { clock });
    const login = withToken(await newToken());
    const worker = await connect(login);
    clock.leap(300_001);
    await expect(worker.call(DESCRIBE, { owners: null })).rejects.toThrow("closed");
    await expect(connect(login)).rejects.toThrow("has expired");
    expect(storedTokens(running.store.image)).toHaveLength(1);
    clock.leap(DAY_MS / 24);
    await until("the token is gone", () => storedTokens(running.store.image).length === 0);
  },
  TIMEOUT_MS,
);

test(
  "the command takes the flags of kafka-delegation-tokens",
  async () => {
    running = await startSecured(WITH_TOKENS);
    const file = join(running.dir, "client.properties");
    await Bun.write(file, formatProperties(Object.entries({ ...PROTOCOL, ...ALICE })));
    const command = ["delegation-tokens", "-b", `127.0.0.1:${portOf(running, "LOGIN")}`, "--command-config", file];
    const create = ["--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob", "--json"];
    const { hmac, tokenId } = JSON.parse(await printed([...command, ...create])) as { hmac: string; tokenId: string };
    expect(await printed([...command, "--describe"])).toContain(
      `${tokenId} ${hmac} User:alice User:alice [User:bob] 20`,
    );
    expect(await printed([...command, "--expire", "--expiry-time-period", "-1", "--hmac", hmac])).toStartWith(
      "Completed expire",
    );
    expect((await millrace([...command, "--renew", "--hmac", hmac])).error).toContain("no token has this HMAC");
  },
  TIMEOUT_MS,
);
