/**
 * Tests separate projects that install the package from its tarball and from a git URL: type checks, and a standalone
 * executable in an empty environment. Also checks how Apache Kafka treats a program's saved positions.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka as Client, logLevel } from "kafkajs";
import { openLog } from "../../../engine/embed/index.ts";
import { Kafka, whyNoKafka } from "../../support/kafka/kafka.ts";
import { writeManifest } from "../../support/programs/manifest.ts";
import { hasProgram, Program, run } from "../../support/programs/process.ts";

const ROOT = join(import.meta.dir, "../../..");
const TIMEOUT_MS = 600_000;
const LOOK_MS = 500;

const WHY_NOT =
  ["git", "npm"].filter((name) => !hasProgram(name)).map((name) => `no ${name} on this machine`)[0] ??
  (existsSync(join(ROOT, ".git")) ? null : "not a git checkout");
if (WHY_NOT !== null) console.error(`skipped: embedding in a program: ${WHY_NOT}`);
const WHY_NO_KAFKA = whyNoKafka();
if (WHY_NO_KAFKA !== null) console.error(`skipped: positions in Apache Kafka: ${WHY_NO_KAFKA}`);

let base = "";
beforeAll(() => {
  base = mkdtempSync(join(tmpdir(), "millrace-embedding-"));
});
afterAll(async () => {
  await Program.killAll();
  rmSync(base, { recursive: true, force: true });
}, TIMEOUT_MS);

async function must(command: readonly string[], cwd: string, env: Record<string, string> = {}): Promise<string> {
  const { code, stderr, stdout } = await run(command, { cwd, env, timeoutMs: TIMEOUT_MS });
  expect(code, `${command.join(" ")}\n${stdout}${stderr}`).toBe(0);
  return stdout;
}

/** Runs `bun init` in an empty directory and installs the package. */
async function newProject(name: string, source: string): Promise<string> {
  const folder = join(base, name);
  mkdirSync(folder);
  await must([process.execPath, "init", "-y"], folder);
  writeManifest(folder, JSON.parse(readFileSync(join(folder, "package.json"), "utf8")) as object);
  await must([process.execPath, "add", source], folder);
  return folder;
}

/** Programs in README.md and the docs. */
function examples(): string[] {
  const names = readdirSync(join(ROOT, "docs"), { recursive: true, encoding: "utf8" });
  const pages = [join(ROOT, "README.md"), ...names.map((name) => join(ROOT, "docs", name))];
  return pages
    .filter((path) => path.endsWith(".md"))
    .flatMap((path) => [...readFileSync(path, "utf8").matchAll(/^```ts\n([\s\S]*?)^```$/gm)])
    .map(([, text]) => text!)
    .filter((text) => text.includes('from "millrace"'));
}

/** Uses each exported type once, and checks that numeric values are plain numbers. */
const EVERYTHING = `
import { AppendAborted, DataDirectoryError, DiskFault, EmbeddedLog, KafkaError, UsageError } from "millrace";
import { openLog, startBroker } from "millrace";
import type { AppendOptions, BrokerAddress, CodecName, DirectoryOptions, EmbeddedBroker, EmbeddedHeader } from "millrace";
import type { EmbeddedRecord, FlushMode, LogFields, Logger, OpenLogOptions, Position, ReadOptions } from "millrace";
import type { RecordHeader, StartBrokerOptions, StoredBatch, StoredRecord } from "millrace";

const flush: FlushMode = "os";
const logger: Logger = console;
const directory: DirectoryOptions = { dir: "data", flush, logger, properties: { "num.partitions": 2 } };
const open: OpenLogOptions = { ...directory, topic: "t", config: { "retention.ms": -1 } };
const log: EmbeddedLog = await openLog(open);
const header: EmbeddedHeader = { key: "k", value: null };
const record: EmbeddedRecord = { value: "v", headers: [header] };
const codec: CodecName = "lz4";
const options: AppendOptions = { compression: codec, signal: AbortSignal.timeout(1000) };
const offset: number = await log.append([record, { key: new Uint8Array(1), value: null }], options);
const reading: ReadOptions = { from: offset, isolation: "committed" };
for await (const one of log.read(reading)) {
  const stored: StoredRecord = one;
  const headers: readonly RecordHeader[] = stored.headers;
  console.log(new Date(stored.timestamp), headers.length, stored.offset + 1);
}
for await (const batch of log.readBatches()) {
  const stored: StoredBatch = batch;
  await log.appendBatch(stored.bytes.slice());
}
const position: Position = await log.position("p");
await position.save(offset);
const start: number = await log.deleteBefore(position.offset);
const serving: StartBrokerOptions = { ...directory, port: 0 };
const broker: EmbeddedBroker = await startBroker(serving);
const address: BrokerAddress | undefined = broker.addresses[0];
const fields: LogFields = { start, port: address?.port };
logger.info("serving", fields);
const codes = (error: unknown): string | number | null => {
  if (error instanceof DiskFault) return error.systemCode;
  if (error instanceof KafkaError) return error.errorCode;
  if (error instanceof AppendAborted) return error.baseOffset;
  return error instanceof UsageError || error instanceof DataDirectoryError ? error.code : null;
};
console.log(codes(await log.append(record).catch((error: unknown) => error)));
await broker.close();
await log.close();
`;

/** The strictest values of the compiler options that `bun init` leaves to the user. */
const STRICT = {
  skipLibCheck: false,
  allowImportingTsExtensions: false,
  allowUnreachableCode: false,
  erasableSyntaxOnly: true,
  exactOptionalPropertyTypes: true,
  isolatedModules: true,
  noImplicitReturns: true,
  noPropertyAccessFromIndexSignature: true,
  noUncheckedSideEffectImports: true,
  noUnusedLocals: true,
  noUnusedParameters: true,
};
const PROJECTS = {
  "tsconfig.json": null,
  "strict.json": STRICT,
  "nodenext.json": { ...STRICT, module: "nodenext", moduleResolution: "nodenext" },
};

async function checkTypes(project: string): Promise<void> {
  writeFileSync(join(project, "everything.ts"), EVERYTHING);
  const texts = examples();
  expect(texts.length).toBeGreaterThan(0);
  texts.forEach((text, index) => writeFileSync(join(project, `example${index}.ts`), text));
  for (const [name, compilerOptions] of Object.entries(PROJECTS)) {
    const config = JSON.stringify({ extends: "./tsconfig.json", compilerOptions });
    if (compilerOptions !== null) writeFileSync(join(project, name), config);
    await must([process.execPath, "x", "tsc", "--noEmit", "--project", name], project);
  }
}

/** Writes and reads with each codec, saves a position and starts a broker. */
const PROGRAM = `
import { openLog, startBroker } from "millrace";
const [dir] = process.argv.slice(2);
await using log = await openLog({ dir: dir!, topic: "t" });
const value = "a line that repeats itself\\n".repeat(5000);
for (const compression of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
  const from = await log.append([{ value }, { value }], { compression });
  const read = await Array.fromAsync(log.read({ from }));
  const isSame = read.length === 2 && read.every((one) => new TextDecoder().decode(one.value!) === value);
  console.log(compression, isSame);
}
await (await log.position("p")).save(10);
await using broker = await startBroker({ dir: dir!, port: 0 });
console.log("serving", broker.port > 0);
`;
const SAID = "none true\ngzip true\nsnappy true\nlz4 true\nzstd true\nserving true\n";

describe.skipIf(WHY_NOT !== null)("a project made by bun init", () => {
  test(
    "with the package from a git URL passes its type check",
    async () => {
      await checkTypes(await newProject("from-git", `git+file://${ROOT}`));
    },
    TIMEOUT_MS,
  );

  test(
    "with the packed package passes its type check, and compiles to one file that runs anywhere",
    async () => {
      const archive = (await must(["npm", "pack", "--silent", "--pack-destination", base], ROOT)).trim();
      const project = await newProject("from-archive", join(base, archive));
      await checkTypes(project);
      writeFileSync(join(project, "app.ts"), PROGRAM);
      await must([process.execPath, "build", "--compile", "app.ts", "--outfile", "app"], project);
      const elsewhere = join(base, "elsewhere");
      mkdirSync(join(elsewhere, "home"), { recursive: true });
      copyFileSync(join(project, "app"), join(elsewhere, "app"));
      rmSync(project, { recursive: true });
      const bare = ["/usr/bin/env", "-i", `HOME=${join(elsewhere, "home")}`, "PATH=/nowhere"];
      expect(await must([...bare, "./app", "data"], elsewhere)).toBe(SAID);
      // The executable embeds the shim's sources. This run fails if building them needs an external compiler.
      if (process.platform === "linux" && process.arch === "x64") {
        expect(await must([...bare, "MILLRACE_NATIVE=tcc", "./app", "again"], elsewhere)).toBe(SAID);
      }
    },
    TIMEOUT_MS,
  );
});

test.skipIf(WHY_NO_KAFKA !== null)(
  "Apache Kafka has a position as the offset of a group, and keeps it when others expire",
  async () => {
    const dataDir = join(base, "positions");
    {
      await using log = await openLog({ dir: dataDir, topic: "t" });
      await log.append([{ value: "a" }, { value: "b" }, { value: "c" }]);
      await (await log.position("projector")).save(2);
    }
    const properties = { "offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000" };
    const kafka = await Kafka.start({ dataDir, properties });
    const admin = new Client({ brokers: [`127.0.0.1:${kafka.port}`], logLevel: logLevel.NOTHING }).admin();
    await admin.connect();
    const offsetOf = async (groupId: string): Promise<string> =>
      (await admin.fetchOffsets({ groupId, topics: ["t"] }))[0]!.partitions[0]!.offset;
    await admin.setOffsets({ groupId: "idle", topic: "t", partitions: [{ partition: 0, offset: "1" }] });
    expect([await offsetOf("projector"), await offsetOf("idle")]).toEqual(["2", "1"]);
    while ((await offsetOf("idle")) !== "-1") await Bun.sleep(LOOK_MS);
    expect(await offsetOf("projector")).toBe("2");
    await admin.disconnect();
    await kafka.stop();
    await using log = await openLog({ dir: dataDir, topic: "t" });
    expect((await log.position("projector")).offset).toBe(2);
  },
  TIMEOUT_MS,
);
