/** The environment variables of Apache Kafka's container image configure Millrace in the same way. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { environmentProperties } from "../../../engine/tools/images/environment_properties.ts";
import { Program, freePort, hasProgram, run } from "../../support/programs/process.ts";
import type { RunResult } from "../../support/programs/process.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";

const ROOT = join(import.meta.dir, "../../..");
const root = mkdtempSync(join(tmpdir(), "millrace-environment-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

test("names are made as Kafka's image makes them", () => {
  expect(
    Object.fromEntries(
      environmentProperties({
        KAFKA_LOG_DIRS: "/data",
        KAFKA_SSL_KEYSTORE_LOCATION: "/key",
        KAFKA_LISTENER_NAME_CLIENTS__TLS_SSL_CLIENT_AUTH: "required",
        KAFKA_A___B: "hyphen",
        KAFKA_HEAP_OPTS: "-Xmx1G",
        KAFKA_LOG4J_ROOT_LOGLEVEL: "WARN",
        KAFKA_JMX_PORT: "9101",
        PATH: "/bin",
      }),
    ),
  ).toEqual({
    "log.dirs": "/data",
    "ssl.keystore.location": "/key",
    "listener.name.clients_tls.ssl.client.auth": "required",
    "a-b": "hyphen",
  });
});

test("listeners and secrets are found as Kafka's image finds them", () => {
  writeFileSync(join(root, "password"), "open sesame\n");
  const image = { MILLRACE_DEFAULT_LISTENERS: "PLAINTEXT://localhost:9092" };
  expect(
    Object.fromEntries(
      environmentProperties({
        ...image,
        KAFKA_ADVERTISED_LISTENERS: "SSL://broker:9093,PLAINTEXT://[::1]:9092",
        KAFKA_SSL_KEYSTORE_FILENAME: "broker.p12",
        KAFKA_SSL_KEYSTORE_CREDENTIALS: join(root, "password"),
      }),
    ),
  ).toEqual({
    "advertised.listeners": "SSL://broker:9093,PLAINTEXT://[::1]:9092",
    listeners: "SSL://0.0.0.0:9093,PLAINTEXT://0.0.0.0:9092",
    "ssl.keystore.location": "/etc/kafka/secrets/broker.p12",
    "ssl.keystore.password": "open sesame",
  });
  expect(environmentProperties(image).get("listeners")).toBe("PLAINTEXT://0.0.0.0:9092");
  const file = new Map([["listeners", "SSL://:1"]]);
  expect(environmentProperties(image, file)).toEqual(file);
  expect(() => environmentProperties({ KAFKA_SSL_KEY_CREDENTIALS: join(root, "sesame") })).toThrow(
    /^KAFKA_SSL_KEY_CREDENTIALS(?!.*sesame)/,
  );
});

/** Returns the Dockerfile's CMD with this test's ports. */
function containerCommand(healthPort: number): string[] {
  const command = /^CMD (\[.*\])$/m.exec(readFileSync(join(ROOT, "Dockerfile"), "utf8"))![1]!;
  return (JSON.parse(command) as string[]).map((word) =>
    word.replace("0.0.0.0:9644", `127.0.0.1:${healthPort}`).replace("0.0.0.0:9480", `127.0.0.1:${freePort()}`),
  );
}

test("the nodes of compose.yaml find each other", async () => {
  const { services } = Bun.YAML.parse(readFileSync(join(ROOT, "compose.yaml"), "utf8")) as {
    services: Record<string, { environment: Record<string, string | number> }>;
  };
  const ports = new Map<string, number>();
  const portOf = (place: string): number => {
    const known = ports.get(place) ?? freePort();
    ports.set(place, known);
    return known;
  };
  const nodes: Program[] = [];
  for (const [name, { environment }] of Object.entries(services)) {
    // The test maps each container address to a local port.
    const env = Object.fromEntries(
      Object.entries(environment).map(([variable, value]) => [
        variable,
        String(value)
          .replaceAll(/:\/\/:(\d+)/g, (_, port: string) => `://127.0.0.1:${portOf(`${name}:${port}`)}`)
          .replaceAll(/(millrace-\d):(\d+)/g, (place) => `127.0.0.1:${portOf(place)}`)
          .replaceAll(/localhost:\d+/g, `127.0.0.1:${portOf(`${name}:19092`)}`),
      ]),
    );
    const command = [process.execPath, MAIN, ...containerCommand(freePort())];
    nodes.push(Program.start(command, { cwd: root, env: { ...env, KAFKA_LOG_DIRS: join(root, name) } }));
  }
  for (const node of nodes) await node.waitFor(/^millrace ready/m, 120_000);
  const at = ["--bootstrap-server", `127.0.0.1:${portOf("millrace-2:19092")}`];
  await printed(["topics", ...at, "--create", "--topic", "t"]);
  expect(await printed(["topics", ...at, "--describe", "--topic", "t"])).toContain("ReplicationFactor: 3");
  for (const node of nodes) await node.kill();
}, 300_000);

test.each([
  ["KAFKA_CFG_LISTENERS", "SSL://127.0.0.1:0", "there is no kafka.keystore.jks"],
  ["KAFKA_CREATE_TOPICS", "orders:many", "NAME:PARTITIONS:REPLICAS"],
  ["KAFKA_ZOOKEEPER_CONNECT", "127.0.0.1:1", "ZooKeeper mode is not supported"],
])(
  "%s is refused before anything is written",
  async (name, value, message) => {
    const env = { [name]: value, KAFKA_LOG_DIRS: join(root, name), CLUSTER_ID: "MkU3OEVBNTcwNTJENDM2Qg" };
    const node = Program.start([process.execPath, MAIN, "serve", "--from-environment", "--port", "0"], { env });
    expect((await node.waitFor(/^millrace(:| ready).*/m, 120_000))[0]).toContain(message);
    expect(existsSync(env.KAFKA_LOG_DIRS)).toBe(false);
  },
  300_000,
);

test("with the image's variables, a JAAS file and the log.dirs of --config are used", async () => {
  const jaas = join(root, "jaas");
  const config = join(root, "config");
  const client = join(root, "client");
  const dir = join(root, "configured");
  const plain = "org.apache.kafka.common.security.plain.PlainLoginModule required";
  const address = `127.0.0.1:${freePort()}`;
  writeFileSync(jaas, `KafkaServer { ${plain} user_app="secret"; };`);
  writeFileSync(config, `log.dirs=${dir}\nlisteners=SASL_PLAINTEXT://${address}\nsasl.enabled.mechanisms=PLAIN`);
  writeFileSync(
    client,
    `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=${plain} username="app" password="secret";`,
  );
  const image = /^ENV (MILLRACE_DEFAULT_LOG_DIRS.*)$/m
    .exec(readFileSync(join(ROOT, "Dockerfile"), "utf8"))![1]!
    .replace("/var/lib", root);
  const command = [
    "env",
    ...image.split(" "),
    process.execPath,
    MAIN,
    "serve",
    "--from-environment",
    "--config",
    config,
  ];
  const node = Program.start(command, { env: { KAFKA_OPTS: `-Djava.security.auth.login.config=${jaas}` } });
  await node.waitFor(/^millrace ready/m, 120_000);
  await printed(["produce", "-b", address, "--command-config", client, "--topic", "t"], "record\n");
  expect(await node.stop()).toBe(0);
  expect(existsSync(join(dir, "t-0"))).toBe(true);
}, 300_000);

test("declared topics exist when the broker is ready, and one that cannot is reported", async () => {
  const port = String(freePort());
  const dir = join(root, "declared");
  const serve = [process.execPath, MAIN, "serve", "--dir", dir, "--port", port, "--page-port", "off"];
  for (const list of ["orders:3:1:compact,wide:1:2", "orders:5:1"]) {
    const node = Program.start([...serve, "--create-topics", list]);
    await node.waitFor(/^millrace ready/m, 120_000);
    const described = await printed(["topics", "-b", `127.0.0.1:${port}`, "--describe"]);
    expect(described).toMatch(/orders.*PartitionCount: 3.*cleanup.policy=compact/);
    expect(/a declared topic was not created topic=wide/.test(node.output)).toBe(list.includes("wide"));
    expect(await node.stop()).toBe(0);
  }
}, 300_000);

test("--write-config replaces only a file of its own, and creates no data directory", async () => {
  const file = join(root, "written.properties");
  const dir = join(root, "unused");
  const write = (): Promise<RunResult> =>
    run([process.execPath, MAIN, "serve", "--from-environment", "--write-config", file], {
      env: { KAFKA_LOG_DIRS: dir },
    });
  expect([(await write()).code, (await write()).code, existsSync(dir)]).toEqual([0, 0, false]);
  expect(readFileSync(file, "utf8")).toContain(`log.dirs=${dir}`);
  writeFileSync(file, "mine");
  expect([(await write()).code, readFileSync(file, "utf8")]).toEqual([1, "mine"]);
}, 300_000);

/** Stands in for systemd. It uses Python because Bun has no Unix datagram sockets. */
const HEARS = `import socket, sys
heard = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
heard.bind(sys.argv[1])
print("listens", flush=True)
while True: print(heard.recv(4096).decode(), flush=True)`;

const CAN_NOTIFY = hasProgram("systemd-notify") && hasProgram("python3");

test.skipIf(!CAN_NOTIFY).each(["broker", "controller"])(
  "systemd is told when a %s is ready",
  async (role) => {
    const socket = join(root, `${role}.socket`);
    const address = `127.0.0.1:${freePort()}`;
    const systemd = Program.start(["python3", "-c", HEARS, socket]);
    await systemd.waitFor(/listens/, 120_000);
    const ofRole =
      role === "broker"
        ? { KAFKA_LISTENERS: `PLAINTEXT://${address}` }
        : {
            KAFKA_LISTENERS: `CONTROLLER://${address}`,
            KAFKA_PROCESS_ROLES: role,
            KAFKA_NODE_ID: "1",
            KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
            KAFKA_CONTROLLER_QUORUM_VOTERS: `1@${address}`,
          };
    const env = { NOTIFY_SOCKET: socket, KAFKA_LOG_DIRS: join(root, role), ...ofRole };
    const node = Program.start([process.execPath, MAIN, "serve", "--from-environment"], { env });
    await node.waitFor(/^millrace ready/m, 120_000);
    await systemd.waitFor(new RegExp(`READY=1\nSTATUS=${role} 1`), 120_000);
    expect(await node.stop()).toBe(0);
  },
  300_000,
);

test.skipIf(!hasProgram("systemd-analyze"))(
  "systemd has no complaint about the unit",
  async () => {
    const unit = join(root, "millrace.service");
    writeFileSync(
      unit,
      readFileSync(join(ROOT, "deploy/systemd/millrace.service"), "utf8").replace(
        "/usr/local/bin/millrace",
        process.execPath,
      ),
    );
    expect((await run(["systemd-analyze", "verify", unit])).stderr).not.toContain("millrace.service");
  },
  300_000,
);

test("a restart reports variables that the stored data contradicts, and does not format beside a metadata log", async () => {
  const dir = join(root, "stored");
  const start = async (variables: Record<string, string>): Promise<string> => {
    const env = {
      KAFKA_LOG_DIRS: dir,
      CLUSTER_ID: "MkU3OEVBNTcwNTJENDM2Qg",
      KAFKA_CFG_LISTENERS: `SASL_PLAINTEXT://127.0.0.1:${freePort()}`,
      KAFKA_CLIENT_PASSWORDS: "bitnami",
      ...variables,
    };
    const node = Program.start([process.execPath, MAIN, "serve", "--from-environment"], { env });
    await node.waitFor(/^millrace(:| ready)/m, 120_000);
    await node.stop();
    return node.output;
  };
  expect(await start({})).not.toContain("SCRAM");
  const output = await start({
    KAFKA_CLIENT_USERS: "app",
    KAFKA_CLIENT_PASSWORDS: "made-up",
    CLUSTER_ID: "5L6g3nShT-eMCtK--X86sw",
  });
  expect(output).toContain('the stored SCRAM user "user" still has the published default password');
  expect(output).toContain('the password of "app" in the variables is not its stored SCRAM password');
  expect(output).toContain("belongs to the cluster MkU3OEVBNTcwNTJENDM2Qg");
  rmSync(join(dir, "meta.properties"));
  expect(await start({})).toContain("restore it");
  expect(existsSync(join(dir, "meta.properties"))).toBe(false);
}, 300_000);
