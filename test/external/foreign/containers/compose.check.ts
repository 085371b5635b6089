/** Compose files in the style of three Kafka images run with Millrace's, and a client reaches their published ports. */
import { afterAll, afterEach, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { certificatePath } from "../../../support/certificates.ts";
import { ContainerHost, whyNoCompose } from "../../../support/containers/container_host.ts";
import { IMAGE } from "../../../support/containers/image.ts";
import { run } from "../../../support/programs/process.ts";
import type { RunResult } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";

const ROOT = join(import.meta.dir, "../../../..");
const TIMEOUT_MS = 600_000;
/** Besides the Bun that is compiled into it. */
const IMAGE_BYTES_MAX = 92_000_000;
const RECORDS = Array.from({ length: 50 }, (_, index) => `record ${index} ${"x".repeat(200)}`).sort();

const whyNot = whyNoCompose() ?? (Bun.which("kcat") === null ? "no kcat on this machine" : null);
if (whyNot !== null) console.error(`skipped: compose files: ${whyNot}`);

let host: ContainerHost;

/** One compose project. The current one is removed after each test. */
class Project {
  static current: Project | null = null;
  readonly #flags: readonly string[];
  variables: Record<string, string> = { CERTIFICATES: dirname(certificatePath("server")) };

  constructor(name: string, files = [join(import.meta.dir, "setups", name, "compose.yaml")]) {
    this.#flags = ["--project-name", name, ...files.flatMap((file) => ["--file", file])];
    Project.current = this;
  }

  run(...args: string[]): Promise<RunResult> {
    return host.compose([...this.#flags, ...args], this.variables);
  }

  async must(...args: string[]): Promise<string> {
    const { code, stderr, stdout } = await this.run(...args);
    if (code !== 0) throw new Error(`compose ${args.join(" ")}: exit ${code}\n${stderr}\n${await this.logs()}`);
    return stdout;
  }

  up(...services: string[]): Promise<string> {
    return this.must("up", "--wait", "--no-build", "--pull", "never", ...services);
  }

  async logs(): Promise<string> {
    const { stderr, stdout } = await this.run("logs");
    return stdout + stderr;
  }
}

function kcat(client: readonly string[], args: readonly string[], input = ""): Promise<RunResult> {
  return run([...host.inside, "kcat", ...client, ...args], { input, timeoutMs: 120_000 });
}

function clientOf(address: string, settings: Record<string, string> = {}): string[] {
  return ["-b", address, ...Object.entries(settings).flatMap(([name, value]) => ["-X", `${name}=${value}`])];
}

function login(protocol: string, mechanism: string, user: string, password = `${user}-secret`): Record<string, string> {
  const trust = protocol.endsWith("SSL") ? { "ssl.ca.location": certificatePath("authority.pem") } : {};
  const account = { "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password };
  return { "security.protocol": protocol, ...account, ...trust };
}

async function produce(client: readonly string[], topic: string, ...flags: string[]): Promise<void> {
  const { code, stderr } = await kcat(client, ["-P", "-t", topic, ...flags], RECORDS.join("\n"));
  expect(code, stderr).toBe(0);
}

async function expectRecords(client: readonly string[], topic: string, flags = ["-C", "-t", topic]): Promise<void> {
  const { stderr, stdout } = await kcat(client, ["-q", "-e", "-X", "auto.offset.reset=earliest", ...flags]);
  expect(stdout.trim().split("\n").sort(), stderr).toEqual(RECORDS);
}

async function expectRefused(client: readonly string[], reason: RegExp): Promise<void> {
  const { code, stderr } = await kcat(client, ["-L", "-m", "1"]);
  expect(code).not.toBe(0);
  expect(stderr).toMatch(reason);
}

describe.skipIf(whyNot !== null)("the image", () => {
  beforeAll(async () => {
    host = await ContainerHost.start();
  }, 1_800_000);
  afterEach(async () => {
    await Project.current?.run("kill");
    await Project.current?.run("down", "--volumes");
    Project.current = null;
  }, TIMEOUT_MS);
  afterAll(() => host?.stop(), TIMEOUT_MS);

  test(
    "apache/kafka: three nodes with declared topics keep their records when the containers are replaced",
    async () => {
      const project = new Project("apache");
      await project.up();
      const client = clientOf("127.0.0.1:29094", login("SASL_PLAINTEXT", "PLAIN", "app"));
      const leaders = async (): Promise<string[]> =>
        (await kcat(client, ["-L", "-t", "orders"])).stdout.match(/leader \d(?=, replicas: \d,\d,\d)/g) ?? [];
      await until("the declared topic exists", async () => (await leaders()).length === 6);
      expect(new Set(await leaders()).size).toBe(3);
      await produce(client, "orders");
      await expectRefused(clientOf("127.0.0.1:39094", login("SASL_PLAINTEXT", "PLAIN", "app", "wrong")), /uthenticat/);
      expect(await project.logs()).not.toContain("unknown property");
      await project.must("kill");
      await project.must("down");
      await project.up();
      await expectRecords(client, "orders");
    },
    TIMEOUT_MS,
  );

  test(
    "confluentinc/cp-kafka: an init job creates the topic that a client with a certificate uses",
    async () => {
      const project = new Project("confluent");
      await project.must("up", "--detach", "--pull", "never");
      expect(await host.podman.must("wait", "confluent-init-1"), await project.logs()).toBe("0");
      const tls = { "security.protocol": "SSL", "ssl.ca.location": certificatePath("authority.pem") };
      const own = certificatePath("client.pem");
      const client = clientOf("127.0.0.1:9093", { ...tls, "ssl.certificate.location": own, "ssl.key.location": own });
      await produce(client, "orders");
      await expectRefused(clientOf("127.0.0.1:9093", tls), /certificate required|Disconnected|SSL/);
      await project.must("down");
      await project.up("broker");
      await expectRecords(client, "orders");
      const tooMany = await project.run("exec", "-T", "broker", "cub", "kafka-ready", "-b", "broker:29092", "2", "0");
      expect([tooMany.code, tooMany.stderr]).toEqual([1, expect.stringContaining("of 2 brokers")]);
    },
    TIMEOUT_MS,
  );

  test(
    "bitnami/kafka: its users log in over TLS, and its volume needs its user id",
    async () => {
      const project = new Project("bitnami");
      project.variables["RUN_AS"] = "1001:0";
      await project.up();
      const client = (...account: [string, string, string?]): string[] =>
        clientOf("127.0.0.1:9094", login("SASL_SSL", ...account));
      await produce(client("SCRAM-SHA-512", "app"), "orders");
      await expectRefused(client("PLAIN", "user", "bitnami"), /uthenticat/);
      expect(await project.logs()).not.toMatch(/unknown property|default password|-secret/);
      await project.must("down");

      project.variables["RUN_AS"] = "1000";
      await project.must("up", "--detach", "--pull", "never");
      expect(await host.podman.must("wait", "bitnami-kafka-1")).toBe("1");
      expect(await project.logs()).toContain('add user: "1001:0"');

      project.variables["RUN_AS"] = "1001:0";
      await project.up();
      await expectRecords(client("PLAIN", "audit"), "orders");
      const files = ["/bitnami/kafka/first_start.log", "/bitnami/kafka/data/meta.properties"];
      const text = await project.must("exec", "-T", "kafka", "cat", ...files);
      expect(text.match(/^(ran|cluster\.id=.*|node\.id=.*)$/gm)?.sort()).toEqual([
        "cluster.id=abcdefghijklmnopqrstuv",
        "node.id=0",
        "ran",
      ]);
    },
    TIMEOUT_MS,
  );

  test(
    "bitnami/kafka: two brokers replicate over SASL, and serve a consumer group",
    async () => {
      await new Project("bitnami_cluster").up();
      const client = clientOf("127.0.0.1:19094", login("SASL_PLAINTEXT", "SCRAM-SHA-256", "app"));
      await produce(client, "orders");
      await expectRecords(client, "orders", ["-G", "readers", "orders"]);
    },
    TIMEOUT_MS,
  );

  test(
    "any user, a read-only root and flags of one's own: every codec works, and the volume keeps the data",
    async () => {
      const project = new Project("locked");
      await project.up();
      const client = clientOf("127.0.0.1:19092");
      const codecs = ["gzip", "snappy", "lz4", "zstd"];
      for (const [index, codec] of codecs.entries()) {
        // A broker that compresses anew needs the codecs' libraries, not only the native one.
        const create = ["--create", "--topic", codec, "--config", `compression.type=${codecs.at(index - 1)}`];
        await host.podman.must("exec", "locked-kafka-1", "millrace", "topics", "-b", "127.0.0.1:19092", ...create);
        await produce(client, codec, "-z", codec);
      }
      const logs = await project.logs();
      expect(logs).toContain("native=cc");
      expect(logs).not.toMatch(/unknown property|cannot load/);
      await project.must("down");
      await project.up();
      for (const codec of codecs) await expectRecords(client, codec);
    },
    TIMEOUT_MS,
  );

  test(
    "the repository's compose.yaml survives the loss of a node",
    async () => {
      const override = join(host.podman.folder, "image.yaml");
      const services = Object.fromEntries([1, 2, 3].map((id) => [`millrace-${id}`, { image: IMAGE }]));
      writeFileSync(override, JSON.stringify({ services }));
      const project = new Project("repository", [join(ROOT, "compose.yaml"), override]);
      await project.up();
      await produce(clientOf("127.0.0.1:19092"), "orders");
      await project.must("stop", "millrace-1");
      await expectRecords(clientOf("127.0.0.1:29092"), "orders");
    },
    TIMEOUT_MS,
  );

  test.each([
    ["apache/kafka", "/etc/kafka/docker/run"],
    [
      "confluentinc/cp-kafka",
      "source /etc/confluent/docker/bash-config; echo '' > /etc/confluent/docker/ensure; " +
        `echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" ` +
        "-c /etc/kafka/kafka.properties' >> /etc/confluent/docker/configure; " +
        "/etc/confluent/docker/configure; test -f /var/lib/millrace/meta.properties; /etc/confluent/docker/launch",
    ],
  ])(
    "a start script like that of Testcontainers for %s prints the line that it waits for",
    async (_, start) => {
      const script = `set -e; export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:32001; ${start}`;
      const flags = ["--detach", "--publish", "127.0.0.1:32001:9092", "--env", "KAFKA_LISTENERS=PLAINTEXT://:9092"];
      const id = await host.podman.must("run", ...flags, IMAGE, "bash", "-c", script);
      await until("the ready line", async () => {
        const { stderr, stdout } = await host.podman.run("logs", id);
        expect(stderr).not.toMatch(/^(millrace:|bash:)/m);
        return stdout.includes("Transitioning from RECOVERY to RUNNING");
      });
      await produce(clientOf("127.0.0.1:32001"), "orders");
      await host.podman.must("rm", "--force", "--time", "0", id);
    },
    TIMEOUT_MS,
  );

  test(
    "KAFKA_MACHINE_BROKERS runs two brokers on published ports, and a stop ends both cleanly",
    async () => {
      const ports = [9092, 9192].flatMap((port) => ["--publish", `127.0.0.1:${port}:${port}`]);
      const env = ["--env", "KAFKA_MACHINE_BROKERS=2", "--env", "KAFKA_NUM_PARTITIONS=4"];
      const id = await host.podman.must("run", "--detach", ...ports, ...env, IMAGE);
      await until("the health check", async () => (await host.podman.run("healthcheck", "run", id)).code === 0);
      const client = clientOf("127.0.0.1:9192");
      await produce(client, "orders", "-X", "sticky.partitioning.linger.ms=0");
      expect(new Set((await kcat(client, ["-L", "-t", "orders"])).stdout.match(/leader \d+/g)).size).toBe(2);
      await expectRecords(client, "orders");
      await host.podman.must("stop", "--time", "90", id);
      expect(await host.podman.must("wait", id)).toBe("0");
      await host.podman.must("rm", "--volumes", id);
    },
    TIMEOUT_MS,
  );

  test(
    "variables with dots and hyphens are read, and a config folder that cannot be entered is refused",
    async () => {
      const start = (...args: string[]): Promise<RunResult> =>
        host.podman.run("run", "--rm", "--network", "none", ...args);
      const env = ["--env", "KAFKA_CFG_NUM.PARTITIONS=7", "--env", "KAFKA_LISTENER_NAME_A-B_SSL_CLIENT_AUTH=required"];
      const written = "millrace serve --write-config /tmp/written 2>/dev/null; cat /tmp/written";
      const { stdout } = await start(...env, IMAGE, "bash", "-c", written);
      expect(stdout.split("\n")).toEqual(
        expect.arrayContaining(["num.partitions=7", "listener.name.a-b.ssl.client.auth=required"]),
      );
      const closed = mkdtempSync(join(host.podman.folder, "closed-"));
      const refused = await start("--volume", `${closed}:/mnt/shared/config`, IMAGE, "--write-config", "/tmp/written");
      expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining("/mnt/shared/config")]);
    },
    TIMEOUT_MS,
  );

  test(
    "no program of the image hides a Millrace command, every program loads, and the image is small",
    async () => {
      const main = readFileSync(join(ROOT, "engine/cli/main.ts"), "utf8");
      const commands = Array.from(main.matchAll(/^ {2}"?([a-z-]+)"?: async/gm), ([, name]) => name!);
      expect(commands).toContain("serve");
      const script = `for name; do command -v $name; done; ldd /usr/bin/* /usr/sbin/* 2>&1 | grep 'not found'; true`;
      const runImage = (...args: string[]): Promise<string> =>
        host.podman.must("run", "--rm", "--network", "none", IMAGE, ...args);
      expect(await runImage("sh", "-c", script, "sh", ...commands)).toBe("/usr/bin/groups");
      expect(await runImage("groups", "--help")).toContain("millrace groups");
      const imageBytes = Number(await host.podman.must("inspect", "--format", "{{.Size}}", IMAGE));
      expect(imageBytes - statSync(process.execPath).size).toBeLessThan(IMAGE_BYTES_MAX);
    },
    TIMEOUT_MS,
  );
});
