/** `millrace secure` sets up a broker that requires authentication and initially admits only the administrator. */
import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Program, freePort, mustRun, run } from "../../support/programs/process.ts";
import { MAIN, millrace, printed } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-secure-"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

const certificateOf = (text: string) => new X509Certificate(text.slice(text.indexOf("-----BEGIN CERTIFICATE")));

test("the files that it makes fit together, also after --renew while the broker runs", async () => {
  const dir = join(root, "secure");
  const port = String(freePort());
  await printed([
    "secure",
    dir,
    "--port",
    port,
    "--dir",
    join(root, "data"),
    "--host",
    "broker.example",
    "--host",
    "2001:db8::7",
  ]);
  const file = (name: string) => join(dir, name);
  for (const name of ["ca-key.pem", "server.pem", "server.properties", "client.properties"]) {
    expect(statSync(file(name)).mode & 0o777).toBe(0o600);
  }
  const broker = Program.start([process.execPath, MAIN, "serve", "--config", file("server.properties")]);
  await broker.waitFor(/^millrace ready/m, 60_000);
  const at = ["--bootstrap-server", `127.0.0.1:${port}`];
  const admin = [...at, "--command-config", file("client.properties")];
  await printed(["topics", "--create", "--topic", "t", ...admin]);
  expect((await millrace(["topics", "--list", ...at])).code).toBe(1);

  // Bob has only read permission, and authenticates with another mechanism.
  await printed([
    "configs",
    ...admin,
    "--alter",
    "--entity-type",
    "users",
    "--entity-name",
    "bob",
    "--add-config",
    "SCRAM-SHA-512=[password=b]",
  ]);
  await printed([
    "acls",
    ...admin,
    "--add",
    "--allow-principal",
    "User:bob",
    "--consumer",
    "--topic",
    "t",
    "--group",
    "*",
  ]);
  const bob = join(root, "bob.properties");
  const login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="b";';
  await Bun.write(
    bob,
    readFileSync(file("client.properties"), "utf8")
      .replace(/^sasl\.mechanism=.*$/m, "sasl.mechanism=SCRAM-SHA-512")
      .replace(/^sasl\.jaas\.config=.*$/m, `sasl.jaas.config=${login}`),
  );
  await printed(["produce", "--topic", "t", ...admin], "hello\n");
  const asBob = [...at, "--command-config", bob];
  expect(await printed(["consume", "--topic", "t", "--from-beginning", "--exit-at-end", ...asBob])).toBe("hello\n");
  expect((await millrace(["produce", "--topic", "t", ...asBob], "no\n")).error).toContain(
    "this user is not authorized",
  );

  const before = certificateOf(readFileSync(file("server.pem"), "utf8"));
  await printed(["secure", dir, "--renew"]);
  const after = certificateOf(readFileSync(file("server.pem"), "utf8"));
  expect(after.serialNumber).not.toBe(before.serialNumber);
  const authority = new X509Certificate(readFileSync(file("ca.pem")));
  for (const certificate of [before, after]) {
    expect(certificate.verify(authority.publicKey)).toBe(true);
    for (const host of ["broker.example", "localhost"]) expect(certificate.checkHost(host)).toBe(host);
    for (const ip of ["2001:db8::7", "127.0.0.1", "::1"]) expect(certificate.checkIP(ip)).toBe(ip);
    expect(certificate.checkHost("elsewhere.example")).toBeUndefined();
  }
  expect(await printed(["topics", "--list", ...admin])).toContain("t");
  expect(await broker.stop()).toBe(0);
}, 180_000);

test("the next start in the same folder uses them, and so do commands that name no broker", async () => {
  const here = { cwd: mkdtempSync(join(root, "here-")) };
  const command = [process.execPath, MAIN];
  const port = String(freePort());
  await mustRun([...command, "secure", "--port", port], here);
  const broker = Program.start([...command, "serve", "--port", port], here);
  await broker.waitFor(/--command-config secure\/client.properties/, 60_000);
  await mustRun([...command, "topics", "--create", "--topic", "t"], here);
  expect((await run([...command, "topics", "--list", "-b", `127.0.0.1:${port}`], here)).code).toBe(1);
  expect(await broker.stop()).toBe(0);
}, 180_000);

test.each([
  [["--user", "a b"], '--user a b: use letters, digits, ".", "_" and "-"'],
  [["--host", "broker:9092/x"], "--host broker:9092/x: give a name or an address, without a port"],
])("%p is refused, and nothing is made", async (flags, message) => {
  const dir = join(root, "never");
  expect((await millrace(["secure", dir, ...flags])).error).toContain(message);
  expect(() => statSync(dir)).toThrow();
});

test("a folder that holds something is left alone", async () => {
  const dir = join(root, "full");
  await Bun.write(join(dir, "server.pem"), "mine");
  expect((await millrace(["secure", dir])).error).toContain("is not empty");
  expect(readFileSync(join(dir, "server.pem"), "utf8")).toBe("mine");
});
