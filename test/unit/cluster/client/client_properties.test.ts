/** Parsing and validation of a client properties file, before any connection is made. */
import { expect, test } from "bun:test";
import { planClient } from "../../../../engine/tools/client/client_properties.ts";
import type { ClientPlan } from "../../../../engine/tools/client/client_properties.ts";
import { parseProperties } from "../../../../engine/core/config/properties.ts";

const plan = (text: string, servers?: string): ClientPlan => planClient(parseProperties(text), servers);

const TOKEN = "security.protocol=sasl_ssl\nsasl.mechanisms=OAUTHBEARER\n";

test("the servers are those of the command line, else of the file under either name", () => {
  expect(plan("metadata.broker.list=a:1").servers).toBe("a:1");
  expect(plan("metadata.broker.list=a:1", "b:2").servers).toBe("b:2");
  expect(plan("bootstrap.servers=a:1, SSL://b:2").settings.get("security.protocol")).toBe("SSL");
});

test("librdkafka's names become Java's", () => {
  const { settings, warnings } = plan(
    `${TOKEN}sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\n` +
      "ssl.endpoint.identification.algorithm=none\nssl.ca.location=probe\nenable.ssl.certificate.verification=true",
  );
  expect(Object.fromEntries(settings)).toMatchObject({
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.oauthbearer.client.credentials.client.id": "app",
    "ssl.endpoint.identification.algorithm": "",
  });
  expect([settings.has("ssl.truststore.certificates"), warnings]).toEqual([false, []]);
});

test.each([
  ["bootstrap.server=a:1", "did you mean bootstrap.servers?"],
  ["bootstrap.controllers=a:1", "name a broker"],
  ["SECURITY.PROTOCOL=SSL", "did you mean security.protocol?"],
  ["security.protocol\u00a0=SSL", "security.protocol\\u00a0; did you mean"],
  ["export KAFKA_SECURITY_PROTOCOL=SASL_SSL\nclient.id=x", "security.protocol is missing"],
  ["client.id=x\\\nsecurity.protocol=SSL", "in a line of its own"],
  ["protocol=SSL\nclient.id=x", "security.protocol is missing"],
  ["security.protocol=SSL\nssl.trustore.location=ca.pem", "did you mean ssl.truststore.location?"],
  ["security.protocol=SSL\nenable.ssl.certificate.verification=false", "always verified"],
  ["security.protocol=SSL\nssl.crl.location=crl.pem", "ssl.crl.location is not supported"],
  [`${TOKEN}sasl.oauthbearer.extensions=a=b`, "sasl.oauthbearer.extensions is not supported"],
  ["security.protocol=SASL_SSL\nsasl.username=a", "set both sasl.username and sasl.password"],
  ["security.protocol=SASL_SSL\nsasl.password=a", "set both sasl.username and sasl.password"],
])("%j is refused", (text, reason) => {
  expect(() => plan(text)).toThrow(reason);
});

test.each([
  ["bootstrap.server=a:1\nacks=1", "unknown property bootstrap.server; did you mean bootstrap.servers?"],
  ["bootstrap.server=a:1", "unknown property bootstrap.server; did you mean bootstrap.servers?"],
  ["my.setting=1", "unknown property my.setting"],
  ["security.protocol=SSL\nssl.enabled.protocol=TLSv1.2", "did you mean ssl.enabled.protocols?"],
  ["sasl.mechanism=PLAIN", "sasl.mechanism has no effect with security.protocol=PLAINTEXT"],
  ["security.protocol=SASL_PLAINTEXT\nssl.ca.location=ca.pem", "the connection is not encrypted"],
  [
    "security.protocol=SSL\nssl.ca.location=a\nssl.truststore.location=b",
    "has no effect beside ssl.truststore.location",
  ],
  ["acks=1\nMIIEvhidden/AQ==\nmy.hidden.password", "2 lines are no client property"],
])("%j works with a warning", (text, warning) => {
  const { warnings } = plan(text, "b:2");
  expect(warnings).toEqual([expect.stringContaining(warning) as string]);
  expect(warnings[0]).not.toContain("hidden");
});
