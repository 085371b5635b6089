/** Runs the docs/develop/clients.md examples on a plain broker and a `millrace secure` one, changing only the port. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PAGE_TIMEOUT_MS, ROOT, blocksOf, readPage } from "../../support/docs/pages.ts";
import { kafkaTool, whyNoKafka } from "../../support/kafka/kafka.ts";
import { MAIN, Millrace } from "../../support/programs/millrace.ts";
import { whyNoPrograms } from "../../support/programs/obtained.ts";
import { Program, mustRun } from "../../support/programs/process.ts";
import { franzGo, franzGoSource } from "../conformance/franz_go/suite.ts";
import { confluentKafka, python } from "../conformance/python/suite.ts";

interface Example {
  readonly heading: string;
  readonly language: string;
  readonly file: string;
  /** The reason to skip the example, or null if the client is available. */
  readonly whyNot: string | null;
  /** Runs the file in the working directory `cwd`, and returns what it printed. */
  run(file: string, cwd: string): Promise<string>;
}

const PAGE = readPage("docs/develop/clients.md");
/** The comments that the page's snippets replace, in their order. */
const PLACEHOLDER = /(?:\/\/|#) security \w+/g;
const RUN_TIMEOUT_MS = 180_000;

async function printed(command: readonly string[], cwd: string): Promise<string> {
  return (await mustRun(command, { cwd, timeoutMs: RUN_TIMEOUT_MS })).stdout;
}

const EXAMPLES: readonly Example[] = [
  {
    heading: "Java",
    language: "java",
    file: "Example.java",
    whyNot: whyNoKafka(),
    run: async (file, cwd) => (await kafkaTool(file, [], { cwd, timeoutMs: RUN_TIMEOUT_MS })).stdout,
  },
  {
    heading: "KafkaJS",
    language: "js",
    file: "example.mjs",
    whyNot: whyNoPrograms(["node"]),
    run: (file, cwd) => printed(["node", file], cwd),
  },
  {
    heading: "Python",
    language: "python",
    file: "example.py",
    whyNot: await confluentKafka.obtain(console.error),
    run: (file, cwd) => printed([python(), file], cwd),
  },
  {
    heading: "Go",
    language: "go",
    file: "main.go",
    whyNot: whyNoPrograms(["go"]) ?? (await franzGo.obtain(console.error)),
    run: async (file, cwd) => {
      await printed(["go", "build", "-o", join(cwd, "example"), file], franzGoSource());
      return printed([join(cwd, "example")], cwd);
    },
  },
  {
    heading: "kcat",
    language: "sh",
    file: "example.sh",
    whyNot: whyNoPrograms(["kcat"]),
    run: (file, cwd) => printed(["timeout", "120", "sh", "-e", file], cwd),
  },
];
for (const { heading, whyNot } of EXAMPLES) {
  if (whyNot !== null) console.error(`skipped: the ${heading} example of docs/develop/clients.md: ${whyNot}`);
}

function sourceOf({ heading, language }: Example, isSecured: boolean): string {
  const section = PAGE.split(/^## /m).find((text) => text.startsWith(`${heading}\n`))!;
  const [program, ...snippets] = blocksOf(section, language).map(({ text }) => text);
  expect(program!.match(PLACEHOLDER)).toHaveLength(snippets.length);
  return isSecured ? program!.replaceAll(PLACEHOLDER, () => snippets.shift()!) : program!;
}

const root = mkdtempSync(join(tmpdir(), "millrace-clients-"));
symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
afterAll(async () => {
  await Program.killAll();
  rmSync(root, { recursive: true, force: true });
});

/** Each example gets its own broker, so it starts with a fresh topic and group, as a reader would. */
async function startBroker(cwd: string, isSecured: boolean): Promise<Millrace> {
  const dataDir = join(cwd, "data");
  const args = ["--page-port", "off", "--set", "group.initial.rebalance.delay.ms=0"];
  if (!isSecured) return Millrace.start({ dataDir, args });
  const config = ["--config", join(root, "secure/server.properties"), "--set", "listeners=SASL_SSL://127.0.0.1:0"];
  const broker = await Millrace.start({ dataDir, hasListeners: true, args: [...config, ...args] });
  const asAdmin = `--bootstrap-server ${broker.address} --command-config secure/client.properties`;
  const setUp = blocksOf(PAGE, "sh")[0]!.text.replaceAll(
    /^npx millrace (\w+)/gm,
    (_, command: string) => `"$0" "$1" ${command} ${asAdmin}`,
  );
  await printed(["sh", "-e", "-c", setUp, process.execPath, MAIN], root);
  copyFileSync(join(root, "secure/ca.pem"), join(cwd, "ca.pem"));
  return broker;
}

function newFolder(name: string): string {
  mkdirSync(join(root, name));
  return join(root, name);
}

describe("docs/develop/clients.md", () => {
  beforeAll(() => printed([process.execPath, MAIN, "secure"], root), PAGE_TIMEOUT_MS);

  test("has no client that is not run here", () => {
    expect([...PAGE.matchAll(/^## (.*)/gm)].map((match) => match[1])).toEqual(EXAMPLES.map(({ heading }) => heading));
  });

  for (const example of EXAMPLES) {
    test.skipIf(example.whyNot !== null).each(["plain", "secured"])(
      `${example.heading}, %s`,
      async (kind) => {
        const cwd = newFolder(`${example.language}-${kind}`);
        const broker = await startBroker(cwd, kind === "secured");
        const file = join(cwd, example.file);
        writeFileSync(
          file,
          sourceOf(example, kind === "secured").replaceAll("localhost:9092", `localhost:${broker.port}`),
        );
        expect(await example.run(file, cwd)).toBe(`hello from ${example.heading}\n`);
        await broker.stop();
      },
      PAGE_TIMEOUT_MS,
    );
  }

  test(
    "the properties file works with --command-config",
    async () => {
      const cwd = newFolder("properties");
      const broker = await startBroker(cwd, true);
      writeFileSync(join(cwd, "alice.properties"), blocksOf(PAGE, "properties")[0]!.text);
      const flags = ["--bootstrap-server", broker.address, "--command-config", "alice.properties", "--topic", "events"];
      await mustRun([process.execPath, MAIN, "produce", ...flags], { cwd, input: "hello\n" });
      const consume = [process.execPath, MAIN, "consume", ...flags, "--from-beginning", "--exit-at-end"];
      expect(await printed(consume, cwd)).toBe("hello\n");
      await broker.stop();
    },
    PAGE_TIMEOUT_MS,
  );
});
