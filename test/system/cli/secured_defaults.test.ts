/** Once security is on, no default lets anybody in without a login. */
import { afterAll, afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Op, ZkError } from "../../../engine/zookeeper/wire/protocol.ts";
import { USERS, connectAt, credentials } from "../../support/broker/secured.ts";
import { MAIN, printed } from "../../support/cli/harness.ts";
import { Program, freePort, mustRun } from "../../support/programs/process.ts";
import { SERVER_ENTRY } from "../../support/programs/server_entry.ts";
import { untilMatch } from "../../support/remedies/operated_node.ts";
import { ZooClient } from "../../support/zookeeper/client.ts";

const TIMEOUT_MS = 180_000;
const READY = "millrace ready";

const root = mkdtempSync(join(tmpdir(), "millrace-secured-defaults-"));
const started: Program[] = [];
afterEach(() => Promise.all(started.splice(0).map((node) => node.stop())));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function newFolder(): string {
  return mkdtempSync(join(root, "folder-"));
}

function fileOf(...lines: string[]): string {
  const path = join(newFolder(), "settings");
  writeFileSync(path, `${lines.join("\n")}\n`);
  return path;
}

/** Resolves when the node is ready or has refused to start. */
async function serve(flags: readonly string[], env: Record<string, string> = {}, cwd = root): Promise<Program> {
  const node = Program.start([process.execPath, SERVER_ENTRY, "serve", "--page-port", "off", ...flags], { cwd, env });
  started.push(node);
  await node.waitFor(/^millrace(:| ready).*\n/m, TIMEOUT_MS);
  return node;
}

function withSasl(port: number): string[] {
  const config = fileOf(
    `listeners=SASL_PLAINTEXT://127.0.0.1:${port}`,
    "sasl.enabled.mechanisms=PLAIN",
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=${USERS.replace("\n", "")}`,
  );
  return ["--config", config, "--dir", newFolder()];
}

test(
  "/metrics names topics and groups only to a scraper with the token",
  async () => {
    const port = freePort();
    const metricsPort = freePort();
    const token = "a-token-that-is-made-up";
    await serve([...withSasl(port), "--metrics-port", String(metricsPort)], { MILLRACE_METRICS_TOKEN: token });
    const login = Object.entries(credentials("PLAIN", "node", "n")).map(([name, value]) => `${name}=${value}`);
    const client = fileOf("security.protocol=SASL_PLAINTEXT", ...login);
    const at = ["--topic", "merger", "-b", `127.0.0.1:${port}`, "--command-config", client];
    await mustRun([process.execPath, MAIN, "produce", ...at], { input: "one\n" });
    const reading = ["--group", "layoffs", "--from-beginning", "--exit-at-end"];
    await mustRun([process.execPath, MAIN, "consume", ...at, ...reading]);
    const get = (path: string, headers: Record<string, string> = {}): Promise<Response> =>
      fetch(`http://127.0.0.1:${metricsPort}${path}`, { headers });

    const open = await (await get("/metrics")).text();
    expect(open).not.toMatch(/merger|layoffs/);
    expect(open).toContain("kafka_server_replicamanager_underreplicatedpartitions 0");
    const whole = await (await get("/metrics", { authorization: `Bearer ${token}` })).text();
    expect(whole).toContain('consumergroup="layoffs",topic="merger"');
    expect((await get("/metrics", { authorization: "Bearer another-token" })).status).toBe(401);
    for (const path of ["/health", "/livez", "/readyz", "/readyz?strict"]) expect((await get(path)).status).toBe(200);
  },
  TIMEOUT_MS,
);

test(
  "the znodes of a secured node need a login",
  async () => {
    const zooPort = freePort();
    const flags = [...withSasl(freePort()), "--zookeeper-port", String(zooPort)];
    expect((await serve(flags)).output).toContain("anybody could read and write the znodes");
    const jaas = fileOf('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app="made-up"; };');
    const users = `java.security.auth.login.config=${jaas}`;
    expect((await serve([...flags, "--zookeeper-config", fileOf(users)])).output).toContain("anybody could read");

    const errorWith = async (...settings: string[]): Promise<number> => {
      const node = await serve([...flags, "--zookeeper-config", fileOf(...settings)]);
      // The port may open after the ready line.
      const error = await untilMatch(async () => {
        const client = await ZooClient.connect(zooPort);
        return String((await client.read(Op.EXISTS, "/").finally(() => client.drop())).error);
      }, /\d/);
      await node.stop();
      return Number(error);
    };
    expect(await errorWith(users, "sessionRequireClientSASLAuth=true")).toBe(ZkError.SASL_REQUIRED);
    expect(await errorWith("sessionRequireClientSASLAuth=false")).toBe(ZkError.OK);
  },
  TIMEOUT_MS,
);

test(
  "a secured directory is not served without security, until the file that the error names is deleted",
  async () => {
    const home = newFolder();
    await mustRun([process.execPath, MAIN, "secure"], { cwd: home });
    await (await serve(["--port", "0"], {}, home)).stop();
    const elsewhere = ["--port", "0", "--dir", join(home, "data")];
    const tuned = await serve([...elsewhere, "--config", fileOf("num.partitions=3")], {}, home);
    expect(tuned.output).toContain("is secured");
    const { output } = await serve(elsewhere);
    expect(output).toContain("is secured");
    expect(await printed(["check", join(home, "data")])).not.toContain("millrace.secured");

    const own = await serve([...elsewhere, "--config", fileOf("listeners=PLAINTEXT://127.0.0.1:0")]);
    expect(own.output).toContain(READY);
    await own.stop();
    rmSync(/delete (\S+millrace\.secured)/.exec(output)![1]!);
    expect((await serve(elsewhere)).output).toContain(READY);
  },
  TIMEOUT_MS,
);

test(
  "a directory that has data is secured as soon as millrace secure has run",
  async () => {
    const flags = ["--port", "0", "--dir", newFolder()];
    await (await serve(flags)).stop();
    await printed(["secure", newFolder(), "--dir", flags[3]!]);
    expect((await serve(flags)).output).toContain("is secured");
  },
  TIMEOUT_MS,
);

test(
  "a stored SCRAM user with Bitnami's published password logs in only while the variables ask for that password",
  async () => {
    const port = freePort();
    const env = { KAFKA_LOG_DIRS: newFolder(), KAFKA_CFG_LISTENERS: `SASL_PLAINTEXT://127.0.0.1:${port}` };
    const login = { "security.protocol": "SASL_PLAINTEXT", ...credentials("SCRAM-SHA-256", "user", "bitnami") };
    const logIn = async (): Promise<void> => (await connectAt(port, login)).close();
    const first = await serve(["--from-environment"], { ...env, KAFKA_CLIENT_PASSWORDS: "bitnami" });
    await logIn();
    await first.stop();
    await serve(["--from-environment"], { ...env, KAFKA_CLIENT_USERS: "app", KAFKA_CLIENT_PASSWORDS: "made-up" });
    await expect(logIn()).rejects.toThrow(/uthenticat/);
  },
  TIMEOUT_MS,
);
