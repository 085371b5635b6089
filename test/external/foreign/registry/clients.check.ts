/** Confluent's serializers for Python and JavaScript, and franz-go's client, use the registry unchanged. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { testBroker } from "../../../../engine/embed/testing/index.ts";
import type { TestBroker } from "../../../../engine/embed/testing/index.ts";
import { keepInCache, whyNoPrograms } from "../../../support/programs/obtained.ts";
import { mustFetch, mustRun } from "../../../support/programs/process.ts";

const PYTHON_PACKAGES = ["confluent-kafka[avro,json,protobuf]==2.16.2", "grpcio-tools==1.86.1"];
const NPM_PACKAGE = "@confluentinc/schemaregistry@1.10.1";
const GO_MODULE = "github.com/twmb/franz-go/pkg/sr@v1.9.0";
const timeoutMs = 600_000;

const WHY_NOT = whyNoPrograms(["python3", "node", "npm", "go"]);
if (WHY_NOT !== null) console.error(`skipped: the schema registry's clients: ${WHY_NOT}`);

const cacheName = (kind: string, packages: unknown) =>
  `registry-${kind}-${Bun.hash(JSON.stringify(packages)).toString(36)}`;

describe.skipIf(WHY_NOT !== null)("the schema registry's clients", () => {
  const cwd = mkdtempSync(join(tmpdir(), "millrace-registry-clients-"));
  const printed = async (command: string[], env = {}) => (await mustRun(command, { cwd, env, timeoutMs })).stdout;
  let broker: TestBroker;
  /** Of a broker that forwards. */
  let url: string;

  beforeAll(async () => {
    cpSync(join(import.meta.dir, "clients"), cwd, { recursive: true });
    const validated = { config: { "confluent.value.schema.validation": true } };
    broker = await testBroker({
      brokers: 2,
      registry: true,
      topics: { avro: validated, json: validated, protobuf: validated },
    });
    url = broker.registryUrls[broker.leaderOf("_schemas") % 2]!;
  });
  afterAll(async () => {
    await broker.close();
    rmSync(cwd, { recursive: true });
  });

  test(
    "Python",
    async () => {
      const venv = await keepInCache(cacheName("python", PYTHON_PACKAGES), async (folder) => {
        await mustRun(["python3", "-m", "venv", folder], { timeoutMs });
        await mustFetch([join(folder, "bin/python3"), "-m", "pip", "install", "--quiet", ...PYTHON_PACKAGES], {
          timeoutMs,
        });
      });
      const python = join(venv, "bin/python3");
      const outputs = ["--python_out=.", "--descriptor_set_out=order.desc", "--include_imports"];
      await printed([python, "-m", "grpc_tools.protoc", "-I.", ...outputs, "order.proto", "money.proto"]);
      expect(await printed([python, "serializers.py", broker.bootstrapServers, url])).toBe(
        "avro-value json-value money-avro money-json money.proto protobuf-value\n",
      );
    },
    2 * timeoutMs,
  );

  test(
    "JavaScript reads what Python wrote",
    async () => {
      const packages = await keepInCache(cacheName("npm", NPM_PACKAGE), async (folder) => {
        await mustFetch(["npm", "install", "--no-save", "--ignore-scripts", "--prefix", folder, NPM_PACKAGE], {
          cwd: folder,
          timeoutMs,
        });
      });
      const messages: Record<string, string> = {};
      for (const name of ["Avro", "Json", "Protobuf"]) {
        messages[name] = (await broker.records(name.toLowerCase(), { encoding: "base64" }))[0]!.value!;
      }
      const command = ["node", "serializers.cjs", url, "order.desc", JSON.stringify(messages)];
      expect(await printed(command, { NODE_PATH: join(packages, "node_modules") })).toBe(
        "Avro 250 größe true\nJson 250 größe true\nProtobuf 250 größe true\n",
      );
    },
    2 * timeoutMs,
  );

  test(
    "Go",
    async () => {
      await printed(["go", "mod", "init", "example"]);
      await mustFetch(["go", "get", GO_MODULE], { cwd, timeoutMs });
      expect((await printed(["go", "run", ".", url])).split("\n")).toEqual([
        "1 true",
        '[{GoMoney go/money 1}] ["GoMoney"]',
        "go-value 1",
        "PROTOBUF 3",
        "<nil> FULL <nil>",
        "false",
        "<nil> 900",
        "[1] [1]",
        "",
      ]);
    },
    2 * timeoutMs,
  );
});
