/** The security settings in client.properties. Error messages must not reveal the password. */
import { expect, test } from "bun:test";
import { readClientSecurity } from "../../../../engine/cluster/client/client_security.ts";
import { certificatePath } from "../../../support/certificates.ts";

const read = (properties: Readonly<Record<string, string>>) => readClientSecurity((name) => properties[name] ?? null);

const PLAIN = {
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": "PLAIN",
  "sasl.jaas.config":
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="hidden";',
};

test("a file without security goes in the clear, and others say who logs in and whom to trust", () => {
  expect(read({ "request.timeout.ms": "1" })).toEqual({});
  expect(read(PLAIN)).toEqual({ login: { mechanism: "PLAIN", user: "a", password: "hidden" } });
  const encrypted = read({
    "security.protocol": "SSL",
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": certificatePath("authority"),
  });
  expect(Object.keys(encrypted)).toEqual(["dialer"]);
});

test.each([
  [{ "security.protocol": "TLS" }, "security.protocol=TLS: there are PLAINTEXT, SSL"],
  [{ ...PLAIN, "sasl.mechanism": "GSSAPI" }, "sasl.mechanism=GSSAPI: set one of PLAIN"],
  [{ ...PLAIN, "sasl.jaas.config": 'm.M required username="a" password="hidden"' }, "the ; at its end is missing"],
  [{ ...PLAIN, "sasl.jaas.config": 'm.M required username="a" password=1hidden;' }, "a value that begins with a digit"],
  [{ ...PLAIN, "sasl.jaas.config": 'm.M required user="a" password="hidden";' }, 'write username="..."'],
  [{ "security.protocol": "SSL", "ssl.truststore.location": "/none.pem" }, "/none.pem: it cannot be read"],
])("%p is refused", (properties, reason) => {
  const refused = () => read(properties as Record<string, string>);
  expect(refused).toThrow(reason);
  expect(refused).not.toThrow("hidden");
});
