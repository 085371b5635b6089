/** The memory and work that an unauthenticated client can cost a broker. bench/suites/security.ts measures the same. */
import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasProgram } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { identityProvider } from "../../support/identity_provider.ts";
import { LeapingClock } from "../../support/leaping_clock.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { TRUST, connectAs, credentials, portOf, startSecured } from "../../support/broker/secured.ts";
import { RAW_CLIENTS, frame, login, sending } from "../../support/broker/raw_clients.ts";

const TIMEOUT_MS = 120_000;
const ALICE = { "security.protocol": "SASL_SSL", ...TRUST, ...credentials("PLAIN", "alice", "wonder land") };
let running: TestBroker;
afterEach(() => running.stop());

/** Counts the responses that arrive before the broker closes the connection. */
async function responsesTo(requests: Uint8Array): Promise<number> {
  const socket = await sending(requests)(portOf(running, "BOTH"));
  const chunks: Buffer[] = [];
  await new Promise((resolve) => socket.on("data", (chunk: Buffer) => chunks.push(chunk)).on("close", resolve));
  const bytes = Buffer.concat(chunks);
  let count = 0;
  for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) count++;
  return count;
}

test(
  "strangers of every kind keep nobody out, and leave nothing behind",
  async () => {
    const clock = new LeapingClock();
    const dir = mkdtempSync(join(tmpdir(), "millrace-keys-"));
    running = await startSecured(
      {
        ...identityProvider(dir).propertiesFor("both"),
        "listener.name.both.sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
      },
      { clock },
    );
    const sockets = await Promise.all(
      Object.values(RAW_CLIENTS).flatMap((rawClient) =>
        Array.from({ length: 5 }, () => rawClient(portOf(running, "BOTH"))),
      ),
    );
    const alice = await connectAs(running, "BOTH", ALICE);
    expect(running.broker.heldBytes).toBeLessThanOrEqual(5 * 33 * 1024); // the tokens that never end
    clock.leap(30_000);
    await until("only Alice is left", () => running.broker.connectionCount === 1);
    expect([running.broker.heldBytes, alice.isLost]).toEqual([0, false]);
    for (const socket of sockets) socket.destroy();
    alice.close();
    rmSync(dir, { recursive: true });
  },
  TIMEOUT_MS,
);

test(
  "a connection is good for a few questions about versions, and for one guess",
  async () => {
    running = await startSecured();
    expect(await responsesTo(Buffer.concat(Array.from({ length: 100 }, () => frame(18, 0))))).toBeLessThanOrEqual(4);
    expect(await responsesTo(login("PLAIN", "\0alice\0wrong", "\0alice\0wonder land"))).toBe(2);
  },
  TIMEOUT_MS,
);

test(
  "who waits for a place costs no handshake before his turn",
  async () => {
    running = await startSecured({ "listener.name.both.max.connections": "1" });
    const first = await connectAs(running, "BOTH", ALICE);
    const second = RAW_CLIENTS["a handshake alone"](portOf(running, "BOTH"));
    await until("it waits", () => running.broker.waitingCount === 1);
    // A later handshake completes, so the waiting one has had enough time.
    (await connectAs(running, "TLS", { "security.protocol": "SSL", ...TRUST })).close();
    expect(Bun.peek.status(second)).toBe("pending");
    first.close();
    expect((await second).destroyed).toBe(false);
    (await second).destroy();
  },
  TIMEOUT_MS,
);

test.skipIf(!hasProgram("openssl"))(
  "TLS 1.2 is not negotiated a second time",
  async () => {
    running = await startSecured();
    const command = ["openssl", "s_client", "-tls1_2", "-connect", `127.0.0.1:${portOf(running, "BOTH")}`];
    const client = Bun.spawn(command, { stdin: "pipe", stdout: "ignore", stderr: "pipe" });
    await client.stdin.write("R\n");
    await client.stdin.flush();
    const [, afterwards] = (await new Response(client.stderr).text()).split("RENEGOTIATING");
    expect(afterwards).toContain("no renegotiation");
  },
  TIMEOUT_MS,
);
