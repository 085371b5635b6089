import { expect, test } from "bun:test";
import { readHostedConfig, readZooConfig } from "../../../engine/zookeeper/zoo_cfg.ts";

const configOf = (text: string, files: Record<string, string> = {}) =>
  readZooConfig(new Map(`dataDir=d ${text}`.split(" ").map((pair) => pair.split("=") as [string, string])), (path) =>
    path === "d/myid" ? "2\n" : (files[path] ?? null),
  );

test("zoo.cfg: servers, client ports behind a semicolon, and what has no effect", () => {
  expect(
    configOf("server.1=a:1:2 server.2=[::1]:3:4:participant;0.0.0.0:5 tickTime=10 initLimit=5 colour=red"),
  ).toMatchObject({
    id: 2,
    servers: new Map([
      [1, { host: "a", port: 1 }],
      [2, { host: "::1", port: 3 }],
    ]),
    ports: [{ host: "0.0.0.0", port: 5 }],
    timeoutMsMin: 20,
    timeoutMsMax: 200,
    withoutEffect: ["initLimit"],
    unknown: ["colour"],
  });
});

test.each([
  ["tickTime=1", "clientPort is missing"],
  [
    "clientPort=1 sslQuorum=true",
    "sslQuorum needs ssl.quorum.keyStore.location; sslQuorum needs ssl.quorum.trustStore.location",
  ],
  ["clientPort=1 sslQuorum=true ssl.quorum.keyStore.type=BCFKS", "ssl.quorum.keyStore.type=BCFKS"],
  ["clientPort=1 portUnification=true", "portUnification is not supported"],
  ["clientPort=1 ssl.quorum.crl=true", "ssl.quorum.crl is not supported"],
  ["clientPort=1 server.1=a:1:2 server.3=b:1:2", "d/myid has to hold the id of this server: one of 1, 3"],
  ["clientPort=1 server.1=a:1:2:observer", "observers are not supported"],
  ["clientPort=1 server.1=a:1:2", "d/myid is 2, but only server.1 is listed"],
  ["clientPort=1 server.2=a:1:2 server.x=b:1:2", "server.x: write server.N"],
  ["clientPort=1 server.2=a:1:2 Server3=b:1:2", "Server3: write server.N"],
  ["clientPort=1 server.2=a:1:2 server.10000000001=b:1:2", "up to nine digits"],
  ["clientPort=1 server.2=a:1:2 server.02=b:1:2", "server.02 has the number or the address of server.2"],
  ["clientPort=1 server.2=a:1:2 server.3=a:1:2", "server.3 has the number or the address of server.2"],
  ["clientPort=1 standaloneEnabled=false", "needs servers"],
  ["clientPort=1 dynamicConfigFile=none", "dynamicConfigFile none: it cannot be read"],
  ["clientPort=1 requireClientAuthScheme=sasl", "needs users"],
  ["clientPort=1 enforce.auth.enabled=true enforce.auth.schemes=digest", "set enforce.auth.schemes=sasl"],
  ["clientPort=1 authProvider.1=com.example.Provider", "Java classes cannot be loaded"],
  ["clientPort=1 quorum.auth.serverRequireSasl=true", "with sslQuorum instead"],
  ["clientPort=1 DigestAuthenticationProvider.enabled=false", "is not supported"],
  ["clientPort=1 sessionRequireClientSaslAuth=true", "write sessionRequireClientSASLAuth"],
  ["secureClientPort=1", "needs ssl.keyStore.location"],
  ["clientPort=1 java.security.auth.login.config=none", "it cannot be read"],
])("zoo.cfg with %s is refused", (text, message) => {
  expect(() => configOf(text)).toThrow(message);
});

test.each([
  "clientPort=1 java.security.auth.login.config=jaas sessionRequireClientSASLAuth=true",
  "clientPort=1 java.security.auth.login.config=jaas",
  "secureClientPort=1 ssl.keyStore.location=k ssl.trustStore.location=t",
])("an ensemble that secures its clients must choose sslQuorum: %s", (secured) => {
  const jaas = 'Server { x.DigestLoginModule required user_app="sesame"; };';
  const read = (text: string) => configOf(`${secured} ${text}`, { jaas });
  const remote = "server.1=a:1:2 server.2=b:1:2";
  const local = "server.1=localhost:1:2 server.2=127.0.0.1:3:4";
  for (const open of [remote, `${remote} sslQuorum=`, `${local} quorumListenOnAllIPs=true`]) {
    expect(() => read(open)).toThrow("set sslQuorum=true");
  }
  for (const allowed of [local, "server.2=b:1:2", `${remote} sslQuorum=false`]) {
    expect(read(allowed).quorumTls).toBeNull();
  }
  const stores = "ssl.quorum.keyStore.location=k ssl.quorum.trustStore.location=t";
  expect(read(`${remote} sslQuorum=true ${stores}`).quorumTls).not.toBeNull();
});

test("quorum TLS is mutual and verifies host names by default", () => {
  const tls = "clientPort=1 sslQuorum=true ssl.quorum.keyStore.location=k ssl.quorum.trustStore.location=t";
  expect(configOf(tls).quorumTls).toMatchObject({
    clientAuth: "required",
    verifiesHostname: true,
    settings: { keystore: { location: "k" }, truststore: { location: "t" } },
  });
  expect(configOf(`${tls} ssl.quorum.hostnameVerification=false`).quorumTls?.verifiesHostname).toBe(false);
});

test("syncLimit, db.autocreate and snapshot.trust.empty", () => {
  expect(configOf("clientPort=1 tickTime=10")).toMatchObject({
    syncLimitMs: 50,
    autocreates: true,
    trustsEmptySnapshot: false,
    quorumTls: null,
  });
  expect(configOf("clientPort=1 tickTime=10 syncLimit=2 db.autocreate=false snapshot.trust.empty=true")).toMatchObject({
    syncLimitMs: 20,
    autocreates: false,
    trustsEmptySnapshot: true,
  });
});

test("servers come from dynamicConfigFile, and none of its lines is lost", () => {
  const dynamic = "server.1=a:1:2:participant;5\nserver.2=b:1:2:participant;0.0.0.0:6\nversion=100000000\n";
  const config = configOf("standaloneEnabled=false dynamicConfigFile=dynamic", { dynamic });
  expect([config.id, [...config.servers.keys()], config.ports[0]!.port]).toEqual([2, [1, 2], 6]);
  expect(() => configOf("dynamicConfigFile=dynamic server.3=c:1:2", { dynamic })).toThrow(
    "server.3 differs from dynamic",
  );
  expect(() => configOf("dynamicConfigFile=dynamic", { dynamic: `${dynamic}server.1=c:1:2` })).toThrow(
    "server.1 is there twice",
  );
  expect(() => configOf("clientPort=1 dynamicConfigFile=dynamic", { dynamic: "" })).toThrow(
    "must have a server.N line",
  );
});

test.each(["dynamicConfigFile", "zookeeper.server.1", "server.x"])("%s is refused inside a broker", (name) => {
  expect(() =>
    readHostedConfig(
      new Map([
        ["clientPort", "1"],
        [name, "a:1:2"],
      ]),
      () => null,
    ),
  ).toThrow("has no meaning inside");
});

const WITH_JAAS = "clientPort=1 java.security.auth.login.config=jaas";
const section = (options: string, name = "Server") =>
  `${name} { org.apache.zookeeper.server.auth.DigestLoginModule required ${options}; };`;
const REVOKED = section('user_app="revoked"');
const PRESENT = section('user_app="/* } #"');

test.each([
  ["a block comment", `/* old\n${REVOKED}\n*/\n${PRESENT}`],
  ["a line comment", `// ${REVOKED}\n${PRESENT}`],
  ["a line after #", `\ufeff  # ${REVOKED}\r\n${PRESENT}`],
  ["a comment without an end", `${PRESENT}\n/*\n${REVOKED}`],
  ["another section", `my-${REVOKED}${PRESENT}`],
])("a JAAS user in %s does not count", (_where, jaas) => {
  expect(configOf(WITH_JAAS, { jaas }).passwords).toEqual(new Map([["app", "/* } #"]]));
});

test.each([
  ["has no section Server", `/* ${REVOKED} */`],
  ["has the name of an earlier one", REVOKED + PRESENT],
  ["write it as Name", REVOKED.replace("}", "")],
  ["a placeholder names", section('user_app="${revoked}"')],
])("a JAAS file is refused without quoting it: %s", (message, jaas) => {
  expect(() => configOf(WITH_JAAS, { jaas })).toThrow(new RegExp(`^(?!.*revoked).*${message}`));
});

test("SASL settings have ZooKeeper's meaning", () => {
  const settings =
    "sasl.serverconfig=Own superUser=a superUser.1=b SASLAuthenticationProvider.superPassword=new enforce.auth.enabled=true enforce.auth.schemes=sasl";
  const config = configOf(`${WITH_JAAS} ${settings}`, { jaas: REVOKED + section('user_super="old"', "Own") });
  expect([...config.passwords]).toEqual([["super", "new"]]);
  expect(config).toMatchObject({
    requiresSasl: true,
    superusers: [
      { scheme: "sasl", id: "a" },
      { scheme: "sasl", id: "b" },
    ],
    unknown: [],
  });
});

test("a key store's password may be in a file", () => {
  const { ports } = configOf(
    "secureClientPort=1 ssl.clientAuth=none ssl.keyStore.location=k ssl.keyStore.passwordPath=p",
    { p: "secret\n" },
  );
  expect(ports[0]!.tls?.settings.keystore?.password).toBe("secret");
});
