/** Tests the commands against a broker that requires password authentication from its first start. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { TRUST, credentials } from "../../support/broker/secured.ts";
import { servingWorld } from "../../support/broker/serving.ts";
import { certificatePath } from "../../support/certificates.ts";
import { millrace, printed } from "../../support/cli/harness.ts";

const world = servingWorld();

function properties(name: string, texts: Readonly<Record<string, string>>): string {
  const path = join(world.root, `${name}.properties`);
  writeFileSync(path, formatProperties(Object.entries(texts)));
  return path;
}

const client = (user: string, password: string) =>
  properties(user, { "security.protocol": "SASL_SSL", ...TRUST, ...credentials("SCRAM-SHA-512", user, password) });

test("users of --add-scram are there before anybody else, and make others", async () => {
  const dir = world.newFolder();
  const config = properties("server", {
    listeners: "CLIENTS://127.0.0.1:0",
    "listener.security.protocol.map": "CLIENTS:SASL_SSL",
    "log.dirs": dir,
    "ssl.keystore.type": "PEM",
    "ssl.keystore.location": certificatePath("server"),
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
  });
  await printed([
    "format",
    "--config",
    config,
    "--add-scram",
    "SCRAM-SHA-512=[name=admin,password=first,iterations=5000]",
  ]);
  const serving = world.serve("--config", config);
  const at = ["--bootstrap-server", `127.0.0.1:${await serving.ready()}`];
  const admin = [...at, "--command-config", client("admin", "first")];
  await printed(["topics", ...admin, "--create", "--topic", "t"]);
  await printed(["produce", ...admin, "--topic", "t"], "hello\n");
  expect(await printed(["consume", ...admin, "--topic", "t", "--from-beginning", "--exit-at-end"])).toBe("hello\n");

  for (const load of ["produce", "latency", "fetch"]) {
    const shortly = ["--records", "500", "--fill", "4m", "--json"];
    const measured = await printed(["bench", load, ...admin, ...shortly]);
    expect(JSON.parse(measured).result.check.problem).toBeNull();
  }

  await printed(["configs", ...admin, "--alter", "--user", "dave", "--add-config", "SCRAM-SHA-512=[password=second]"]);
  const dave = [...at, "--command-config", client("dave", "second")];
  expect(await printed(["configs", ...dave, "--describe", "--entity-type", "users"])).toBe(
    "SCRAM credential configs for user-principal 'admin' are SCRAM-SHA-512=iterations=5000\n" +
      "SCRAM credential configs for user-principal 'dave' are SCRAM-SHA-512=iterations=4096\n",
  );
  await printed(["configs", ...admin, "--alter", "--user", "dave", "--delete-config", "SCRAM-SHA-512"]);
  const gone = await millrace(["topics", ...dave, "--list"]);
  expect(gone).toMatchObject({ code: 1, out: "" });
  expect(gone.error).toContain("invalid credentials");
  const plain = await millrace(["topics", ...at, "--list"]);
  expect(plain).toMatchObject({ code: 1, out: "" });
  expect(plain.error).toContain("--command-config");
  expect(serving.error).not.toMatch(/first|second/);
}, 120_000);

test.each([
  ["SCRAM-SHA-512=[name=a]", "add password=SECRET"],
  ["SCRAM-SHA-512=[password=hidden]", "add name=NAME"],
  ["SCRAM-SHA-512=[name=a,password=hidden,iterations=1]", "a number from 4096"],
  ["SCRAM-SHA-512=[name=a,password=hid,den]", "no comma in a value"],
  ["PLAIN=[name=a,password=hidden]", "write it as 'SCRAM-SHA-512="],
])("--add-scram refuses %s, and does not repeat it", async (text, reason) => {
  const config = properties("new", { "log.dirs": world.newFolder() });
  const { code, error } = await millrace(["format", "--config", config, "--add-scram", text]);
  expect(code).not.toBe(0);
  expect(error).toContain(reason);
  expect(error).not.toContain("hid");
});

test("a listener whose key cannot be read starts nothing, and makes nothing", async () => {
  const serving = world.serve(
    "--dir",
    world.newFolder(),
    "--set",
    "listeners=SSL://127.0.0.1:0",
    "--set",
    "ssl.keystore.location=/none.pem",
  );
  expect(await serving.end()).toBe(1);
  expect(serving.error).toMatch(/^[^\n]*ssl.keystore.location=\/none.pem: it cannot be read \(ENOENT\)\n$/);
});
