/** Nodes behind a gateway or a proxy. */
import { expect, test } from "bun:test";
import { connect, createServer } from "node:net";
import { printed } from "../../../support/cli/harness.ts";
import { TIMEOUT_MS, killAll } from "../../../support/node/machines.ts";
import { services } from "../../../support/node/services.ts";
import { freePort } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";

const service = services();

test.each([
  ["127.0.0.1", "127.0.0.2"],
  ["0.0.0.0", "127.0.0.3"],
])(
  "brokers on %s replicate and change their count although nothing listens at the address that they advertise",
  async (bound, advertised) => {
    const node = service();
    const gateway = service();
    const flags = [
      ...["--set", `listeners=PLAINTEXT://${bound}:${node.port}`],
      ...["--set", `advertised.listeners=PLAINTEXT://${advertised}:${gateway.port}`],
    ];
    await node.serve(2, ...flags, "--create-topics", "events:2:1");
    await node.untilSettled(2);
    expect(await node.program!.stop()).toBe(0);
    await node.serve(1, ...flags);
    await node.untilSettled(1);
    await killAll(node);
  },
  TIMEOUT_MS,
);

test.each(["PLAINTEXT", "SASL_SSL"])(
  "a node with %s waits for a proxy that closes its connections, and joins through it",
  async (protocol) => {
    const first = service();
    const second = service();
    const files = `${first.dir}-secure`;
    if (protocol !== "PLAINTEXT") await printed(["secure", files, "--host", "localhost"]);
    const config = protocol === "PLAINTEXT" ? [] : ["--config", `${files}/server.properties`];
    let closings = 0;
    const port = freePort();
    const proxy = createServer((outer) => {
      const inner = connect(first.port, "127.0.0.1").on("error", () => void (closings++, outer.end()));
      outer.on("error", () => inner.destroy()).pipe(inner);
      inner.pipe(outer);
    }).listen(port, "127.0.0.1");
    try {
      const joined = second.start(...config, "--join", `127.0.0.1:${port}`);
      await Promise.race([joined, until("the node keeps trying", () => closings > 7)]);
      await first.start(...config);
      await joined;
      expect(second.program!.output).toContain("waiting for a node behind that port");
    } finally {
      proxy.close();
      await killAll(first, second);
    }
  },
  TIMEOUT_MS,
);
