/** The users, certificates and mounted files of bitnami/kafka. */
import { expect, test } from "bun:test";
import { containerSettings } from "../../../engine/tools/images/container_settings.ts";
import type { ContainerSettings } from "../../../engine/tools/images/container_settings.ts";
import { withFileVariables } from "../../../engine/tools/images/image_variables.ts";
import { parseJaas } from "../../../engine/core/config/jaas.ts";
import type { JaasEntry } from "../../../engine/core/config/jaas.ts";
import { IN_IMAGE, fakeHost } from "../../support/cli/fake_host.ts";

type Texts = Record<string, string>;

const NO_PASSWORDS = {
  KAFKA_CFG_LISTENERS: "CLIENT://:1,INTERNAL://:2,CONTROLLER://:3",
  KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
  KAFKA_CFG_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL: "PLAIN",
  KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL: "PLAIN",
};
const SASL = {
  ...NO_PASSWORDS,
  KAFKA_CLIENT_PASSWORDS: "sesame-1",
  KAFKA_INTER_BROKER_PASSWORD: "sesame-2",
  KAFKA_CONTROLLER_PASSWORD: "sesame-3",
};
const CERTS = "/bitnami/kafka/config/certs";

function settingsOf(
  variables: Texts,
  files: Texts = {},
  path?: string,
  ofFile: Texts = {},
): ContainerSettings & { warnings: string[] } {
  const warnings: string[] = [];
  const host = withFileVariables(fakeHost({ ...IN_IMAGE, ...variables }, files));
  return { ...containerSettings(host, path, new Map(Object.entries(ofFile)), (text) => warnings.push(text)), warnings };
}

function plainOptions({ properties }: ContainerSettings, listener: string): Texts | undefined {
  const text = properties.get(`listener.name.${listener}.plain.sasl.jaas.config`);
  return text === undefined ? undefined : Object.fromEntries((parseJaas(text) as JaasEntry).options);
}

test("each listener accepts the accounts of its role", () => {
  const settings = settingsOf(
    {
      ...NO_PASSWORDS,
      KAFKA_CONTROLLER_PASSWORD: "c",
      KAFKA_CLIENT_USERS: "a;b",
      KAFKA_CLIENT_PASSWORDS_FILE: "/secret",
      KAFKA_INTER_BROKER_USER: "node",
      KAFKA_INTER_BROKER_PASSWORD: "n",
    },
    { "/secret": '1",${2}\n' },
  );
  const clients = { user_a: '1"', user_b: "${2}" };
  expect(plainOptions(settings, "client")).toEqual(clients);
  expect(plainOptions(settings, "internal")).toEqual({ ...clients, user_node: "n", username: "node", password: "n" });
  expect(Object.keys(plainOptions(settings, "controller")!)).toEqual(["user_controller_user", "username", "password"]);
  expect(settings.bitnami!.scramUsers.map(({ name }) => name)).toEqual(["a", "b", "a", "b"]);
  expect(settings.warnings).toEqual([]);
});

test.each<[string, Texts, Texts]>([
  [
    "Apache's variables",
    { ...NO_PASSWORDS, KAFKA_LISTENERS: "CLIENT://:1", KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "a:b" },
    {},
  ],
  ["a JAAS file in KAFKA_OPTS", { ...NO_PASSWORDS, KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas" }, {}],
  ["a mounted JAAS file", NO_PASSWORDS, { "/opt/bitnami/kafka/config/kafka_jaas.conf": "" }],
])("there are no default users with %s", (_, variables, files) => {
  const settings = settingsOf(variables, files);
  expect([plainOptions(settings, "client"), settings.bitnami?.scramUsers ?? []]).toEqual([undefined, []]);
});

test.each<[Texts, string]>([
  [{ ...SASL, KAFKA_CLIENT_USERS: "a,b", KAFKA_CLIENT_PASSWORDS: "sesame" }, "one password for each name"],
  [{ ...SASL, KAFKA_CLIENT_PASSWORDS: "" }, "set KAFKA_CLIENT_PASSWORDS"],
  [{ ...SASL, KAFKA_INTER_BROKER_PASSWORD: "" }, "set KAFKA_INTER_BROKER_PASSWORD"],
  [{ ...SASL, KAFKA_CONTROLLER_PASSWORD: "" }, "set KAFKA_CONTROLLER_PASSWORD"],
  [{ KAFKA_CLIENT_PASSWORDS_FILE: "sesame" }, "KAFKA_CLIENT_PASSWORDS_FILE: name a file"],
  [{ KAFKA_CFG_LISTENERS: "SSL://:1", KAFKA_TLS_TYPE: "sesame" }, "give JKS or PEM"],
  [{ KAFKA_CFG_LISTENERS: "SSL://:1", KAFKA_CERTIFICATE_PASSWORD: "sesame" }, "there is no kafka.keystore.jks"],
])("%p is refused without a secret", (variables, reason) => {
  expect(() => settingsOf(variables)).toThrow(new RegExp(`^(?!.*sesame).*${reason}`));
});

test("a controller needs no client password, and stores no client without one", () => {
  const settings = settingsOf({ ...SASL, KAFKA_CFG_LISTENERS: "CONTROLLER://:3", KAFKA_CLIENT_PASSWORDS: "" });
  expect(settings.bitnami!.scramUsers).toEqual([]);
});

test("passwords that no listener asks for are reported", () => {
  expect(settingsOf({ KAFKA_CLIENT_PASSWORDS: "x" }).warnings).toEqual([expect.stringContaining("no listener asks")]);
});

test("PEM files are read, and clients need a certificate unless their listener says otherwise", () => {
  const names = ["kafka.keystore.key", "kafka.keystore.pem", "kafka.truststore.pem"];
  const { properties } = settingsOf(
    { KAFKA_CFG_LISTENERS: "SSL://:1", KAFKA_TLS_TYPE: "PEM", KAFKA_TLS_SSL_CLIENT_AUTH: "none" },
    Object.fromEntries(names.map((name) => [`${CERTS}/${name}`, name])),
  );
  expect(Object.fromEntries(properties)).toMatchObject({
    "ssl.keystore.key": "kafka.keystore.key",
    "ssl.keystore.certificate.chain": "kafka.keystore.pem",
    "ssl.truststore.location": `${CERTS}/kafka.truststore.pem`,
    "ssl.client.auth": "required",
    "listener.name.ssl.ssl.client.auth": "none",
  });
});

test("a path in Bitnami's copy of the mounted folder leads to the mounted file", () => {
  const variables = { KAFKA_CFG_SSL_KEYSTORE_LOCATION: "/opt/bitnami/kafka/config/certs/own.p12" };
  const { properties } = settingsOf(variables, { [`${CERTS}/own.p12`]: "" });
  expect(properties.get("ssl.keystore.location")).toBe(`${CERTS}/own.p12`);
});

test("a mounted server.properties replaces the variables, with a warning", () => {
  const path = "/bitnami/kafka/config/server.properties";
  const { properties, warnings } = settingsOf(SASL, { [path]: "" }, path, { listeners: "SSL://:1" });
  expect([properties.size, warnings]).toEqual([1, [expect.stringContaining("replaces KAFKA_CFG_LISTENERS")]]);
});

test("a server.properties to which a script has only appended a line keeps the variables in force", () => {
  const path = "/opt/bitnami/kafka/config/server.properties";
  const { properties } = settingsOf(SASL, { [path]: "" }, path, { "num.partitions": "7" });
  expect([properties.get("num.partitions"), properties.get("listeners")]).toEqual(["7", SASL.KAFKA_CFG_LISTENERS]);
});

test("an empty secret is refused, and an empty variable does not undo Bitnami's", () => {
  expect(() => settingsOf({ KAFKA_CLIENT_PASSWORDS_FILE: "/s" }, { "/s": "\n" })).toThrow("the file is empty");
  const { properties } = settingsOf({ KAFKA_CFG_AUTHORIZER_CLASS_NAME: "a", KAFKA_AUTHORIZER_CLASS_NAME: "" });
  expect(properties.get("authorizer.class.name")).toBe("a");
});
