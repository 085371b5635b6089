import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TRUST } from "../broker/secured.ts";
import { printed } from "../cli/harness.ts";

const AS_ALICE = {
  ...TRUST,
  "security.protocol": "SASL_SSL",
  "sasl.mechanism": "PLAIN",
  "sasl.jaas.config":
    'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="wonder land";',
};

/** Adds a user with only a SCRAM-SHA-256 credential. `isSecured` means that `broker` requires TLS and SASL. */
export async function addScramUser(broker: string, user: string, password: string, isSecured = true): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "millrace-scram-"));
  const file = join(folder, "client.properties");
  writeFileSync(
    file,
    Object.entries(AS_ALICE)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(""),
  );
  const change = [
    "--alter",
    "--entity-type",
    "users",
    "--entity-name",
    user,
    "--add-config",
    `SCRAM-SHA-256=[password=${password}]`,
  ];
  await printed([
    "configs",
    "--bootstrap-server",
    broker,
    ...(isSecured ? ["--command-config", file] : []),
    ...change,
  ]).finally(() => rmSync(folder, { recursive: true }));
}
