/** A node set up by `millrace secure` admits only authorized nodes, and opens no port to unauthenticated clients. */
import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { Client } from "../../../engine/cluster/client/client.ts";
import { printed } from "../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll, machines } from "../../support/node/machines.ts";

const machine = machines();
const first = machine();
const second = machine();
const files = `${first.dir}-secure`;
const CONFIG = ["--config", `${files}/server.properties`];

function asAlice(password: string): string[] {
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="${password}";`;
  return [
    ...CONFIG,
    ...first.join,
    "--set",
    "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
    "--set",
    `listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=${login}`,
  ];
}

test(
  "joining needs a login and rights on both sides",
  async () => {
    await printed(["secure", files, "--host", "localhost"]);
    const plaintext = machine();
    await plaintext.start();
    expect(await second.refusal(...CONFIG, ...plaintext.join)).toMatch(/that port has no TLS.*between brokers/);
    await killAll(plaintext);
    first.login = second.login = ["--command-config", `${files}/client.properties`];
    await first.start(...CONFIG, "--set", "sasl.mechanism.inter.broker.protocol=GSSAPI");
    await first.says(
      "configs --alter --entity-type users --entity-name alice --add-config SCRAM-SHA-512=[password=right]",
    );
    expect(await second.refusal(...first.join)).toContain("it may require TLS or SASL");
    expect(await second.refusal(...asAlice("wrong"))).toMatch(/^1: .*(credentials|password)/);
    expect(await second.refusal(...asAlice("right"))).toContain("needs Describe and ClusterAction on the cluster");
    await first.says(
      "acls --add --allow-principal User:alice --cluster --operation Describe --operation ClusterAction",
    );
    expect(await second.refusal(...asAlice("right"))).toContain("needs Alter on the cluster");
    expect(await second.refusal(...CONFIG, ...first.join)).toContain(
      "that node cannot accept other nodes: connections to other nodes",
    );
    expect([second.dir, `${first.dir}/cluster.properties`].filter(existsSync)).toEqual([]);

    await killAll(first);
    await first.start(...CONFIG);
    expect(await second.refusal(...CONFIG, ...first.join, "--set", "super.users=")).toContain(
      "add User:admin to super.users",
    );
    await second.start(...CONFIG, ...first.join);
    await second.says("topics --create --topic copied --replication-factor 2");
    await second.says("produce --topic copied", "one\n");
    // Two brokers are too few for the three replicas that groups have by default.
    expect(await first.says("consume --topic copied --group g --from-beginning --max-messages 1")).toBe("one\n");
    for (const port of [first.port, first.port + 1, second.port, second.port + 1]) {
      await expect(Client.connect({ host: "127.0.0.1", port, clientId: "test" })).rejects.toThrow("is closed");
    }
  },
  TIMEOUT_MS,
);

test(
  "a connection that closes during the TLS handshake is tried again until the timeout",
  async () => {
    const joining = machine();
    const keys = `${first.dir}-closing`;
    await printed(["secure", keys, "--host", "localhost"]);
    let connections = 0;
    await using server = createServer((socket) => socket.once("data", () => (connections++, socket.destroy())));
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const flags = ["--join", address, "--set", "initial.broker.registration.timeout.ms=1000"];
    expect(await joining.refusal("--config", `${keys}/server.properties`, ...flags)).toMatch(/^1: .*TLS/);
    expect(connections).toBeGreaterThan(1);
  },
  TIMEOUT_MS,
);
