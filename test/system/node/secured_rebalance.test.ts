/** A dedicated controller rebalances by itself in a cluster with TLS, SASL and ACLs. */
import { afterAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { TRUST, USERS, credentials } from "../../support/broker/secured.ts";
import { certificatePath } from "../../support/certificates.ts";
import { millrace } from "../../support/cli/harness.ts";
import { Nodes } from "../../support/node/nodes.ts";
import { until } from "../../support/programs/until.ts";

const nodes = new Nodes(["controller", "broker", "broker"], {
  "listener.security.protocol.map": "PLAINTEXT:SASL_SSL,CONTROLLER:SASL_SSL",
  "ssl.keystore.type": "PEM",
  "ssl.keystore.location": certificatePath("server"),
  ...TRUST,
  "sasl.enabled.mechanisms": "PLAIN",
  "sasl.mechanism.inter.broker.protocol": "PLAIN",
  "sasl.mechanism.controller.protocol": "PLAIN",
  "listener.name.plaintext.plain.sasl.jaas.config": USERS,
  "listener.name.controller.plain.sasl.jaas.config": USERS,
  authorizer: "acl",
  "super.users": "User:node",
  "auto.replica.rebalance.enable": "true",
  "auto.replica.rebalance.delay.ms": "200",
});
afterAll(() => nodes.remove());

function runAs(user: string, password: string, line: string) {
  const file = join(nodes.root, `${user}.properties`);
  const properties = { "security.protocol": "SASL_SSL", ...TRUST, ...credentials("PLAIN", user, password) };
  writeFileSync(file, formatProperties(Object.entries(properties)));
  return millrace([...line.split(" "), "-b", `127.0.0.1:${nodes.node(2).port}`, "--command-config", file]);
}

test("an added broker gets half of the partitions, and only an authorized user can drain it", async () => {
  await Promise.all([nodes.node(1).start(), nodes.node(2).start()]);
  expect((await runAs("node", "n", "topics --create --topic t --partitions 6")).code).toBe(0);
  await nodes.node(3).start();
  await until("the rebalance is complete", () => nodes.node(1).log.includes("automatic rebalance is complete"));
  expect((await runAs("node", "n", "cluster")).out).toMatch(/^3 .* 3 +3 of 3$/m);
  const denied = await runAs("alice", "wonder land", "rebalance --drain 3");
  expect(denied).toMatchObject({ code: 1, error: expect.stringMatching(/authoriz/i) });
  expect((await runAs("node", "n", "rebalance --drain 3")).code).toBe(0);
  expect((await runAs("node", "n", "cluster")).out).toMatch(/^3 .* drained .* 0 of 0$/m);
}, 300_000);
