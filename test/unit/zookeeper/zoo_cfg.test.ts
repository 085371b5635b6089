import { expect, test } from "bun:test";
import { readZooConfig } from "../../../engine/zookeeper/zoo_cfg.ts";

const configOf = (text: string) =>
  readZooConfig(new Map(`dataDir=d ${text}`.split(" ").map((pair) => pair.split("=") as [string, string])), (path) => (path === "d/myid" ? "2\n" : null));

test("zoo.cfg: servers, client ports behind a semicolon, and what has no effect", () => {
  expect(configOf("server.1=a:1:2 server.2=[::1]:3:4:participant;0.0.0.0:5 tickTime=10 initLimit=5 colour=red")).toMatchObject({
    id: 2, servers: new Map([[1, { host: "a", port: 1 }], [2, { host: "::1", port: 3 }]]), ports: [{ host: "0.0.0.0", port: 5 }],
    timeoutMsMin: 20, timeoutMsMax: 200, withoutEffect: ["initLimit"], unknown: ["colour"],
  });
});

test.each([
  ["tickTime=1", "clientPort is missing"],
  ["clientPort=1 sslQuorum=true", "sslQuorum needs ssl.quorum.keyStore.location; sslQuorum needs ssl.quorum.trustStore.location"],
  ["clientPort=1 sslQuorum=true ssl.quorum.keyStore.type=BCFKS", "ssl.quorum.keyStore.type=BCFKS"],
  ["clientPort=1 portUnification=true", "portUnification is not supported"],
  ["clientPort=1 ssl.quorum.crl=true", "ssl.quorum.crl is not supported"],
  ["clientPort=1 server.1=a:1:2 server.3=b:1:2", "d/myid has to hold the id of this server: one of 1, 3"],
  ["clientPort=1 server.1=a:1:2:observer", "observers are not supported"],
  ["secureClientPort=1", "needs ssl.keyStore.location"],
  ["clientPort=1 java.security.auth.login.config=none", "it cannot be read"],
])("zoo.cfg with %s is refused", (text, message) => {
  expect(() => configOf(text)).toThrow(message);
});

test("quorum TLS is mutual and verifies host names by default", () => {
  const tls = "clientPort=1 sslQuorum=true ssl.quorum.keyStore.location=k ssl.quorum.trustStore.location=t";
  expect(configOf(tls).quorumTls).toMatchObject({
    clientAuth: "required", verifiesHostname: true, settings: { keystore: { location: "k" }, truststore: { location: "t" } },
  });
  expect(configOf(`${tls} ssl.quorum.hostnameVerification=false`).quorumTls?.verifiesHostname).toBe(false);
});

test("syncLimit, db.autocreate and snapshot.trust.empty", () => {
  expect(configOf("clientPort=1 tickTime=10")).toMatchObject({ syncLimitMs: 50, autocreates: true, trustsEmptySnapshot: false, quorumTls: null });
  expect(configOf("clientPort=1 tickTime=10 syncLimit=2 db.autocreate=false snapshot.trust.empty=true")).toMatchObject({
    syncLimitMs: 20, autocreates: false, trustsEmptySnapshot: true,
  });
});
