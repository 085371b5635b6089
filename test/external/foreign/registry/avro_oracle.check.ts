/** Compares the registry's Avro parser, printer, compatibility check and codec with Apache Avro's. */
import { beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SchemaError } from "../../../../engine/registry/formats/schema.ts";
import { cacheDir, fetchJars } from "../../../support/kafka/kafka.ts";
import { JAVA, SHORT_LIVED } from "../../../support/programs/java.ts";
import { whyNoPrograms } from "../../../support/programs/obtained.ts";
import { mustRun } from "../../../support/programs/process.ts";
import { SeededRandom, seedFromEnvironment } from "../../../support/programs/seeded_random.ts";
import { mutatedText } from "../../../support/registry/mutations.ts";
import { randomAvro } from "../../../support/registry/random_avro.ts";
import { avro } from "../../../support/registry/schemas.ts";

const PAIRS = Number(process.env["MILLRACE_ROUNDS"] ?? 100_000);
const TIMEOUT_MS = 600_000;
const SEED = seedFromEnvironment();
const LIB = join(cacheDir(), "avro-1.12.2", "lib");
/** Millrace also accepts what earlier Avro versions did: `{"type": "Name"}`, and a bare name of the null namespace. */
const OLDER_SYNTAX = /^ERROR.*(MUST be a primitive type|Undefined schema: \w*\.)/;
const WHY_NOT = whyNoPrograms(["java", "javac", ...(existsSync(LIB) ? [] : ["mvn"])]);
if (WHY_NOT !== null) console.error(`skipped: the comparison with Apache Avro: ${WHY_NOT}`);

async function ask(questions: readonly (readonly string[])[]): Promise<string[]> {
  const dir = mkdtempSync(join(tmpdir(), "millrace-avro-"));
  try {
    const input = join(dir, "questions");
    const output = join(dir, "answers");
    writeFileSync(input, questions.map((fields) => `${fields.join("\t")}\n`).join(""));
    const java = [...JAVA, "-Xmx512M", ...SHORT_LIVED, "-cp", `${LIB}/*`];
    await mustRun([...java, join(import.meta.dir, "AvroOracle.java"), input, output], { timeoutMs: TIMEOUT_MS });
    const responses = readFileSync(output, "utf8").split("\n").slice(0, -1);
    expect(responses.length).toBe(questions.length);
    return responses;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function textOrError(text: string): string {
  try {
    return avro(text).text;
  } catch (error) {
    if (error instanceof SchemaError) return `ERROR\t${error.message}`;
    throw error;
  }
}

/** Avro's check ignores logical types, and ours compares them only if both sides have one. */
function withoutLogicalTypes(text: string): string {
  return text.replaceAll('"logicalType"', '"ignored"');
}

/** Shows the shortest differences, which are the easiest to understand. */
function expectNone(differences: string[]): void {
  const shortest = differences.sort((one, other) => one.length - other.length).slice(0, 5);
  expect(shortest.join("\n\n"), `${differences.length} differences`).toBe("");
}

describe.skipIf(WHY_NOT !== null)(`Apache Avro agrees (MILLRACE_SEED=${SEED})`, () => {
  beforeAll(() => fetchJars("avro_pom.xml", LIB), TIMEOUT_MS);
  const random = new SeededRandom(SEED);
  const anySchema = (): string => randomAvro(random.between(0, 2 ** 31), random, 0);

  test(
    `on the compatibility and the stored text of ${PAIRS} pairs`,
    async () => {
      const pairs = Array.from({ length: PAIRS }, () => {
        const seed = random.between(0, 2 ** 31);
        const reader = randomAvro(seed, random, 0.02);
        for (;;) {
          const writer = randomAvro(seed, random, 0.07);
          if (writer !== reader) return [reader, writer] as const;
        }
      });
      // Java works in the meantime.
      const asked = ask(pairs.map((pair) => ["pair", ...pair]));
      const verdicts = pairs.map(([reader, writer]) => {
        const schema = avro(reader);
        const plain = reader.includes("logicalType") ? avro(withoutLogicalTypes(reader)) : schema;
        return `${plain.problemsReading(avro(writer)).length === 0 ? "" : "IN"}COMPATIBLE\t${schema.text}`;
      });
      const responses = await asked;
      expectNone(
        verdicts.flatMap((ours, at) =>
          ours === responses[at] ? [] : [`writer ${pairs[at]![1]}\nours ${ours}\nAvro ${responses[at]}`],
        ),
      );
      const compatible = responses.filter((response) => response.startsWith("COMPATIBLE")).length;
      console.error(`${compatible} of ${PAIRS} pairs are compatible`);
      expect(Math.min(compatible, PAIRS - compatible)).toBeGreaterThan(PAIRS / 4);
    },
    TIMEOUT_MS,
  );

  test(
    "on which damaged schemas are valid",
    async () => {
      const extra = [
        "null",
        "1",
        "1.0",
        "-1",
        "2147483648",
        "[]",
        "{}",
        '""',
        '"1a"',
        '"a-b"',
        '"__proto__"',
        '"error"',
      ];
      const texts = Array.from({ length: PAIRS / 5 }, () => mutatedText(anySchema(), random, extra));
      const responses = await ask(texts.map((text) => ["text", text]));
      const differences = texts.flatMap((text, index) => {
        const ours = textOrError(text);
        const theirs = responses[index]!;
        const isSame =
          ours === theirs || (ours.startsWith("ERROR") ? theirs.startsWith("ERROR") : OLDER_SYNTAX.test(theirs));
        return isSame ? [] : [`${text}\nours ${ours}\nAvro ${theirs}`];
      });
      expectNone(differences);
    },
    TIMEOUT_MS,
  );

  test(
    "on binary encodings, which survive the trip through JSON",
    async () => {
      const texts = Array.from({ length: PAIRS / 20 }, anySchema).filter((text) => !isRecursive(text));
      const written = await ask(texts.map((text, index) => ["write", text, String(SEED + index)]));
      const trips = texts.flatMap((text, index) => {
        if (written[index]!.startsWith("ERROR")) return [];
        const schema = avro(text);
        const again = schema.encode(schema.decode(Buffer.from(written[index]!, "base64")));
        return [["same", text, written[index]!, Buffer.from(again).toString("base64")]];
      });
      expect(trips.length).toBeGreaterThan(PAIRS / 40);
      const responses = await ask(trips);
      expectNone(
        trips.flatMap((trip, index) =>
          responses[index] === "true" ? [] : [`${trip.join("\n")}\n${responses[index]}`],
        ),
      );
    },
    TIMEOUT_MS,
  );
});

/** Avro's random data for a recursive type does not end. Any use of a name is taken for recursion. */
function isRecursive(text: string): boolean {
  return /"[\w.]*N\d+x?y*"/.test(text.replace(/"name":"\w+"|"aliases":\[[^\]]*\]/g, ""));
}
