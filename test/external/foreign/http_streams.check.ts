/** Streams over HTTP on three nodes, with a browser and with the protocol's own client. */
import { afterAll, beforeAll, expect, onTestFinished, setDefaultTimeout, test } from "bun:test";
import { once } from "node:events";
import { createRequire } from "node:module";
import { createConnection, createServer } from "node:net";
import { pipeline } from "node:stream";
import { connect } from "../../../engine/embed/index.ts";
import { USERS } from "../../support/broker/secured.ts";
import { Nodes } from "../../support/node/nodes.ts";
import { CHROMIUM, startChromium } from "../../support/ui/chromium.ts";
import { freePort } from "../../support/programs/process.ts";
import { until } from "../../support/programs/until.ts";
import { obtainStreamPackages } from "../../support/streams/packages.ts";
import { requestsTo } from "../../support/streams/requests.ts";

/** As much of the client as is used here. */
interface Stream {
  append(text: string): Promise<void>;
  stream(options: object): Promise<{ jsonStream(): AsyncIterable<number> }>;
  close(): Promise<unknown>;
  delete(): Promise<void>;
}
interface Client {
  DurableStream: { create(options: object): Promise<Stream> };
  IdempotentProducer: new (
    stream: Stream,
    id: string,
    options: object,
  ) => { append(text: string): void; flush(): Promise<void> };
}

setDefaultTimeout(300_000);
if (CHROMIUM === null) console.log("skipped: page: no chromium here");

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const ports = [freePort(), freePort(), freePort()];
const balancerPort = freePort();
const sitePort = freePort();
const originOf = (port: number): string => `http://127.0.0.1:${port}`;
const flagsOf = (id: number) => [
  "--http-port",
  String(ports[id - 1]),
  "--http-origin",
  originOf(sitePort),
  "--page-port",
  "off",
];
let nodes: Nodes;

beforeAll(async () => {
  const replicated = { "default.replication.factor": "3", "min.insync.replicas": "2" };
  nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], replicated);
  await Promise.all(nodes.all.map((node) => node.start(flagsOf(node.id))));
});
afterAll(() => nodes.remove());

test("the protocol's JavaScript client works unchanged", async () => {
  const { DurableStream, IdempotentProducer } = createRequire(`${await obtainStreamPackages()}/`)(
    "@durable-streams/client",
  ) as Client;
  const stream = await DurableStream.create({
    url: `${originOf(ports[0]!)}/streams/client/a`,
    contentType: "application/json",
  });
  await stream.append("0");
  const readers = await Promise.all(["sse", "long-poll"].map((live) => stream.stream({ offset: "-1", live })));
  const reading = Promise.all(readers.map((each) => Array.fromAsync(each.jsonStream())));
  const producer = new IdempotentProducer(stream, "writer", { maxBatchBytes: 40 });
  for (const number of numbers(500).slice(1)) producer.append(String(number));
  await producer.flush();
  await stream.close();
  expect(await reading).toEqual([numbers(500), numbers(500)]);
  await stream.delete();
});

test.skipIf(CHROMIUM === null)(
  "a page follows a stream through the kill of each node, without a gap or a repeat",
  async () => {
    let serving = 1;
    const balancer = await startBalancer(() => ports[serving - 1]!);
    const site = Bun.serve({
      hostname: "127.0.0.1",
      port: sitePort,
      fetch: () => new Response("<p>", { headers: { "content-type": "text/html" } }),
    });
    const browser = await startChromium();
    onTestFinished(async () => void (await Promise.all([browser.close(), site.stop(true), balancer.close()])));
    await using db = await connect(`kafka://${nodes.all.map(({ port }) => `127.0.0.1:${port}`).join(",")}`);
    const topic = await db.topic<number>("news", { partitions: 3 });
    let count = 0;
    await topic.append({ key: "today", value: count++ });
    const asked = await requestsTo(originOf(ports[2]!), fetch).post("tokens", '{"topic":"news","key":"today"}');
    const { token } = (await asked.json()) as { token: string };
    const page = await browser.newPage();
    await page.goto(originOf(sitePort));
    await page.evaluate(`window.seen = [];
    window.source = new EventSource("${originOf(balancerPort)}/streams/news/today?offset=-1&live=sse&token=${token}");
    source.addEventListener("data", ({ data }) => seen.push(...JSON.parse(data)));`);
    const progress = async (): Promise<void> => {
      const wanted = count + 20;
      await until("the page has more", async () => (await page.evaluate<number>("seen.length")) >= wanted);
    };
    const writer = new AbortController();
    const writing = (async () => {
      while (!writer.signal.aborted) await Promise.all([topic.append({ key: "today", value: count++ }), Bun.sleep(5)]);
    })();
    // So the node that serves the page dies three times, and the partition's leader at least once.
    for (const node of nodes.all) {
      await progress();
      await node.kill();
      serving = (node.id % 3) + 1;
      await progress();
      await node.start(flagsOf(node.id));
    }
    writer.abort();
    await writing;
    await topic.closeStream("today");
    await until("the page stops", () => page.evaluate<boolean>("source.readyState === EventSource.CLOSED"));
    expect(await page.evaluate<number[]>("seen")).toEqual(numbers(count));

    // Stored markup does not run, and a page of another site cannot write.
    const { put, text } = requestsTo(`${originOf(ports[0]!)}/streams`, fetch);
    await put("news/page", "<script>document.title='ran'</script>", { "content-type": "text/html" });
    await page.goto(`${originOf(ports[0]!)}/streams/news/page`);
    expect(await page.title()).toBe("");
    await put("news/note", "a", { "content-type": "text/plain" });
    await using other = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("") });
    await page.goto(other.url.href);
    await page.evaluate(
      `fetch("${originOf(ports[0]!)}/streams/news/note", { method: "POST", mode: "no-cors", body: "b" }).catch(() => {})`,
    );
    expect(await text("news/note")).toBe("a");
  },
);

test("a token of one node of a secured cluster works on the others", async () => {
  const secured = new Nodes(["broker,controller", "broker"], {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
    "controller.listener.enable": "true",
    "inter.broker.listener.name": "PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.plaintext.plain.sasl.jaas.config": USERS,
    "listener.name.plaintext.scram-sha-512.sasl.jaas.config":
      "org.apache.kafka.common.security.scram.ScramLoginModule required;",
    "delegation.token.secret.key": "of both nodes",
  });
  onTestFinished(() => secured.remove());
  const own = [freePort(), freePort()];
  await Promise.all(secured.all.map((node, at) => node.start(["--http-port", String(own[at]), "--page-port", "off"])));
  const alice = requestsTo(originOf(own[0]!), fetch, { authorization: `Basic ${btoa("alice:wonder land")}` });
  await alice.put("streams/chat/a", "1");
  const asked = await alice.post("tokens", '{"topic":"chat","prefix":"a","actions":["read","append"]}');
  const { token } = (await asked.json()) as { token: string };
  const { post, text } = requestsTo(`${originOf(own[1]!)}/streams`, fetch);
  await post(`chat/a?token=${token}`, "2");
  expect([await text(`chat/a?token=${token}`), (await post("chat/a", "3")).status]).toEqual(["[1,2]", 401]);
});

/** Passes each connection on to one node, and breaks it when that node dies. */
async function startBalancer(portNow: () => number) {
  const server = createServer((socket) => {
    const node = createConnection(portNow(), "127.0.0.1");
    pipeline(socket, node, socket, () => [socket, node].forEach((each) => each.destroy()));
  });
  await once(server.listen(balancerPort, "127.0.0.1"), "listening");
  return server;
}
