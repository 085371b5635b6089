/** Flags that take a time or a position, written as other tools print them. */
import { beforeAll, describe, expect, test } from "bun:test";
import { openLog } from "../../../engine/embed/index.ts";
import { cliWorld, MAIN, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld({ "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0" });
/** 2023-11-14T22:13:20Z */
const SECONDS = 1_700_000_000;

beforeAll(async () => {
  for (const [topic, unit] of [
    ["in-ms", 1000],
    ["in-seconds", 1],
  ] as const) {
    await using log = await openLog({ dir: world.dataDir, topic });
    for (const at of [0, 1, 2, 3]) await log.append({ value: `${at}`, timestamp: (SECONDS + at) * unit });
  }
});

async function consume(topic: string, ...flags: string[]): Promise<[out: string, error: string]> {
  const { error, out } = await millrace(["consume", ...world.at, "-t", topic, ...flags]);
  return [out.replaceAll("\n", ""), error];
}

const offsetAt = (topic: string, time: string) =>
  millrace(["get-offsets", ...world.at, "--topic", topic, "--time", time]);
const resetTo = (time: string) =>
  millrace([
    "groups",
    ...world.at,
    "--reset-offsets",
    "--group",
    "g",
    "--topic",
    "in-ms",
    "--export",
    "--to-datetime",
    time,
  ]);

describe("Unix seconds", () => {
  const told = expect.stringContaining("read as Unix seconds, 2023-11-14T22:13:22.000Z") as string;

  test("are read as such, and the command says so", async () => {
    expect(await consume("in-ms", "-e", "-o", `@${SECONDS + 2}`)).toEqual(["23", told]);
    expect(await offsetAt("in-ms", `${SECONDS + 2}`)).toEqual({ code: 0, out: "in-ms:0:2\n", error: told });
    expect(await resetTo(`${SECONDS + 2}`)).toEqual({ code: 0, out: "in-ms,0,2\n", error: told });
  });

  test("stay milliseconds where the records have such timestamps", async () => {
    const kept = expect.stringContaining("read as milliseconds, 1970-01-20") as string;
    expect(await consume("in-seconds", "-e", "-o", `@${SECONDS + 2}`)).toEqual(["23", kept]);
    expect(await offsetAt("in-seconds", `${SECONDS + 2}`)).toEqual({ code: 0, out: "in-seconds:0:2\n", error: kept });
  });

  test("need no guess with a unit", async () => {
    expect(await consume("in-ms", "-e", "-o", `@${SECONDS + 2}s`)).toEqual(["23", ""]);
    expect(await consume("in-ms", "-e", "-o", `@${SECONDS + 2}ms`)).toEqual(["0123", ""]);
  });

  test("do not move the clock of a test broker, which warns", async () => {
    const { code, error } = await millrace(["test-broker", "--until-eof", "--now", `${SECONDS}`]);
    expect([code, error]).toEqual([
      0,
      expect.stringMatching(/read as milliseconds, 1970-01-20.*1700000000s/) as string,
    ]);
  });
});

test("other numbers that are hardly milliseconds get a warning, and reset no group", async () => {
  expect((await offsetAt("in-ms", "20231114")).error).toContain("for a date, write 2023-11-14");
  expect((await offsetAt("in-ms", `${SECONDS}000000`)).error).toContain("microseconds");
  expect(await resetTo("20231114")).toMatchObject({ code: 1, out: "" });
  expect(await resetTo(`${SECONDS + 1}000`)).toEqual({ code: 0, out: "in-ms,0,1\n", error: "" });
});

test("times are taken as the web UI and `date` print them", async () => {
  expect(await consume("in-ms", "-e", "-o", "@2023-11-15 07:13:21.000 +09:00")).toEqual(["123", ""]);
  expect(await consume("in-ms", "-e", "-o", "Tue Nov 14 22:13:23 UTC 2023")).toEqual(["3", ""]);
  expect((await resetTo("Tue, 14 Nov 2023 23:13:22 +0100")).out).toBe("in-ms,0,2\n");
});

test("the machine's zone decides what IST means, and is not assumed silently", async () => {
  const inIndia = async (time: string) => {
    const args = [process.execPath, MAIN, "get-offsets", ...world.at, "--topic", "in-ms", "--time", time];
    const child = Bun.spawn(args, { env: { ...process.env, TZ: "Asia/Kolkata" }, stderr: "pipe" });
    return Promise.all([new Response(child.stdout).text(), new Response(child.stderr).text()]);
  };
  expect(await inIndia("Wed Nov 15 03:43:22 IST 2023")).toEqual(["in-ms:0:2\n", ""]);
  expect((await inIndia("Wed Nov 15 06:13:22 CST 2023"))[1]).toContain("CST names several zones");
  expect(await inIndia("2023-11-14 22:13:22")).toEqual([
    "in-ms:0:2\n",
    expect.stringMatching(/read as UTC.*\+05:30/) as string,
  ]);
});

describe("kcat's offsets", () => {
  test("beginning, end, and the times to start and to stop at", async () => {
    expect(await consume("in-ms", "-e", "-o", "beginning")).toEqual(["0123", ""]);
    expect(await consume("in-ms", "-e", "-o", "end")).toEqual(["", ""]);
    expect(await consume("in-ms", "-o", `s@${SECONDS + 1}000`, "-o", `e@${SECONDS + 3}000`)).toEqual(["12", ""]);
    expect(await consume("in-ms", "-o", `e@${SECONDS + 2}000`)).toEqual(["01", ""]);
    expect(await printed(["get-offsets", ...world.at, "--topic", "in-ms", "--time", "end"])).toBe("in-ms:0:4\n");
  });

  test("stored is where a group stopped", async () => {
    expect(await consume("in-ms", "-g", "kcat", "--from-beginning", "-c", "3")).toEqual(["012", ""]);
    expect(await consume("in-ms", "-g", "kcat", "-o", "stored", "-e")).toEqual(["3", ""]);
    expect((await consume("in-ms", "-o", "stored"))[1]).toContain("--group");
  });

  test("a misspelt one is refused before the topic is waited for", async () => {
    expect((await consume("absent", "-o", "begining", "--timeout-ms", "50"))[1]).toContain("did you mean beginning?");
  });
});
