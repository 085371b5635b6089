/** A stop that has much to write ends when it is written, not when nothing else keeps the process. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { createTopicsRequest, createTopicsResponse } from "../../../engine/core/wire/api/19_create_topics.ts";
import { MAIN } from "../../support/cli/harness.ts";

/** Their snapshot takes more than a slice of the loop. */
const PARTITIONS = 8000;

const root = mkdtempSync(join(tmpdir(), "millrace-stop-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** A broker that serves, and its port. */
async function serve(dir: string, more: readonly string[] = [], wrapper: readonly string[] = []) {
  const command = [...wrapper, process.execPath, MAIN, "serve", "--port", "0", "--dir", dir, ...more];
  const broker = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  let output = "";
  for await (const chunk of broker.stdout) {
    output += new TextDecoder().decode(chunk);
    if (output.includes("\ntry:")) break;
  }
  return { broker, port: Number(/127\.0\.0\.1:(\d+)/.exec(output)![1]) };
}

test("a broker with thousands of partitions stops cleanly", async () => {
  const dir = join(root, "many");
  const { broker, port } = await serve(dir);
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  const topic = { name: "many", numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs: [] };
  const create = { request: createTopicsRequest, response: createTopicsResponse };
  const answer = await client.call(create, { topics: [topic], timeoutMs: 120_000 });
  expect(answer.topics[0]!.errorCode).toBe(0);
  client.close();
  broker.kill("SIGTERM");
  expect(await broker.exited).toBe(0);
  expect(await new Response(broker.stderr).text()).toContain("stopped");
  expect(existsSync(join(dir, ".kafka_cleanshutdown"))).toBe(true);
}, 180_000);

test("a health port does not outlive the stop", async () => {
  const { broker } = await serve(join(root, "health"), ["--health-port", "0"]);
  broker.kill("SIGTERM");
  expect(await broker.exited).toBe(0);
}, 180_000);

test("a closed terminal stops the broker cleanly", async () => {
  const dir = join(root, "terminal");
  const { broker } = await serve(dir);
  broker.kill("SIGHUP");
  expect(await broker.exited).toBe(0);
  expect(existsSync(join(dir, ".kafka_cleanshutdown"))).toBe(true);
}, 180_000);

test("nohup keeps the broker when the terminal closes", async () => {
  const { broker, port } = await serve(join(root, "nohup"), [], ["nohup"]);
  broker.kill("SIGHUP");
  const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
  client.close();
  broker.kill("SIGTERM");
  expect(await broker.exited).toBe(0);
  expect(await new Response(broker.stderr).text()).toContain("signal=SIGTERM");
}, 180_000);

test("a broker whose directory is gone says with its exit code that the stop was not clean", async () => {
  const dir = join(root, "gone");
  const { broker } = await serve(dir);
  renameSync(dir, join(root, "elsewhere"));
  broker.kill("SIGTERM");
  expect(await new Response(broker.stderr).text()).toContain("not closed cleanly");
  expect(await broker.exited).toBe(1);
}, 180_000);

/** A frame of a negative length: the broker closes the connection, and says why. */
async function sendNonsense(port: number): Promise<void> {
  const closed = Promise.withResolvers<void>();
  const handlers = { data() {}, close: () => closed.resolve() };
  const socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: handlers });
  socket.write(Uint8Array.of(255, 255, 255, 255));
  await closed.promise;
}

for (const [what, shell, redirection] of [
  ["whose lines nobody reads any more", "bash", "2> >(exec true)"],
  ["whose lines find no room on the disk", "sh", "2> /dev/full"],
] as const) {
  test.skipIf(!existsSync("/dev/full") || Bun.which(shell) === null)(`a broker ${what} serves on, and stops cleanly`, async () => {
    const dir = join(root, what);
    const { broker, port } = await serve(dir, [], [shell, "-c", `exec "$0" "$@" ${redirection}`]);
    await sendNonsense(port);
    const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test" });
    client.close();
    broker.kill("SIGTERM");
    expect(await broker.exited).toBe(0);
    expect(existsSync(join(dir, ".kafka_cleanshutdown"))).toBe(true);
  }, 180_000);
}
