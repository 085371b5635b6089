/** Settings that ZooKeeper's scripts and images take from other places than zoo.cfg. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ZOO_JVM_VARIABLES, zooJvmSettings } from "../../../engine/tools/images/zoo_jvm_settings.ts";
import { checkHostedSources, loadZooConfig } from "../../../engine/tools/images/zoo_sources.ts";
import type { ZooConfig } from "../../../engine/zookeeper/zoo_cfg.ts";
import { IN_IMAGE, fakeHost } from "../../support/cli/fake_host.ts";

type Texts = Record<string, string>;

const root = mkdtempSync(join(tmpdir(), "millrace-zoo-sources-"));
afterAll(() => rmSync(root, { recursive: true }));
const CONFIG = join(root, "zoo.cfg");
const JAVA_ENV = join(root, "java.env");
const JAAS = join(root, "jaas");
const USERS = `-Djava.security.auth.login.config=${JAAS}`;
const REQUIRED = "-Dzookeeper.sessionRequireClientSASLAuth=true";

function load(variables: Texts, files: Texts = {}, lines = ""): ZooConfig {
  const text = `dataDir=/d\nclientPort=1\n${lines}`;
  writeFileSync(CONFIG, text);
  const all = {
    [CONFIG]: text,
    [JAAS]: 'Server { x.DigestLoginModule required user_app="sesame"; };',
    "/d/myid": "1",
    ...files,
  };
  return loadZooConfig(CONFIG, new Map(), fakeHost(variables, all));
}

test.each(["SERVER_JVMFLAGS", "JVMFLAGS", "KAFKA_OPTS", "JAVA_OPTS", "JAVA_TOOL_OPTIONS"])(
  "%s can require SASL",
  (name) => {
    expect(load({ [name]: `-Xmx1g -Dfile.encoding=UTF-8 ${USERS} ${REQUIRED}` })).toMatchObject({
      requiresSasl: true,
      unknown: [],
    });
  },
);

test.each([
  ["an export", `export SERVER_JVMFLAGS="${USERS} ${REQUIRED}" # it's on\n# SERVER_JVMFLAGS=""`],
  ["continued lines", `JVMFLAGS="${USERS} \\\n  ${REQUIRED}"\r\n`],
  ["variables", `A='${REQUIRED}'; JVMFLAGS=-Djava.security.auth.login.config=$ZOOCFGDIR/jaas\nJVMFLAGS+=" \${B:-$A}"`],
  ["an included file", `JVMFLAGS=${USERS}\n. /included`],
  [
    "unrelated shell code",
    `JVMFLAGS="${USERS} ${REQUIRED}"\nif [ -n "$X" ]; then\n JVMFLAGS="$JVMFLAGS -Xloggc:$(date "+%F %T")"\nfi`,
  ],
])("java.env and zookeeper-env.sh are read with %s", (_what, script) => {
  for (const path of [JAVA_ENV, join(root, "zookeeper-env.sh")]) {
    expect(load({}, { [path]: script, "/included": `SERVER_JVMFLAGS=${REQUIRED}` }).requiresSasl).toBe(true);
  }
});

test.each([
  [`if true; then JVMFLAGS=${REQUIRED}; else JVMFLAGS=; fi`, "depends on a command or a condition"],
  [`[ -f x ] && A=${REQUIRED}\nJVMFLAGS=$A`, "depends on a command or a condition"],
  ["JVMFLAGS=-Dzookeeper.ssl.keyStore.password=`echo sesame`", "depends on a command or a condition"],
  ['JVMFLAGS="$(cat flags)"', "takes options from a command"],
  ['. "$(dirname $0)/more"', "needs a shell"],
  ["JVMFLAGS=-Dzookeeper.skipACL=yes", "skipACL is set by JVMFLAGS in .*java.env"],
])("java.env with %j is refused", (script, message) => {
  expect(() => load({}, { [JAVA_ENV]: script })).toThrow(new RegExp(`^(?!.*sesame).*${message}`));
});

test("Debian's files count for Debian's zoo.cfg only", () => {
  const host = fakeHost(
    {},
    {
      "/etc/zookeeper/conf/environment": `JAVA_OPTS=${USERS}`,
      "/etc/default/zookeeper": `JAVA_OPTS="$JAVA_OPTS ${REQUIRED}"`,
    },
  );
  expect(
    ["/etc/zookeeper/conf/zoo.cfg", CONFIG].map((path) => zooJvmSettings(path, ZOO_JVM_VARIABLES, host).size),
  ).toEqual([2, 0]);
});

test("zoo.cfg overrides JVM options, and a client's JAAS file is left alone", () => {
  expect(load({ JVMFLAGS: "-Dzookeeper.maxCnxns=1" }, {}, "maxCnxns=2").connectionsMax).toBe(2);
  expect(load({ KAFKA_OPTS: USERS }, { [JAAS]: "KafkaClient { x.Module required; };" }).passwords.size).toBe(0);
});

test("inside a broker, JVM options are refused", () => {
  expect(() => checkHostedSources(undefined, fakeHost({ SERVER_JVMFLAGS: REQUIRED }))).toThrow(
    "move it to the file of --zookeeper-config",
  );
});

test.each(
  Object.entries({
    ZOO_SERVERS: "server.1=a:1:2;3 server.2=b:1:2;3",
    ZOOKEEPER_SERVERS: "a:1:2;b:1:2",
    ZOO_DATA_DIR: "/data",
    ZOO_DATA_LOG_DIR: "/log",
    ZOO_ENABLE_AUTH: "yes",
    ZOO_SERVER_PASSWORDS: "sesame",
    ZOO_TLS_CLIENT_ENABLE: "true",
    ZOO_ENABLE_QUORUM_AUTH: "yes",
    ZOOKEEPER_SECURE_CLIENT_PORT: "2182",
    ZOOKEEPER_SSL_QUORUM: "true",
    ZOO_CFG_EXTRA: "ssl.keyStore.password=sesame",
  }),
)("%s is refused if zoo.cfg does not cover it", (name, value) => {
  expect(() => load({ [name]: value })).toThrow(new RegExp(`^${name} is not read(?!.*sesame)`));
});

test("image variables pass if zoo.cfg covers them, and tuning is a warning", () => {
  const variables = {
    ZOO_SERVERS: "a:1:2,b:1:2",
    ZOO_MY_ID: "1",
    ZOO_ENABLE_AUTH: "no",
    ZOO_TICK_TIME: "5",
    ZOOKEEPER_PORT: "tcp://a:1",
  };
  expect(load(variables, {}, "server.1=a:1:2\nserver.2=b:1:2").warnings).toEqual([
    expect.stringMatching(/: ZOO_TICK_TIME$/),
  ]);
});

test("in the image, another image's zoo.cfg and data are not passed over", () => {
  const without = (path: string): ZooConfig => loadZooConfig(undefined, new Map(), fakeHost(IN_IMAGE, { [path]: "" }));
  expect(() => without("/conf/zoo.cfg")).toThrow("millrace zookeeper /conf/zoo.cfg");
  expect(() => without("/data/version-2/snapshot.0")).toThrow("set dataDir=/data");
  expect(() => load(IN_IMAGE, { "/datalog/version-2/log.1": "" })).toThrow("set dataLogDir=/datalog");
});

test("server lines that the file would lose are refused", () => {
  expect(() => load({}, {}, "server.1=a:1:2\nserver.1=b:1:2")).toThrow("server.1 is there twice");
  expect(() => load({}, {}, "initLimit=5\\\nserver.2=b:1:2\nserver.1=a:1:2")).toThrow(
    "server.2 is part of the value of initLimit",
  );
  expect(() => load({}, { [`${CONFIG}.dynamic.100000000`]: "" })).toThrow("name the current one in dynamicConfigFile");
});
