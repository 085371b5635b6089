/** Tests wildcard listeners, with and without IPv6 in the kernel. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { networkInterfaces } from "node:os";
import { Client } from "../../../engine/cluster/client/client.ts";
import { newNet } from "../../../engine/embed/testing/test_nodes.ts";
import { serveHttp } from "../../../engine/server/net/http.ts";
import { startTestBroker } from "../../support/broker/harness.ts";
import type { TestBroker } from "../../support/broker/harness.ts";
import { freePort } from "../../support/programs/process.ts";

const HAS_IPV6 = Object.values(networkInterfaces())
  .flat()
  .some((one) => one?.address === "::1");
let running: TestBroker;
afterEach(async () => {
  mock.restore();
  await running.stop();
});

const reaches = (host: string) =>
  Client.connect({ host, port: running.port, clientId: "test" }).then(
    (client) => (client.close(), true),
    () => false,
  );

/** Records the addresses that the broker tries to bind, and binds loopback instead. */
function binding(hasIpv6: boolean): string[] {
  const listen = Bun.listen;
  const asked = [] as string[];
  spyOn(Bun, "listen").mockImplementation(((options: Bun.TCPSocketListenOptions) => {
    asked.push(options.hostname);
    if (options.hostname.includes(":") && !hasIpv6) throw Object.assign(new Error("no IPv6"), { code: "EAFNOSUPPORT" });
    return listen({ ...options, hostname: "127.0.0.1" });
  }) as typeof Bun.listen);
  return asked;
}

test("0.0.0.0 binds both families, and the start says so", async () => {
  const asked = binding(true);
  const lines = [] as string[];
  const logger = { debug() {}, info: (line: string) => void lines.push(line), warn() {}, error() {} };
  running = await startTestBroker({ logger, properties: { listeners: "PLAINTEXT://0.0.0.0:0" } });
  expect(asked).toEqual(["::"]);
  expect(lines).toContain("0.0.0.0 serves IPv6 too, as in Kafka");
});

test("0.0.0.0 binds both families for an HTTP port too", async () => {
  running = await startTestBroker();
  const asked = binding(true);
  const respond = () => ({ status: "200 OK", headers: {}, body: "" });
  const limits = { headBytesMax: 1_024, bodyBytesMax: 0, connectionsMax: 1 };
  serveHttp(newNet(), { ...limits, host: "0.0.0.0", port: 0, respond }).stop();
  expect(asked).toEqual(["::"]);
});

test.each(["", "0.0.0.0"])("the host %j works on a kernel without IPv6", async (host) => {
  const asked = binding(false);
  running = await startTestBroker({ properties: { listeners: `PLAINTEXT://${host}:0` } });
  expect([asked.at(-1), await reaches("127.0.0.1")]).toEqual(["0.0.0.0", true]);
});

test.skipIf(!HAS_IPV6)("0.0.0.0 leaves the IPv6 side of its port to another listener", async () => {
  const port = freePort();
  const listeners = `FOUR://0.0.0.0:${port},SIX://[::1]:${port}`;
  running = await startTestBroker({
    properties: { listeners, "listener.security.protocol.map": "FOUR:PLAINTEXT,SIX:PLAINTEXT" },
  });
  expect([await reaches("127.0.0.1"), await reaches("::1")]).toEqual([true, true]);
});
