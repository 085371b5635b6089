/** The output of `consume --json` round-trips through `produce --from-json`. */
import { expect, test } from "bun:test";
import { cliWorld, millrace, printed } from "../../support/cli/harness.ts";

const world = cliWorld({ "log.retention.ms": "-1" });
const create = (topic: string, ...flags: string[]) =>
  printed(["topics", ...world.at, "--create", "--topic", topic, ...flags]);
const produce = (topic: string, input: string | Uint8Array, ...flags: string[]) =>
  millrace(["produce", ...world.at, "--topic", topic, ...flags], input);
const dump = (topic: string) => printed(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e", "--json"]);
const linesOf = (topic: string, records: readonly object[]) =>
  records.map((record, offset) => `${JSON.stringify({ topic, partition: 0, offset, ...record })}\n`).join("");
const recordsOf = async (topic: string) =>
  (await dump(topic))
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as { partition: number; key: string | null; value: string });

const RECORDS = [
  {
    timestamp: 1700000000000,
    key: "a",
    value: "b",
    headers: [
      ["x", "1"],
      ["x", "2"],
    ],
  },
  { timestamp: 5, key: null, value: "a\tb\r\n\0\u001b주문😀", headers: [] },
  {
    timestamp: 0,
    key: "gone",
    value: null,
    headers: [
      ["none", null],
      ["", ""],
    ],
  },
  { timestamp: -1, key: "", value: "", headers: [] },
  { timestamp: 7, key: { base64: "/w==" }, value: { base64: "/wD+" }, headers: [["raw", { base64: "gA==" }]] },
  { timestamp: 8, key: "\ufeffnull", value: '{"base64":"/w=="}', headers: [] },
];

test("keys, headers, timestamps, tombstones and binary values come back", async () => {
  const outcome = await produce("copy", linesOf("original", RECORDS), "--from-json", "--json");
  expect(outcome).toEqual({ code: 0, out: '{"topic":"copy","records":6}\n', error: "" });
  expect(await dump("copy")).toBe(linesOf("copy", RECORDS));
});

test("also from a file that an editor on Windows saved", async () => {
  const saved = `\ufeff${linesOf("original", RECORDS).replaceAll("\n", "\r\n\r\n")}`;
  expect(await produce("edited", saved, "--from-json", "--json")).toEqual({
    code: 0,
    out: '{"topic":"edited","records":6}\n',
    error: "",
  });
  expect(await dump("edited")).toBe(linesOf("edited", RECORDS));
});

test("keys decide the partition, unless partitions are kept", async () => {
  for (const topic of ["by-key", "kept"]) await create(topic, "--partitions", "3");
  const lines = [0, 1, 2].map((partition) => `{"partition":${partition},"key":"k","value":"${partition}"}\n`).join("");
  await produce("by-key", `${lines}{"partition":4,"value":"keyless"}`, "--from-json");
  const records = await recordsOf("by-key");
  expect(new Set(records.filter(({ key }) => key === "k").map(({ partition }) => partition)).size).toBe(1);
  expect(records.find(({ key }) => key === null)?.partition).toBe(1);
  const { code, error } = await produce(
    "kept",
    `${lines}{"partition":3,"value":""}`,
    "--from-json",
    "--keep-partitions",
  );
  expect([code, error]).toEqual([
    1,
    expect.stringMatching(/line 4: partition 3.*kept has 3.*3 records were acknowledged/) as string,
  ]);
  expect((await recordsOf("kept")).map(({ partition, value }) => `${partition}=${value}`).sort()).toEqual([
    "0=0",
    "1=1",
    "2=2",
  ]);
});

test.each([
  ["hello", "not JSON"],
  ['{"key":"a"}', '"value" is missing'],
  ['{"value":{"id":1}}', '"value" must be a string'],
  ['{"value":{"base64":"*"}}', "base64"],
  ['{"value":"\\ud800"}', "surrogate"],
  ['{"value":"","header":[]}', "did you mean headers?"],
  ['{"value":"","headers":[["a"]]}', '"headers" must be'],
  ['{"value":"","timestamp":"today"}', '"timestamp" must be'],
  [Buffer.from('{"value":"gr\u00fcn"}', "latin1"), "not UTF-8"],
])("a bad line is named, and those before it are written: %s", async (line, reason) => {
  const input = Buffer.concat([Buffer.from('{"value":"good"}\n\n'), Buffer.from(line)]);
  const { code, error } = await produce("bad", input, "--from-json");
  expect([code, error]).toEqual([1, expect.stringMatching(/line 3: .*1 record was acknowledged/) as string]);
  expect(error).toContain(reason);
});

test("a topic that will not keep the records as they are is named", async () => {
  await create("short", "--config", "retention.ms=60000");
  await create("stamped", "--config", "message.timestamp.type=LogAppendTime");
  const lines = linesOf("original", RECORDS);
  expect((await produce("short", lines, "--from-json")).error).toContain("older than retention.ms");
  expect((await produce("stamped", lines, "--from-json")).error).toContain("LogAppendTime");
});

test("without the flag such lines are values, and the flag is named", async () => {
  const line = linesOf("original", RECORDS.slice(0, 1));
  const outcome = await produce("wrapped", line, "--json");
  expect(outcome).toEqual({
    code: 0,
    out: '{"topic":"wrapped","records":1}\n',
    error: expect.stringContaining("--from-json") as string,
  });
  expect((await recordsOf("wrapped"))[0]?.value).toBe(line.trim());
  expect((await produce("wrapped", '{"key":"a","value":"b"}\n', "--json")).error).toBe("");
});

test("flags that contradict it are refused", async () => {
  expect((await produce("bad", "", "--from-json", "-K", ":")).error).toContain("the keys are in the JSON");
  expect((await produce("bad", "", "--keep-partitions")).error).toContain("needs --from-json");
  expect((await produce("bad", "", "--from-json", "--keep-partitions", "-p", "0")).error).toContain("give one of them");
});
