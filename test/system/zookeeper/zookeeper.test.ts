/** `millrace zookeeper` as processes: sessions, order, bad input, TLS, and ensembles that lose servers. */
import { describe, expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { readTlsSettings } from "../../../engine/core/config/tls_settings.ts";
import { openTlsIdentity, tlsDialer } from "../../../engine/io/runtime/tls.ts";
import { JuteWriter } from "../../../engine/zookeeper/wire/jute.ts";
import { OPEN_ACL, Op, ZkError } from "../../../engine/zookeeper/wire/protocol.ts";
import { certificatePath } from "../../support/certificates.ts";
import { eventually } from "../../support/node/nodes.ts";
import { problemsIn } from "../../support/programs/millrace.ts";
import { freePort } from "../../support/programs/process.ts";
import { SeededRandom } from "../../support/programs/seeded_random.ts";
import { until } from "../../support/programs/until.ts";
import { ZooClient, fourLetters } from "../../support/zookeeper/client.ts";
import { Ensemble } from "../../support/zookeeper/ensemble.ts";

const EPHEMERAL = 1;
const SEQUENTIAL = 2;
const alone = (settings = {}) => new Ensemble("millrace", 1, settings).start();
const connect = (ensemble: Ensemble, at = 0, options = {}) => ZooClient.connect(ensemble.ports[at]!, options);

describe("one server", () => {
  test("a read behind a write sees that one and no later one, and an event comes before the change is shown", async () => {
    await using server = await alone();
    const client = await connect(server);
    await client.create("/n");
    await client.read(Op.GET_DATA, "/n", true);
    const first = client.set("/n", "first").then(() => [...client.events]);
    const texts = Array.from({ length: 3_000 }, (_, at) => (void client.set("/n", String(at)), client.text("/n")));
    expect(await Promise.all(texts)).toEqual(texts.map((_, at) => String(at)));
    expect(await first).toEqual(["3 /n"]);
  });

  test("long lists of children behind a write wait for their client, and do not close its connection", async () => {
    await using server = await alone();
    const client = await connect(server);
    await Promise.all(Array.from({ length: 100 }, (_, at) => client.create(`/${String(at).padEnd(2_000, "x")}`)));
    void client.create("/last");
    const counts = await Promise.all(
      Array.from({ length: 500 }, async () => (await client.read(Op.GET_CHILDREN, "/")).body.int()),
    );
    expect(new Set(counts)).toEqual(new Set([102]));
  });

  test("a silent session expires with its ephemerals, and no sooner; containers and TTLs are reaped", async () => {
    await using server = await alone({ minSessionTimeout: 1_500, "znode.container.checkIntervalMs": 50 });
    const watcher = await connect(server);
    const holder = await connect(server, 0, { timeoutMs: 1 });
    await holder.call(Op.CREATE_CONTAINER, (out) => out.string("/locks").buffer(null).acl(OPEN_ACL).int(4));
    await holder.call(Op.CREATE_TTL, (out) => out.string("/brief").buffer(null).acl(OPEN_ACL).int(5).long(1));
    const lastSentMs = performance.now();
    await holder.create("/locks/held", "", EPHEMERAL);
    await holder.closed;
    expect(performance.now() - lastSentMs).toBeGreaterThan(1_500);
    await eventually(
      () => watcher.children("/"),
      (names) => names.join() === "zookeeper",
    );
    expect((await connect(server, 0, { session: holder.session })).session.timeoutMs).toBe(0);
  });

  test("sessions and znodes outlive kill -9 and a clean stop; a wrong password takes no session", async () => {
    await using server = await alone();
    const client = await connect(server);
    const { zxid } = await client.create("/own", "x".repeat(10_000), EPHEMERAL);
    expect(
      (await connect(server, 0, { session: { ...client.session, password: new Uint8Array(16) } })).session.timeoutMs,
    ).toBe(0);
    await expect(connect(server, 0, { lastZxid: 2 ** 40 })).rejects.toThrow("lost");
    await server.programs[0]!.kill();
    await server.start();
    expect(await server.programs[0]!.stop()).toBe(0);
    const dir = join(server.dir(0), "millrace");
    expect(await problemsIn(dir)).toBe("");
    await server.start();
    const again = await connect(server, 0, { session: client.session, lastZxid: zxid });
    expect((await again.call(Op.GET_EPHEMERALS, (out) => out.string("/"))).body.strings()).toEqual(["/own"]);
  });

  test("four-letter words follow the whitelist", async () => {
    await using server = await alone({ "4lw.commands.whitelist": "ruok, mntr" });
    const ask = (word: string) => fourLetters(server.ports[0]!, word);
    expect(await ask("ruok")).toBe("imok");
    expect(await ask("srvr")).toMatch(/^Zookeeper version: 3\.9\.[^]*\nMode: standalone\nNode count: 5\n$/);
    expect(await ask("mntr")).toContain("zk_znode_count\t5\n");
    expect(await ask("conf")).toBe("conf is not executed because it is not in the whitelist.\n");
  });

  test("a certificate is an identity", async () => {
    const secureClientPort = freePort();
    const stores = {
      "ssl.keyStore.location": certificatePath("server"),
      "ssl.trustStore.location": certificatePath("authority"),
    };
    await using server = await alone({ secureClientPort, secureClientPortAddress: "127.0.0.1", ...stores });
    const own: Record<string, string> = {
      "ssl.keystore.location": certificatePath("client"),
      "ssl.truststore.location": certificatePath("authority"),
    };
    const dialer = tlsDialer(openTlsIdentity(readTlsSettings((name) => own[name] ?? null, [])), true);
    const alice = await ZooClient.connect(secureClientPort, { dialer });
    await alice.create("/own", "mine", 0, [{ permissions: 31, scheme: "x509", id: "CN=alice,OU=People,O=Example" }]);
    expect([await alice.text("/own"), await (await connect(server)).text("/own")]).toEqual(["mine", ZkError.NO_AUTH]);
  });

  test("damaged and oversized requests cost their own connection, and the log stays readable", async () => {
    await using server = await alone();
    const random = new SeededRandom(1);
    const ops = Object.values(Op);
    const pieces = [
      (out: JuteWriter) => out.string("/a"),
      (out: JuteWriter) => out.acl(OPEN_ACL),
      (out: JuteWriter) => out.bool(false),
      (out: JuteWriter) => out.int([-1, 0, 1, 5, -(2 ** 31), 2 ** 31 - 1][random.between(0, 5)]!),
    ];
    let client = await connect(server);
    await expect(client.create("/large", new Uint8Array(2 ** 20))).rejects.toThrow("lost");
    for (let round = 0; round < 1_500; round++) {
      const write = (out: JuteWriter) =>
        Array.from({ length: random.between(0, 8) }, () => pieces[random.between(0, 3)]!(out));
      await client
        .call(ops[random.between(0, ops.length - 1)]!, write)
        .catch(async () => (client = await connect(server)));
    }
    expect(server.programs[0]!.output).not.toMatch(/ ERROR /i);
    await server.programs[0]!.kill();
    expect((await (await connect(await server.start())).create("/after")).error).toBe(0);
  });
});

describe("three servers", () => {
  test("writes through a follower happen once and in order while leaders are killed, on one connection", async () => {
    await using ensemble = await new Ensemble("millrace", 3).start();
    await (await connect(ensemble)).create("/queue");
    let count = 0;
    for (let round = 0; round < 3; round++) {
      const [leader, follower] = await ensemble.byRole();
      const client = await connect(ensemble, follower);
      const names: string[] = [];
      let wanted = Infinity;
      const writers = Array.from({ length: 16 }, async () => {
        while (names.length < wanted) names.push((await client.create("/queue/", "", SEQUENTIAL)).body.string());
      });
      await until("writes", () => names.length > 200);
      await ensemble.programs[leader!]!.kill();
      wanted = names.length + 200;
      await Promise.all(writers);
      expect(names.map((name) => Number(name.slice(-10)))).toEqual(names.map((_, at) => count + at));
      count += names.length;
      await ensemble.start(leader!);
    }
    await Promise.all(ensemble.programs.map((program) => program.kill()));
    await ensemble.start();
    for (const at of ensemble.ports.keys())
      expect(await (await connect(ensemble, at)).children("/queue")).toHaveLength(count);
  });

  test("a session moves with its ephemerals and hears what it has missed; a server without a majority drops it", async () => {
    await using ensemble = await new Ensemble("millrace", 3).start();
    const [leader, one, other] = await ensemble.byRole();
    const before = await connect(ensemble, one, { timeoutMs: 12_000 });
    const { zxid } = await before.create("/own", "", EPHEMERAL);
    await (await connect(ensemble, leader)).set("/own", "changed");
    const after = await connect(ensemble, other, { session: before.session, lastZxid: zxid, timeoutMs: 12_000 });
    await before.closed;
    await after.call(Op.SET_WATCHES, (out) => out.long(zxid).strings(2, ["/own", "/gone"]).int(0).strings(1, ["/"]));
    expect(after.events).toEqual(["3 /own", "2 /gone"]);
    await Promise.all([leader!, one!].map((at) => ensemble.programs[at]!.kill()));
    await after.closed;
    expect(await fourLetters(ensemble.ports[other!]!, "isro")).toBe("null");
  });

  test("a server that is far behind gets a snapshot, which was written while the tree changed", async () => {
    await using ensemble = await new Ensemble("millrace", 3).start();
    const [leader, behind] = await ensemble.byRole();
    await ensemble.programs[behind!]!.kill();
    const client = await connect(ensemble, leader);
    const paths = Array.from({ length: 40 }, (_, at) => `/n${at}`);
    await Promise.all(paths.map((path) => client.create(path)));
    const hasFirstSegment = () =>
      readdirSync(join(ensemble.dir(leader!), "millrace/__cluster_metadata-1")).includes(`${"0".repeat(20)}.log`);
    for (let round = 0; round < 12 || hasFirstSegment(); round++)
      await Promise.all(paths.map((path) => client.set(path, `${round} `.repeat(80_000))));
    const copy = await connect(await ensemble.start(behind!), behind);
    expect(ensemble.programs[behind!]!.output).toContain("fetching a snapshot");
    for (const path of paths) {
      const [own, copied] = await Promise.all(
        [client, copy].map(async (each) => {
          const { at, end, source } = (await each.read(Op.GET_DATA, path)).body;
          return Buffer.from(source.subarray(at, end));
        }),
      );
      expect(copied!.equals(own!), path).toBe(true);
    }
  });
});
