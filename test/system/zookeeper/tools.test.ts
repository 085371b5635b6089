/** Operator tools for `millrace zookeeper`: metrics, dump, backup and restore. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { millrace } from "../../support/cli/harness.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { freePort } from "../../support/programs/process.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";
import { Ensemble } from "../../support/zookeeper/ensemble.ts";

const EPHEMERAL = 1;
const dataOf = (ensemble: Ensemble, at = 0) => join(ensemble.dir(at), "millrace");
const namesAt = async (ensemble: Ensemble, at = 0, options = {}) =>
  (await (await ZooClient.connect(ensemble.ports[at]!, options)).children("/")).toSorted();

async function says(...args: string[]): Promise<string> {
  const { code, error, out } = await millrace(args);
  expect([code, error]).toEqual([0, ""]);
  return out;
}

test("ZooKeeper's Prometheus provider is served by its settings, with its names", async () => {
  const port = freePort();
  await using server = await new Ensemble("millrace", 1, {
    "metricsProvider.className": "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider",
    "metricsProvider.httpHost": "127.0.0.1",
    "metricsProvider.httpPort": port,
  }).start();
  await server.programs[0]!.waitFor(/ready/, 180_000);
  await (await ZooClient.connect(server.ports[0]!)).create("/one");
  const lines = (await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()).split("\n");
  expect(lines).toEqual(
    expect.arrayContaining(["znode_count 6", "num_alive_connections 1", "millrace_zookeeper_serving 1"]),
  );
  expect(await (await fetch(`http://127.0.0.1:${port}/health`)).json()).toMatchObject({
    status: "ok",
    mode: "standalone",
  });
});

test("dump prints the tree of a running server, and the records of its files without passwords", async () => {
  await using server = await new Ensemble("millrace", 1).start();
  const client = await ZooClient.connect(server.ports[0]!);
  const session = Number(Buffer.from(client.session.id).readBigInt64BE());
  await client.create("/text", "é".repeat(3_000));
  await client.create("/text/bytes", new Uint8Array([255]), EPHEMERAL);
  const tree = (await says("dump", "--znodes", server.dir(0)))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  expect(tree.slice(-2)).toMatchObject([
    { path: "/text", data: "é".repeat(3_000), numChildren: 1 },
    { path: "/text/bytes", data: { base64: "/w==" }, ephemeralOwner: session },
  ]);
  await server.programs[0]!.stop();
  const files = [
    ...new Bun.Glob("__cluster_metadata-1/*.{log,checkpoint}").scanSync({ cwd: dataOf(server), absolute: true }),
  ];
  const records = await says("dump", "--znodes", ...files);
  expect(records).toContain('{"kind":"create","op":1,"path":"/text/bytes"');
  expect(records).toContain(`{"session":${session},"timeoutMs":30000}`);
  expect(records).not.toContain("password");
  expect(records).not.toContain("invalid bytes");
});

test("a restore has the tree of its time, no session, and a zxid that old clients accept, each time", async () => {
  await using server = await new Ensemble("millrace", 1).start();
  const backups = join(server.root, "backups");
  const client = await ZooClient.connect(server.ports[0]!);
  await client.create("/early");
  await client.create("/held", "", EPHEMERAL);
  const { time } = JSON.parse(await says("backup", dataOf(server), backups, "--json"));
  await client.create("/late");
  await says("backup", dataOf(server), backups, "--keep", "1");
  expect(await says("backup", backups, "--verify")).toContain("sound");
  let { zxid } = await client.create("/lost");
  for (const [flags, names] of [
    [[], ["early", "late"]],
    [["--to-time", time], ["early"]],
  ]) {
    await server.programs[0]!.kill();
    rmSync(dataOf(server), { recursive: true });
    await says("restore", backups, dataOf(server), ...flags!);
    await server.start();
    expect(await namesAt(server, 0, { lastZxid: zxid })).toEqual([...names!, "zookeeper"]);
    expect((await ZooClient.connect(server.ports[0]!, { session: client.session })).session.timeoutMs).toBe(0);
    ({ zxid } = await (await ZooClient.connect(server.ports[0]!)).create("/lost"));
  }
  await server.programs[0]!.stop();
  expect(await problemsIn(dataOf(server))).toBe("");
});

test("a restored server of an ensemble catches up; with --standalone the others take its tree", async () => {
  await using ensemble = await new Ensemble("millrace", 3).start();
  const backups = join(ensemble.root, "backups");
  const client = await ZooClient.connect(ensemble.ports[0]!);
  await client.create("/saved");
  await says("backup", dataOf(ensemble), backups);
  await client.create("/later");
  const lose = (...which: number[]) =>
    Promise.all(
      which.map(async (at) => {
        await ensemble.programs[at]!.kill();
        rmSync(dataOf(ensemble, at), { recursive: true });
      }),
    );
  await Promise.all([1, 2].map((at) => namesAt(ensemble, at)));
  await lose(0);
  await says("restore", backups, dataOf(ensemble));
  await ensemble.start(0);
  expect(await namesAt(ensemble)).toEqual(["later", "saved", "zookeeper"]);
  await lose(0, 1, 2);
  await says("restore", backups, dataOf(ensemble), "--standalone");
  await ensemble.start(0, 1);
  await ensemble.start(2);
  expect(await namesAt(ensemble, 2)).toEqual(["saved", "zookeeper"]);
});
