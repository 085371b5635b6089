/** Settings that were written for other Kafka images and packages. */
import { describe, expect, mock, test } from "bun:test";
import { chooseVolume, environmentProperties } from "../../../engine/tools/images/environment_properties.ts";
import { jaasFileProperties } from "../../../engine/tools/images/jaas_file.ts";
import { GENERATED_HEADER, mountedConfig } from "../../../engine/tools/images/kafka_images.ts";
import { checkZooKeeperMode } from "../../../engine/cli/serve/zookeeper_mode.ts";
import { parseJaas } from "../../../engine/core/config/jaas.ts";
import type { JaasEntry } from "../../../engine/core/config/jaas.ts";
import { IN_IMAGE, fakeHost } from "../../support/cli/fake_host.ts";

type Texts = Record<string, string>;
const mapOf = (texts: Texts): Map<string, string> => new Map(Object.entries(texts));

test.each(["BROKER_ID_COMMAND", "KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", "KAFKA_PROTOCOL_NAME", "CUSTOM_INIT_SCRIPT"])(
  "%s is refused without its value",
  (name) => {
    expect(() => environmentProperties({ [name]: "sesame" })).toThrow(new RegExp(`^(?!.*sesame).*${name}`));
  },
);

test("Bitnami's variables are properties, and Apache's override them", () => {
  const properties = environmentProperties({
    KAFKA_NODE_ID: "4",
    KAFKA_CFG_NODE_ID: "3",
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: "required",
    KAFKA_KRAFT_CLUSTER_ID: "id",
    KAFKA_CLIENT_PASSWORDS: "sesame",
  });
  expect(Object.fromEntries(properties)).toEqual({
    "node.id": "4",
    "listener.name.sasl_ssl.ssl.client.auth": "required",
  });
});

test("the variables that Kubernetes sets for Services are no properties", () => {
  const properties = environmentProperties({
    KAFKA_PORT: "tcp://10.0.0.1:9092",
    KAFKA_PORT_9092_TCP: "tcp://10.0.0.1:9092",
    KAFKA_UI_PORT_80_TCP_PROTO: "tcp",
    KAFKA_SERVICE_HOST: "10.0.0.1",
    KAFKA_SERVICE_PORT_TCP_CLIENT: "9092",
    KAFKA_SASL_KERBEROS_SERVICE_NAME: "kafka",
  });
  expect([...properties.keys()]).toEqual(["sasl.kerberos.service.name"]);
});

test("a mounted server.properties is read or refused, in the image only", () => {
  const apache = "/mnt/shared/config/server.properties";
  const bitnami = "/bitnami/kafka/config/server.properties";
  const other = "/etc/kafka/kafka.properties";
  expect(mountedConfig(fakeHost(IN_IMAGE, { [apache]: "" }))).toBe(apache);
  expect(mountedConfig(fakeHost(IN_IMAGE, { [bitnami]: "" }))).toBe(bitnami);
  expect(() => mountedConfig(fakeHost(IN_IMAGE, { [other]: "" }))).toThrow(
    `${other} is not read: mount it at ${apache}`,
  );
  expect(() => mountedConfig(fakeHost(IN_IMAGE, { "/mnt/shared/config/kafka.properties": "" }))).toThrow("is not read");
  expect(mountedConfig(fakeHost(IN_IMAGE, { [other]: GENERATED_HEADER }))).toBeUndefined();
  expect(mountedConfig(fakeHost({}, { [apache]: "", [bitnami]: "" }))).toBeUndefined();
});

describe("the image's data directory", () => {
  const OWN = "/var/lib/millrace";
  const CONFLUENT = "/var/lib/kafka/data";
  const MOUNTED = { "/proc/self/mounts": `/dev/sda ${OWN} ext4 rw 0 0\n/dev/sda ${CONFLUENT} ext4 rw 0 0\n` };
  const dataIn = (...dirs: string[]): Texts => Object.fromEntries(dirs.map((dir) => [`${dir}/meta.properties`, ""]));

  function chosen(files: Texts, variables: Texts = {}): string | undefined {
    const properties = environmentProperties(variables);
    chooseVolume(properties, fakeHost({ ...IN_IMAGE, ...variables }, files), mock());
    return properties.get("log.dirs");
  }

  test.each([CONFLUENT, "/bitnami/kafka/data", "/tmp/kraft-combined-logs", "/kafka/kafka-logs-host"])(
    "is %s if that has data",
    (dir) => {
      expect(chosen(dataIn(dir))).toBe(dir);
    },
  );

  test("of a new node is the configured one, a mounted volume, or the default", () => {
    expect([chosen(MOUNTED, { KAFKA_LOG_DIR: "/d" }), chosen(MOUNTED), chosen({})]).toEqual(["/d", CONFLUENT, OWN]);
  });

  test("stays the default once that has data", () => {
    expect([chosen({ ...MOUNTED, ...dataIn(OWN) }), chosen(dataIn(OWN), { KAFKA_LOG_DIR: "/d" })]).toEqual([OWN, OWN]);
  });

  test("is the root of a volume that was mounted one level too high", () => {
    expect(chosen(dataIn("/bitnami/kafka"))).toBe("/bitnami/kafka");
  });

  test("is found although only another user can read its files", () => {
    const properties = new Map<string, string>();
    chooseVolume(properties, { ...fakeHost(IN_IMAGE, dataIn("/bitnami/kafka")), readText: () => null }, mock());
    expect(properties.get("log.dirs")).toBe("/bitnami/kafka");
  });

  test("that KAFKA_LOG_DIRS names is not started empty in silence beside other data", () => {
    const warn = mock();
    chooseVolume(new Map(), fakeHost({ ...IN_IMAGE, KAFKA_LOG_DIRS: "/new" }, dataIn(CONFLUENT)), warn);
    expect(warn.mock.calls).toEqual([[expect.stringContaining(`${CONFLUENT} holds data`)]]);
  });

  test("must be named if two have data", () => {
    expect(() => chosen(dataIn(OWN, CONFLUENT))).toThrow(`${OWN} and ${CONFLUENT} each hold data`);
    expect(chosen(dataIn(OWN, CONFLUENT), { KAFKA_LOG_DIRS: CONFLUENT })).toBe(CONFLUENT);
  });
});

describe("a JAAS file", () => {
  const OPTIONS = '-Xmx1G -Dword=expanded -Djava.security.auth.login.config="/my jaas"';
  const FILES = {
    "/my jaas":
      'KafkaServer { x.ScramLoginModule required username="s"; x.PlainLoginModule required user_a="q\\"\\\\1"; };\n' +
      'b.KafkaServer { x.PlainLoginModule required user_b="${word}"; };',
  };
  const SASL = mapOf({
    listeners: "A://:1,B://:2,C://:3",
    "controller.listener.names": "D",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.security.protocol.map": "A:SASL_SSL,B:SASL_SSL,C:SASL_SSL,D:SASL_SSL",
    "listener.name.c.plain.sasl.jaas.config": "inline",
    "listener.name.d.sasl.enabled.mechanisms": "",
    "sasl.mechanism.controller.protocol": "SCRAM-SHA-256",
  });

  test.each(["KAFKA_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS"])(
    "in %s serves the logins that have no sasl.jaas.config",
    (name) => {
      const added = jaasFileProperties(SASL, fakeHost({ [name]: OPTIONS }, FILES), mock());
      expect(Array.from(added, ([property, text]) => [property, ...(parseJaas(text) as JaasEntry).options])).toEqual([
        ["listener.name.a.plain.sasl.jaas.config", ["user_a", 'q"\\1']],
        ["listener.name.b.plain.sasl.jaas.config", ["user_b", "expanded"]],
        ["listener.name.d.scram-sha-256.sasl.jaas.config", ["username", "s"]],
      ]);
    },
  );

  test("must be readable if it is needed", () => {
    expect(() => jaasFileProperties(SASL, fakeHost({ KAFKA_OPTS: OPTIONS }), mock())).toThrow(
      "/my jaas: it cannot be read",
    );
  });

  test("is refused with the image's open default listener, and a warning with a chosen one", () => {
    const variables = { KAFKA_OPTS: OPTIONS, MILLRACE_DEFAULT_LISTENERS: "PLAINTEXT://h:1" };
    const warn = mock();
    expect(() => jaasFileProperties(environmentProperties(variables), fakeHost(variables, FILES), warn)).toThrow(
      "no listener uses it",
    );
    jaasFileProperties(mapOf({ listeners: "SSL://:1" }), fakeHost(variables, FILES), warn);
    expect(warn.mock.calls).toEqual([[expect.stringContaining("no listener uses it")]]);
  });
});

test("zookeeper.connect is refused unless controllers or a metadata log say which cluster this is", () => {
  const warn = mock();
  const check = (more: Texts, files: Texts = {}): void =>
    checkZooKeeperMode(mapOf({ "zookeeper.connect": "zk:2181", "log.dirs": "/d", ...more }), fakeHost({}, files), warn);
  expect(() => check({})).toThrow("ZooKeeper mode is not supported");
  expect(() => check({ "process.roles": "broker,controller" }, { "/d/meta.properties": "" })).toThrow(
    "ZooKeeper mode is not supported",
  );
  expect(() => check({ "zookeeper.metadata.migration.enable": "true" })).toThrow("finish the migration");
  check({ "controller.quorum.voters": "1@h:1" });
  check({}, { "/d/__cluster_metadata-0/log": "" });
  expect(warn).toHaveBeenCalledTimes(1);
});
