/** The registry's persistent HTTP connections. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startBroker } from "../../../engine/embed/index.ts";
import { testBroker } from "../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../engine/embed/testing/index.ts";
import { until } from "../../support/programs/until.ts";
import { Rest } from "../../support/registry/rest.ts";

let broker: TestBroker;
beforeAll(async () => (broker = await testBroker({ registry: true })));
afterAll(() => broker.close());

async function dial(url = broker.registryUrl) {
  const socket = connect(Number(new URL(url!).port), "127.0.0.1");
  const seen = { text: "", isClosed: false };
  socket.on("data", (bytes: Buffer) => (seen.text += bytes.toString()));
  socket.on("close", () => (seen.isClosed = true)).on("error", () => {});
  await once(socket, "connect");
  return { socket, seen };
}

const post = (length: number, more = "") =>
  `POST /subjects/s/versions HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${length}\r\n${more}\r\n`;

test("a body follows 100 Continue, and pipelined requests are answered in order before the connection ends", async () => {
  const { seen, socket } = await dial();
  const body = JSON.stringify({ schema: '"int"' });
  socket.write(post(body.length, "Expect: 100-continue\r\n"));
  await until("100 Continue", () => seen.text === "HTTP/1.1 100 Continue\r\n\r\n");
  const reads =
    "GET /schemas/ids/1 HTTP/1.1\r\nHost: localhost\r\n\r\nGET /schemas/ids/2 HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(
      100,
    );
  socket.write(`${body}${reads}GET /subjects HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`);
  await until("the end", () => seen.isClosed);
  const statuses = Array.from(seen.text.matchAll(/HTTP\/1.1 (\d+)/g), ([, status]) => status).join();
  expect(statuses).toBe(`100,200,${"200,404,".repeat(100)}200`);
});

test("unfinished uploads cannot hold more than 64 MiB, or keep other clients out", async () => {
  const size = 4 * 1024 * 1024;
  const uploads = await Promise.all(Array.from({ length: 24 }, () => dial()));
  for (const { socket } of uploads) socket.write(post(size) + "x".repeat(size - 1));
  await until("the evictions", () => uploads.filter(({ seen }) => !seen.isClosed).length <= 16);
  expect(await new Rest(broker.registryUrl!).register("t", '"int"')).toBe(1);
  for (const { socket } of uploads) socket.destroy();
});

test("clients without a login are refused before their body, and evict no client that has one", async () => {
  const dir = mkdtempSync(join(tmpdir(), "millrace-registry-"));
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => rmSync(dir, { recursive: true }));
  const login = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_app="secret";';
  const properties = {
    listeners: "SASL_PLAINTEXT://127.0.0.1:0",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": login,
  };
  const { registryUrl } = cleanUp.use(await startBroker({ dir, registryPort: 0, properties }));
  const user = await dial(registryUrl);
  const anonymous = await dial(registryUrl);
  const body = JSON.stringify({ schema: '"int"' });
  user.socket.write(post(body.length, `Authorization: Basic ${btoa("app:secret")}\r\nExpect: 100-continue\r\n`));
  anonymous.socket.write(post(4_000_000));
  await until("both responses", () => user.seen.text.includes(" 100 ") && anonymous.seen.text.includes(" 401 "));
  const silent: Awaited<ReturnType<typeof dial>>[] = [];
  while (silent.length < 1_100) silent.push(await dial(registryUrl));
  await until("the evictions", () => silent[50]!.seen.isClosed);
  user.socket.write(body);
  await until("the end of the request", () => user.seen.isClosed || user.seen.text.includes('"id"'));
  expect(user.seen.text).toContain('"id":1');
  for (const { socket } of [user, ...silent]) socket.destroy();
});
