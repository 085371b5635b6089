/** Communication within an ensemble: TLS, the APIs of the peer port, and servers of the previous release. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { readClientSecurity } from "../../../engine/cluster/client/client_security.ts";
import { certificatePath } from "../../support/certificates.ts";
import { PREVIOUS_RELEASE, hasRelease, unpackRelease } from "../../support/programs/release.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";
import { Ensemble } from "../../support/zookeeper/ensemble.ts";

test("with sslQuorum, the peer port admits only trusted certificates, and serves only Raft", async () => {
  const stores = {
    "ssl.quorum.keyStore.location": certificatePath("server"),
    "ssl.quorum.trustStore.location": certificatePath("authority"),
  };
  await using ensemble = await new Ensemble("millrace", 3, { sslQuorum: "true", ...stores }).start();
  const [leader, follower] = await ensemble.byRole();
  await (await ZooClient.connect(ensemble.ports[follower!]!)).create("/sent", "x".repeat(900_000));
  expect(await (await ZooClient.connect(ensemble.ports[leader!]!)).text("/sent")).toHaveLength(900_000);
  const port = Number(/server\.1=[\d.]+:(\d+)/.exec(readFileSync(join(ensemble.dir(0), "zoo.cfg"), "utf8"))![1]);
  const servedTo = async (settings: Record<string, string>) => {
    const security = readClientSecurity((name) => settings[name] ?? null);
    const client = await Client.connect({ host: "127.0.0.1", port, clientId: "test", ...security }).catch(() => null);
    client?.close();
    return client && [...client.serverVersions.keys()].sort((one, other) => one - other);
  };
  const tls = { "security.protocol": "SSL", "ssl.truststore.location": certificatePath("authority") };
  const withKey = (name: string) => ({ ...tls, "ssl.keystore.location": certificatePath(name) });
  expect(await Promise.all([{}, tls, withKey("stranger")].map(servedTo))).toEqual([null, null, null]);
  expect(await servedTo(withKey("renewed"))).toEqual([0, 1, 18, 52, 53, 54, 59, 82]);
  expect(existsSync(join(ensemble.dir(0), "millrace/__cluster_metadata-0"))).toBe(false);
});

test.skipIf(!hasRelease(PREVIOUS_RELEASE))(
  `an ensemble of ${PREVIOUS_RELEASE} upgrades one server at a time, and one goes back`,
  async () => {
    await using ensemble = new Ensemble("millrace", 3);
    const now = ensemble.entry;
    const before = await unpackRelease(PREVIOUS_RELEASE, join(ensemble.root, "release"));
    ensemble.entry = before;
    await ensemble.start();
    const names = ["zookeeper"];
    const writeAt = async (at: number) => {
      const client = await ZooClient.connect(ensemble.ports[at]!);
      names.push(`n${names.length}`);
      expect((await client.create(`/${names.at(-1)}`, "x".repeat(3_000))).error).toBe(0);
      expect((await client.children("/")).toSorted()).toEqual(names.toSorted());
    };
    for (const [at, entry] of [
      [0, now],
      [1, now],
      [2, now],
      [0, before],
      [1, now],
      [0, now],
    ] as const) {
      expect(await ensemble.programs[at]!.stop()).toBe(0);
      for (const other of await ensemble.byRole()) await writeAt(other);
      ensemble.entry = entry;
      await ensemble.start(at);
      await writeAt(at);
    }
    await ensemble.programs[2]!.kill();
    rmSync(join(ensemble.dir(2), "millrace"), { recursive: true });
    await ensemble.start(2);
    await writeAt(2);
  },
);
