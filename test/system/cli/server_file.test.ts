/** Tests server config files and flags that Kafka accepts, and similar-looking invalid ones. */
import { describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { Client } from "../../../engine/cluster/client/client.ts";
import { metadataRequest, metadataResponse } from "../../../engine/core/wire/api/03_metadata.ts";
import { until } from "../../support/broker/harness.ts";
import { TRUST, connectAt, credentials } from "../../support/broker/secured.ts";
import { servingWorld } from "../../support/broker/serving.ts";
import { freePort, run } from "../../support/programs/process.ts";
import { certificatePath, certificateText } from "../../support/certificates.ts";
import { MAIN, millrace, printed } from "../../support/cli/harness.ts";

const world = servingWorld();
const PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const PROVIDER = "org.apache.kafka.common.config.provider";
const OFF = ["--page-port", "off"];

function file(...lines: string[]): string {
  const path = `${world.newFolder()}.properties`;
  writeFileSync(path, `${lines.join("\n")}\n`);
  return path;
}
const server = (...lines: string[]) =>
  file(`log.dirs=${world.newFolder()}`, "listeners=PLAINTEXT://127.0.0.1:0", ...lines);

async function advertisedHost(port: number, host = "127.0.0.1"): Promise<string> {
  const client = await Client.connect({ host, port, clientId: "test" });
  const { brokers } = await client.call({ request: metadataRequest, response: metadataResponse }, { topics: [] });
  client.close();
  return brokers[0]!.host;
}

test("the file may stand without --config, and an advertised listener without a host has the machine's name", async () => {
  const serving = world.serve(server("advertised.listeners=PLAINTEXT://:9092"), ...OFF);
  expect(await advertisedHost(await serving.ready())).toBe(hostname());
  expect((await millrace(["serve", world.root])).error).toContain("name a data directory with --dir");
}, 60_000);

describe("config.providers", () => {
  const secrets = join(world.root, "secrets");
  mkdirSync(secrets);
  writeFileSync(join(secrets, "all.properties"), "alice=from-file\n");
  writeFileSync(join(secrets, "bob"), "from-directory");
  const providers = [
    "config.providers=f,d,e",
    `config.providers.f.class=${PROVIDER}.FileConfigProvider`,
    `config.providers.d.class=${PROVIDER}.DirectoryConfigProvider`,
    `config.providers.e.class=${PROVIDER}.EnvVarConfigProvider`,
  ];

  test("give values from a file, a directory and the environment, also to a client", async () => {
    const users = `user_alice="\${f:${secrets}/all.properties:alice}" user_bob="\${d:${secrets}:bob}" user_carol="\${e:HOME}"`;
    const serving = world.serve(
      "--config",
      server(
        ...providers,
        "listeners=SASL_PLAINTEXT://127.0.0.1:0",
        "sasl.enabled.mechanisms=PLAIN",
        `listener.name.sasl_plaintext.plain.sasl.jaas.config=${PLAIN} ${users};`,
      ),
      ...OFF,
    );
    const port = await serving.ready();
    for (const [user, password] of [
      ["alice", "from-file"],
      ["bob", "from-directory"],
      ["carol", process.env["HOME"]!],
    ] as const) {
      (
        await connectAt(port, { "security.protocol": "SASL_PLAINTEXT", ...credentials("PLAIN", user, password) })
      ).close();
    }
    const client = file(
      ...providers,
      "security.protocol=SASL_PLAINTEXT",
      "sasl.mechanism=PLAIN",
      `sasl.jaas.config=${PLAIN} username="bob" password="\${d:${secrets}:bob}";`,
    );
    expect(await printed(["topics", "--list", "-b", `127.0.0.1:${port}`, "--command-config", client])).toBe("");
    expect(serving.error).not.toMatch(/ warn |from-file|from-directory/);
  }, 60_000);

  test.each([
    [[`broker.rack=\${f:${secrets}/all.properties:eve}`], "broker.rack: config provider f: ", "has no property eve"],
    [[`broker.rack=\${d:${secrets}:eve}`], "config provider d", "cannot be read (ENOENT)"],
    [
      [`broker.rack=\${d:${secrets}/..:bob}`, `config.providers.d.param.allowed.paths=${secrets}`],
      "config provider d",
      "outside its allowed.paths",
    ],
    [
      ["broker.rack=${e:HOME}", "config.providers.e.param.allowlist.pattern=KAFKA_.*"],
      "config provider e",
      "does not match its allowlist.pattern",
    ],
    [["config.providers.f.class=com.example.Vault"], "config.providers.f.class", "set it to one of"],
  ])("refuse %j", async (lines, who, what) => {
    const { code, error } = await millrace(["format", "--config", server(...providers, ...lines)]);
    expect(code).toBe(1);
    for (const text of [who, what]) expect(error).toContain(text);
  });

  test("allowed.paths applies to where a symbolic link leads", async () => {
    const allowed = world.newFolder();
    mkdirSync(allowed, { recursive: true });
    const link = join(allowed, "link");
    symlinkSync(secrets, link);
    const format = (path: string, allowedPaths: string) => {
      const lines = [`broker.rack=\${d:${path}:bob}`, `config.providers.d.param.allowed.paths=${allowedPaths}`];
      return millrace(["format", "--config", server(...providers, ...lines)]);
    };
    expect((await format(link, allowed)).error).toContain("outside its allowed.paths");
    expect((await format(secrets, `/no/such/folder,${link}`)).code).toBe(0);
  });
});

test("--add-scram takes the quotes of Kafka's manual off", async () => {
  const config = server("listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256");
  await printed(["format", "--config", config, "--add-scram", 'SCRAM-SHA-256=[name="boss",password="le"mon"]']);
  const port = await world.serve("--config", config, ...OFF).ready();
  (
    await connectAt(port, { "security.protocol": "SASL_PLAINTEXT", ...credentials("SCRAM-SHA-256", "boss", 'le"mon') })
  ).close();
}, 60_000);

test("the top of a new volume is served, checked and restored into, and lost+found stays", async () => {
  const dir = world.newFolder();
  const backup = world.newFolder();
  const restored = world.newFolder();
  for (const volume of [dir, restored]) mkdirSync(join(volume, "lost+found"), { recursive: true });
  for (let start = 0; start < 2; start++) {
    const serving = world.serve("--dir", dir, "--port", "0", ...OFF);
    expect(await serving.ready()).toBeGreaterThan(0);
    serving.process.kill("SIGTERM");
    expect(await serving.end()).toBe(0);
  }
  for (const command of [
    ["check", dir],
    ["backup", dir, backup],
    ["restore", backup, restored],
  ]) {
    expect(await millrace(command)).toMatchObject({ code: 0 });
  }
  expect(readdirSync(restored)).toEqual(expect.arrayContaining(["lost+found", "meta.properties"]));
}, 60_000);

test.each(["~/kafka-data", "./mydata # fast disk", "$HOME/data", '"data"', "good,${DATA}/two", "s3://bucket/data"])(
  "log.dirs=%s makes no new cluster",
  async (dirs) => {
    const cwd = world.newFolder();
    mkdirSync(cwd);
    for (const command of ["format", "serve"]) {
      const { code, stderr } = await run([process.execPath, MAIN, command, "--config", server(`log.dirs=${dirs}`)], {
        cwd,
        timeoutMs: 20_000,
      });
      expect({ code, made: readdirSync(cwd) }).toEqual({ code: 1, made: [] });
      expect(stderr).toContain("data directory");
    }
  },
  60_000,
);

test("a directory that has such a name already is served, with a warning", async () => {
  const dir = `${world.newFolder()} # fast disk`;
  mkdirSync(dir);
  const serving = world.serve("--config", server(`log.dirs=${dir}`), ...OFF);
  await serving.ready();
  await until(() => serving.error.includes("a comment needs a line of its own"), "the warning");
  expect(existsSync(join(dir, "meta.properties"))).toBe(true);
}, 60_000);

test("a misspelt property gets a suggestion, and a pasted key stays out of the log", async () => {
  const key = certificateText("server").replace(/-----BEGIN CERT[\s\S]*/, "");
  const serving = world.serve(
    "--config",
    server(
      "num.partitons=3",
      "listeners=SSL://127.0.0.1:0",
      "ssl.keystore.type=PEM",
      `ssl.keystore.key=${key}`,
      "ssl.keystore.certificate.chain=none",
    ),
    ...OFF,
  );
  expect(await serving.end()).toBe(1);
  expect(serving.error).toContain("unknown property; did you mean num.partitions?");
  expect(serving.error).toContain("end all its lines but the last with a backslash");
  for (const line of key.split("\n").slice(1, -2)) expect(serving.error).not.toContain(line.slice(0, 20));
  const escape = await millrace(["format", "--config", server(String.raw`ssl.key.password=hidden\unless`)]);
  expect(escape.error).toContain("escape in ssl.key.password");
  expect(escape.error).not.toContain("hidden");
}, 60_000);

test("/metrics has the expiry of each certificate, and answers no foreign Host", async () => {
  const port = freePort();
  await world
    .serve(
      "--config",
      server("listeners=SSL://127.0.0.1:0", `ssl.keystore.location=${certificatePath("expired")}`),
      "--health-port",
      String(port),
      "--page-name",
      "proxy.example",
      ...OFF,
    )
    .ready();
  const get = (path: string, headers: Record<string, string>) => fetch(`http://127.0.0.1:${port}${path}`, { headers });
  expect(await (await get("/metrics", {})).text()).toContain(
    'millrace_certificate_expiry_timestamp_seconds{listener="SSL",subject="CN=expired"} 1609459200\n',
  );
  const statuses = await Promise.all([
    get("/metrics", { host: "other.example" }),
    get("/health", { host: "other.example", "accept-language": "en" }),
    get("/metrics", { host: "proxy.example:80" }),
    get("/metrics", { host: hostname() }),
    get("/health", { host: "balancer.example" }),
  ]);
  expect(statuses.map(({ status }) => status)).toEqual([403, 403, 200, 200, 200]);
}, 60_000);

test("the web UI shows the certificate that its listener was given at run time", async () => {
  const pagePort = freePort();
  // The broker does not classify this IPv4-mapped address as loopback, so the web UI uses HTTPS.
  const port = await world
    .serve(
      "--config",
      server("listeners=SSL://127.0.0.1:0", `ssl.keystore.location=${certificatePath("server")}`),
      "--page-port",
      `[::ffff:127.0.0.1]:${pagePort}`,
    )
    .ready();
  const shown = () =>
    new Promise((resolve, reject) => {
      const peer = connect({ host: "127.0.0.1", port: pagePort, rejectUnauthorized: false }, () => {
        resolve(peer.getPeerCertificate().subject.CN);
        peer.destroy();
      }).on("error", reject);
    });
  expect(await shown()).toBe("server");
  const client = file("security.protocol=SSL", ...Object.entries(TRUST).map((entry) => entry.join("=")));
  await printed([
    "configs",
    "-b",
    `127.0.0.1:${port}`,
    "--command-config",
    client,
    "--broker",
    "1",
    "--alter",
    "--add-config",
    `listener.name.ssl.ssl.keystore.location=${certificatePath("renewed")}`,
  ]);
  expect(await shown()).toBe("renewed");
}, 60_000);
