/** `serve --http-port` on an open node and on a secured one. */
import { expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { newDirectory } from "../../support/connection/places.ts";
import { brokerFlags, freeRun } from "../../support/node/services.ts";
import { Millrace, millrace } from "../../support/programs/millrace.ts";
import { freePort } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { eventsOf, nextData, requestsTo, statusOf } from "../../support/streams/requests.ts";

setDefaultTimeout(120_000);

async function serve(dataDir: string, args: readonly string[], hasListeners = false) {
  const node = await Millrace.start({
    dataDir,
    args: ["--http-port", "0", "--page-port", "off", ...args],
    hasListeners,
  });
  onTestFinished(() => node.kill());
  await until("the port", () => /^streams: .*\n/m.test(node.log));
  return { node, url: /^streams: (\S+)/m.exec(node.log)![1]! };
}

test("Kafka's clients share the streams of an open node, whose stop ends live readers", async () => {
  await using place = newDirectory();
  const { node, url } = await serve(place.target, [
    "--http-origin",
    "https://app.example",
    "--page-name",
    "api.example",
  ]);
  const { get, put } = requestsTo(url, fetch);
  expect(url).toStartWith("http://127.0.0.1:");
  await put("chat/a", '{"n":1}');
  await millrace(["topics", "-b", node.address, "--create", "--topic", "last", "--config", "cleanup.policy=compact"]);
  expect(await statusOf(put("last/a"))).toBe(409);
  const consumed = await millrace([
    "consume",
    "-b",
    node.address,
    "--topic",
    "chat",
    "--from-beginning",
    "--exit-at-end",
  ]);
  expect(consumed.stdout).toContain('{"n":1}\n');
  const events = eventsOf(await get("chat/a?offset=now&live=sse"));
  await millrace(["produce", "-b", node.address, "--topic", "chat", "--from-json"], '{"key":"a","value":"2"}\n');
  expect((await nextData(events))!.data).toBe("[2]");
  expect(await (await get("chat/a", { origin: "https://other.example" })).text()).toContain("--http-origin");
  expect(await (await get("chat/a", { origin: "https://app.example", host: "b.example" })).text()).toContain(
    "--page-name",
  );
  expect(await statusOf(get("chat/a", { origin: "https://app.example", host: "api.example" }))).toBe(200);
  const end = nextData(events);
  await node.stop();
  expect(await end).toBeNull();
});

test("a follower keeps a stream with a TTL alive, also through the first of several brokers", async () => {
  await using place = newDirectory();
  const { node, url } = await serve(place.target, [...brokerFlags(2), "--port", String(freeRun(4))]);
  const { call, get, put } = requestsTo(url, fetch);
  await put("chat/a", "1", { "stream-ttl": "4" });
  const events = eventsOf(await get("chat/a?offset=now&live=sse"));
  expect((await events.next()).value).toMatchObject({ event: "control" });
  await Bun.sleep(6_000);
  expect(await statusOf(get("chat/a"))).toBe(200);
  await events.return();
  await until("the expiry", async () => (await statusOf(call("HEAD", "chat/a"))) === 404);
  await node.stop();
});

test("flags that cannot be honoured are refused", async () => {
  await using place = newDirectory();
  const refusal = async (...args: string[]) =>
    (await millrace(["serve", "--port", "0", "--dir", place.target, ...args])).stderr;
  expect(await refusal("--http-origin", "https://app.example")).toContain("--http-origin needs --http-port");
  expect(await refusal("--http-port", "0", "--http-origin", "*")).toContain("name each site");
});

test("a secured node applies its TLS, logins, ACLs and quotas, also to tokens", async () => {
  await using place = newDirectory();
  const folder = `${place.target}-secure`;
  const port = freePort();
  await millrace(["secure", folder, "--dir", place.target, "--port", String(port), "--host", "localhost"]);
  const admin = async (...args: string[]) =>
    expect(await millrace([...args, "--command-config", join(folder, "client.properties")])).toMatchObject({ code: 0 });
  const settings = ["--config", join(folder, "server.properties"), "--set", `listeners=SASL_SSL://127.0.0.1:${port}`];
  const { node, url } = await serve(place.target, settings, true);
  const send = (request: Request) => fetch(request, { tls: { ca: readFileSync(join(folder, "ca.pem"), "utf8") } });
  const as = (user: string, password = "secret", base = url) =>
    requestsTo(base, send, { authorization: `Basic ${btoa(`${user}:${password}`)}` });
  const alter = (user: string, config: string) =>
    admin("configs", "--alter", "--entity-type", "users", "--entity-name", user, "--add-config", config);
  const grant = (change: string, user: string, ...operations: string[]) =>
    admin(
      "acls",
      change,
      "--force",
      "--allow-principal",
      `User:${user}`,
      "--topic",
      "chat",
      ...operations.flatMap((each) => ["--operation", each]),
    );
  await admin("topics", "--create", "--topic", "chat");
  for (const user of ["writer", "reader"]) await alter(user, "SCRAM-SHA-512=[password=secret]");
  await grant("--add", "writer", "Read", "Write", "Delete");
  await grant("--add", "reader", "Read");
  const writer = as("writer");
  const reader = as("reader");
  const nobody = requestsTo(url, send);

  expect(url).toStartWith("https://");
  expect(await statusOf(writer.put("chat/a", "1", { "stream-ttl": "600" }))).toBe(201);
  const statuses = [
    nobody.get("chat/a"),
    as("reader", "wrong").get("chat/a"),
    reader.post("chat/a", "2"),
    writer.put("mail/a"),
  ];
  expect(await Promise.all(statuses.map(statusOf))).toEqual([401, 401, 403, 403]);
  expect(await reader.text("chat/a")).toBe("[1]");

  const large = JSON.stringify(Array(20_000).fill("x".repeat(200)));
  const remedy = /`millrace (acls .*)`/.exec(await (await writer.put("chat/large", large)).text())![1]!;
  await admin(...remedy.replace("NAME", "writer").split(" "));
  expect(await statusOf(writer.put("chat/large", large))).toBe(201);

  // By now a read is due to renew the TTL, which this user may not.
  await writer.put("chat/brief", "1", { "stream-ttl": "20" });
  await Bun.sleep(1_100);
  expect(await reader.text("chat/brief")).toBe("[1]");

  const ask = (wish: object) => as("reader", "secret", new URL(url).origin).post("tokens", JSON.stringify(wish));
  expect(await statusOf(ask({ topic: "chat", key: "a", actions: ["append"] }))).toBe(403);
  const { token } = (await (await ask({ topic: "chat", key: "a" })).json()) as { token: string };
  expect(await nobody.text(`chat/a?token=${token}`)).toBe("[1]");
  expect(await statusOf(nobody.get(`chat/b?token=${token}`))).toBe(403);
  expect(await statusOf(as("", "", new URL(url).origin).post(`tokens?token=${token}`, "{}"))).toBe(401);
  await grant("--remove", "reader", "Read");
  expect(await statusOf(nobody.get(`chat/a?token=${token}`))).toBe(403);

  await alter("writer", "producer_byte_rate=10000");
  const startMs = performance.now();
  for (const size of [120_000, 1]) await writer.post("chat/a", JSON.stringify("x".repeat(size)));
  expect(performance.now() - startMs).toBeGreaterThan(1_000);

  const serial = async (): Promise<string> => {
    const socket = connect({
      host: "127.0.0.1",
      port: Number(new URL(url).port),
      ca: readFileSync(join(folder, "ca.pem")),
    });
    await once(socket, "secureConnect");
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    return serialNumber;
  };
  const first = await serial();
  await millrace(["secure", folder, "--renew"]);
  await until("the renewed certificate", async () => (await serial().catch(() => first)) !== first);
  expect(await statusOf(writer.get("chat/a?offset=now"))).toBe(200);
  await node.stop();
});

test.each(["--port", "--health-port"])("the port of %s is refused", async (flag) => {
  await using place = newDirectory();
  const port = String(freePort());
  const ports = Object.entries({ "--port": "0", [flag]: port, "--http-port": port }).flat();
  const { code, stderr } = await millrace(["serve", "--dir", place.target, ...ports]);
  expect(code).not.toBe(0);
  expect(stderr).toMatch(/--http-port \d+: .*choose another/);
});
