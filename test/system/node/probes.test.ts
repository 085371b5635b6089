/** /livez, /readyz and /health while the nodes of a cluster start, stop and die. */
import { afterEach, expect, setDefaultTimeout, test } from "bun:test";
import { printed } from "../../support/cli/harness.ts";
import { Nodes, eventually } from "../../support/node/nodes.ts";
import { freePorts } from "../../support/programs/process.ts";

setDefaultTimeout(300_000);

const ports = freePorts(4);
let nodes: Nodes;
afterEach(() => nodes.remove());

const start = (id: number) => nodes.node(id).start(["--health-port", String(ports[id - 1])]);

/** The status and the body, or "refused". */
function probe(id: number, path: string): Promise<string> {
  return fetch(`http://127.0.0.1:${ports[id - 1]}${path}`).then(
    async (response) => `${response.status} ${await response.text()}`,
    () => "refused",
  );
}

async function until(id: number, path: string, wanted: RegExp): Promise<void> {
  await eventually(
    () => probe(id, path),
    (text) => wanted.test(text),
  );
}

test("combined nodes: from the wait for a quorum to its loss", async () => {
  nodes = new Nodes(["broker,controller", "broker,controller", "broker,controller"], { "min.insync.replicas": "2" });
  const first = start(1);
  await until(1, "/livez", /^200/);
  expect(await probe(1, "/readyz")).toMatch(/^503.*waiting for the controller quorum/);
  expect(await probe(1, "/health")).toMatch(/^503.*"starting":true/);
  expect(await probe(1, "/metrics")).toStartWith("503");
  await until(1, "/health", /^503.*"starting":true.*"kind":"metadata_stalled"/);
  await Promise.all([first, start(2)]);
  await until(1, "/readyz", /^200/);
  await until(1, "/readyz?strict", /^503.*controller 3 is down/);
  await start(3);
  const at = ["--bootstrap-server", `127.0.0.1:${nodes.node(1).port}`];
  await printed(["topics", ...at, "--create", "--topic", "t", "--partitions", "7", "--replication-factor", "3"]);
  for (const id of [1, 2, 3]) await until(id, "/readyz?strict", /^200/);
  expect(await probe(1, "/readyz?strct")).toStartWith("400");

  await nodes.node(3).stop();
  await until(1, "/readyz?strict", /^503.*t-0 has 2 of the 3 in-sync replicas.*and 2 more partitions/);
  await until(1, "/readyz", /^200/);
  await start(3);
  await until(3, "/readyz?strict", /^200/);

  await Promise.all([2, 3].map((id) => nodes.node(id).kill()));
  await until(1, "/health", /^503.*"kind":"quorum_missing"/);
  expect(await probe(1, "/readyz")).toMatch(/^503.*no active controller/);
  expect(await probe(1, "/livez")).toStartWith("200");
  await start(2);
  await until(1, "/health", /^200/);
});

test("dedicated controllers, and a topic without a replica to spare", async () => {
  nodes = new Nodes(["controller", "controller", "broker", "broker"]);
  await Promise.all([1, 2, 3, 4].map(start));
  const at = ["--bootstrap-server", `127.0.0.1:${nodes.node(3).port}`];
  await printed(["topics", ...at, "--create", "--topic", "single", "--replica-assignment", "4"]);
  for (const id of [1, 2, 3, 4]) await until(id, "/readyz?strict", /^200/);
  await nodes.node(4).stop();
  for (const id of [1, 2, 3]) await until(id, "/readyz?strict", /^503.*single-0 has 0 of the 1/);
  // A follower that cannot win an election keeps the dead leader's id.
  const { leaderId } = JSON.parse((await probe(1, "/health")).slice("200 ".length));
  await nodes.node(leaderId).kill();
  for (const id of [leaderId === 1 ? 2 : 1, 3]) await until(id, "/health", /^503.*"kind":"quorum_missing"/);
});
