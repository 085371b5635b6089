/** `millrace serve` as a process: its lines, its signals, its exit codes. */
import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { connect as connectSocket } from "node:net";
import type { Socket as NodeSocket } from "node:net";
import { join } from "node:path";
import { Client } from "../../../engine/cluster/client/client.ts";
import { fetchRequest, fetchResponse } from "../../../engine/core/wire/api/01_fetch.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { until } from "../../support/broker/harness.ts";
import { servingWorld } from "../../support/broker/serving.ts";

/** For so long after the first signal another one is taken for its echo. */
const SAME_SIGNAL_MS = 500;
const { newFolder, root, serve } = servingWorld();

async function connect(port: number): Promise<Client> {
  return Client.connect({ host: "127.0.0.1", port, clientId: "t" });
}

describe("a start", () => {
  test("says where it is, what survives and how to produce a first message", async () => {
    const dir = newFolder();
    const serving = serve("--port", "0", "--dir", dir);
    const port = await serving.ready();
    const [ready, hint] = serving.out.split("\n");
    expect(ready).toContain(`127.0.0.1:${port}`);
    expect(ready).toContain(dir);
    expect(ready).toContain("flush.mode commit");
    expect(hint).toContain(`millrace produce --bootstrap-server 127.0.0.1:${port} --topic first`);
    serving.process.kill("SIGTERM");
    expect(await serving.end()).toBe(0);
    expect(existsSync(join(dir, ".kafka_cleanshutdown"))).toBe(true);
  });

  test("takes a properties file, and flags before it", async () => {
    const file = join(root, "server.properties");
    writeFileSync(file, "flush.mode=commit\nnum.partitions=3\nno.such.thing=1\nlisteners=PLAINTEXT://127.0.0.1:1\n");
    const serving = serve(
      ...["--config", file, "--port", "0", "--dir", newFolder(), "--flush", "os", "--json-log"],
      ...["--set", "num.partitions=5"],
    );
    const port = await serving.ready();
    expect(serving.out).toContain("flush.mode os");
    await until(() => serving.error.includes("\n"), "the warning");
    const warning = JSON.parse(serving.error.split("\n")[0]!) as Record<string, string>;
    expect(warning).toMatchObject({ level: "warn", name: "no.such.thing" });
    const client = await connect(port);
    const { topics } = await client.call(
      { request: metadataRequest, response: metadataResponse },
      { topics: [{ name: "made" }] },
    );
    expect(topics[0]!.partitions.length).toBe(5);
    client.close();
  });

  test("on another port than the file's does not send clients to the file's address", async () => {
    const file = join(root, "advertised.properties");
    writeFileSync(file, "listeners=PLAINTEXT://127.0.0.1:1\nadvertised.listeners=PLAINTEXT://127.0.0.1:1\n");
    const advertisedBy = async (...more: readonly string[]) => {
      const serving = serve("--config", file, "--port", "0", "--dir", newFolder(), ...more);
      const port = await serving.ready();
      const client = await connect(port);
      const call = { request: metadataRequest, response: metadataResponse };
      const { brokers } = await client.call(call, { topics: [] });
      client.close();
      return { serving, port, told: brokers.map((broker) => broker.port) };
    };
    const { port, serving, told } = await advertisedBy();
    expect(told).toEqual([port]);
    await until(() => serving.error.includes("\n"), "the warning");
    expect(serving.error).toMatch(/warn .*advertised\.listeners of the file.*127\.0\.0\.1:1/);
    // Who gives it beside the port means it.
    expect((await advertisedBy("--set", "advertised.listeners=PLAINTEXT://127.0.0.1:2")).told).toEqual([2]);
  });
});

describe("an address on the command line wins over a file with", () => {
  const NAMED = [
    "listeners=INSIDE://127.0.0.1:1", "inter.broker.listener.name=INSIDE",
    "listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
  ];
  const cases: readonly (readonly [string, readonly string[], readonly string[]])[] = [
    ["a named listener", [], ["--port", "0"]],
    ["a named listener, by host", ["listeners=INSIDE://127.0.0.2:1"], ["--host", "127.0.0.1", "--port", "0"]],
    ["several", ["listeners=INSIDE://127.0.0.1:1,OUTSIDE://127.0.0.1:2"], ["--port", "0"]],
    ["an advertised address", ["advertised.listeners=INSIDE://127.0.0.1:1"], ["--port", "0"]],
    ["a controller's listener", [
      "listeners=CONTROLLER://127.0.0.1:2,INSIDE://127.0.0.1:1", "controller.listener.names=CONTROLLER",
    ], ["--port", "0"]],
    ["other listeners than --set", [
      "advertised.listeners=INSIDE://127.0.0.1:1",
    ], ["--set", "listeners=PLAINTEXT://127.0.0.1:0"]],
  ];
  test.each(cases)("%s", async (name, lines, flags) => {
    const file = join(root, `${name.replaceAll(" ", "-")}.properties`);
    writeFileSync(file, [...NAMED, ...lines].join("\n"));
    const serving = serve("--config", file, "--dir", newFolder(), ...flags);
    const port = await serving.ready();
    expect(serving.error).not.toContain("millrace:");
    const client = await connect(port);
    const { brokers } = await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
    expect(brokers.map((broker) => broker.port)).toEqual([port]);
    client.close();
  });
});

describe("refuses in one line with exit code 1", () => {
  const DIR = ["--dir", newFolder()];
  const cases: readonly (readonly [string, readonly string[], string])[] = [
    ["an unknown flag", ["--prot", "1"], "--help"],
    ["a bad port", ["--port", "seven", ...DIR], "--port seven"],
    ["a bad value", ["--set", "num.partitions=many", ...DIR], "num.partitions"],
    ["a data directory that is named twice", ["--port", "0", "--set", "log.dirs=/a,/a"], "log.dirs"],
    ["TLS, which is not there", ["--set", "listeners=SSL://127.0.0.1:0", ...DIR], "SSL"],
    ["a file that is not there", ["--config", "/nonexistent/server.properties", ...DIR], "server.properties"],
    ["a flush mode that is not there", ["--flush", "maybe", ...DIR], "flush.mode"],
  ];
  for (const [name, args, expected] of cases) {
    test(name, async () => {
      const serving = serve(...args);
      expect(await serving.end()).toBe(1);
      await until(() => serving.error.endsWith("\n"), "the line");
      expect(serving.error.split("\n").length).toBe(2);
      expect(serving.error).toContain(expected);
      expect(serving.out).toBe("");
    });
  }

  test("a file where the directory should be, or above it", async () => {
    const file = newFolder();
    writeFileSync(file, "mine");
    const [onFile, below] = [serve("--port", "0", "--dir", file), serve("--port", "0", "--dir", join(file, "x"))];
    expect([await onFile.end(), await below.end()]).toEqual([1, 1]);
    await until(() => onFile.error.endsWith("\n") && below.error.endsWith("\n"), "both lines");
    const line = `millrace: ${file} is a file, not a directory: choose another with --dir\n`;
    expect([onFile.error, below.error]).toEqual([line, line]);
  });

  test("a meta.properties that is none", async () => {
    const dir = newFolder();
    mkdirSync(dir);
    writeFileSync(join(dir, "meta.properties"), "garbage");
    const serving = serve("--port", "0", "--dir", dir);
    expect(await serving.end()).toBe(1);
    await until(() => serving.error.endsWith("\n"), "the line");
    expect(serving.error).toBe(`millrace: ${dir}/meta.properties: neither a version nor a broker.id\n`);
  });

  test("a host that nobody knows", async () => {
    const serving = serve("--port", "0", "--host", "no-such-host.invalid", "--dir", newFolder());
    expect(await serving.end()).toBe(1);
    await until(() => serving.error.endsWith("\n"), "the line");
    expect(serving.error).toContain("no-such-host.invalid does not resolve to this machine");
  });

  test("a port that is taken, and a directory in use", async () => {
    const dir = newFolder();
    const first = serve("--port", "0", "--dir", dir);
    const port = await first.ready();
    const untouched = newFolder();
    const onPort = serve("--port", String(port), "--dir", untouched);
    const onDirectory = serve("--port", "0", "--dir", dir);
    expect([await onPort.end(), await onDirectory.end()]).toEqual([1, 1]);
    await until(() => onPort.error.endsWith("\n") && onDirectory.error.endsWith("\n"), "both lines");
    expect(onPort.error).toBe(
      `millrace: 127.0.0.1:${port} is in use: stop what listens there, or choose another port with --port\n`,
    );
    expect(existsSync(untouched)).toBe(false);
    expect(onDirectory.error.split("\n").length).toBe(2);
    expect(onDirectory.error).toContain(dir);
  });

  test("a health port that is taken", async () => {
    const first = serve("--port", "0", "--dir", newFolder());
    const port = await first.ready();
    const untouched = newFolder();
    const second = serve("--port", "0", "--dir", untouched, "--health-port", String(port));
    expect(await second.end()).toBe(1);
    await until(() => second.error.endsWith("\n"), "its line");
    expect(second.error).toContain(`--health-port ${port}: the port is in use: choose another`);
    expect(existsSync(untouched)).toBe(false);
    expect(second.error.split("\n").length).toBe(2);
  });
});

describe("a signal", () => {
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    test(`${signal} answers who is parked and ends with 0`, async () => {
      const serving = serve("--port", "0", "--dir", newFolder());
      const client = await connect(await serving.ready());
      await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [{ name: "t" }] });
      const parked = client.call({ request: fetchRequest, response: fetchResponse }, {
        maxWaitMs: 600_000,
        minBytes: 1,
        topics: [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }],
        forgottenTopicsData: [],
      }, 12);
      await client.drained();
      // What was sent before this round trip has been read when it is answered.
      await (await connect(client.port)).call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
      serving.process.kill(signal);
      expect((await parked).responses[0]!.partitions[0]!.errorCode).toBe(0);
      expect(await serving.end()).toBe(0);
    });
  }

  /** A peer that has been served once and does not close its side: it holds a stop up. */
  async function stuckPeer(port: number): Promise<NodeSocket> {
    const served = Promise.withResolvers<void>();
    const peer = connectSocket({ host: "127.0.0.1", port, allowHalfOpen: true });
    peer.on("data", () => served.resolve());
    peer.on("error", () => undefined);
    peer.write(Buffer.from("0000000a00120000000000010000", "hex"));
    await served.promise;
    return peer;
  }

  test("a second one ends it at once, but not the echo of the first", async () => {
    const serving = serve("--port", "0", "--dir", newFolder());
    const stuck = await stuckPeer(await serving.ready());
    const firstAt = performance.now();
    await until(() => {
      if (serving.process.exitCode !== null) return true;
      serving.process.kill("SIGTERM");
      return false;
    }, "a later one ended it");
    expect(serving.process.exitCode).toBe(143);
    expect(performance.now() - firstAt).toBeGreaterThan(SAME_SIGNAL_MS);
    stuck.destroy();
  });
});
