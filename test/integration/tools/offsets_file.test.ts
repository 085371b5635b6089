/** Tests offset files in the formats that editors and spreadsheets save. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { offsetLine, readOffsetsFile } from "../../../engine/tools/admin/groups/offsets_file.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-offsets-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

function read(bytes: string | Uint8Array, groups: readonly string[] = ["billing"]) {
  const file = join(root, "offsets.csv");
  writeFileSync(file, bytes);
  return readOffsetsFile("from-file", file, groups).map(({ group, offset, partition, topic }) => [
    ...(group === null ? [] : [group]),
    topic,
    partition,
    offset,
  ]);
}

const EXPECTED = [
  ["events", 0, 30],
  ["logs", 1, 4],
];

describe("a file of offsets", () => {
  const plain = "events,0,30\nlogs,1,4\n";
  test.each([
    ["plain", plain],
    ["with a byte-order mark", `\ufeff${plain}`],
    ["from Windows", plain.replaceAll("\n", "\r\n")],
    ["in UTF-16", Buffer.from(`\ufeff${plain}`, "utf16le")],
    ["in UTF-16 of the other order, without a mark", Buffer.from(plain, "utf16le").swap16()],
    ["with semicolons", plain.replaceAll(",", ";")],
    ["with tabs", plain.replaceAll(",", "\t")],
    ["with quotes", '"events","0","30"\n"logs", 1 ,"4"'],
    ["with empty lines and rows", "\nevents,0,30\n,,\n  \nlogs,1,4\n;;\n"],
    ["with an empty column", "events,0,30,\nlogs,1,4,,"],
    ["with a header row", `topic,partition,offset\n${plain}`],
    [
      "with Excel's separator line and titles of its own",
      'sep=;\r\n"Topic";"Partition";"New offset"\r\nevents;0;30\r\nlogs;1;4',
    ],
    [
      "with columns in another order, and more",
      "LAG,CURRENT-OFFSET,TOPIC,PARTITION,note\n7,30,events,0,x\n,4,logs,1\n",
    ],
    ["with a line twice", `${plain}events,0,30\n`],
  ])("is read: %s", (_name, bytes) => {
    expect(read(bytes)).toEqual(EXPECTED);
  });

  test("may name groups, which may be called anything", () => {
    const lines = [
      ["a,b", "events", 0, 3],
      ['say "x"; y', "events", 0, 4],
      [" grün", "events", 1, 5],
    ];
    expect(read(lines.map(offsetLine).join(""), ["a,b", " grün"])).toEqual(lines);
  });

  test("gives back every group id, from one line without a formula", () => {
    const ids = [
      "=1",
      "'=1",
      "''=1",
      "'",
      "",
      "-",
      "\t",
      " @x",
      "a\nb",
      "a\\nb",
      "=\\n",
      "\r\n",
      "\0\u001b",
      "\ufeffa",
      "a;b\tc",
      "topic",
    ];
    const lines = ids.map((id) => [id, "-events", 0, 3]);
    const text = lines.map(offsetLine).join("");
    expect(text.split("\n")).toHaveLength(ids.length + 1);
    expect(text).not.toMatch(/(^|,)"?\s*[=+@-]/m);
    expect(read(text, ids)).toEqual(lines);
    for (const line of lines) expect(read(offsetLine(line), [line[0] as string])).toEqual([line]);
  });

  test("may have its ids as they are, as Kafka's tool writes them", () => {
    const text =
      '"=HYPERLINK(""http://x"",""y"")",odd,0,3\n"line1\nERROR fake line",odd,0,3\n"team, east",odd,0,3\n' +
      "'=1,odd,0,3\n=1,odd,0,3\nsay\"x,odd,0,3\n";
    const ids = ['=HYPERLINK("http://x","y")', "line1\nERROR fake line", "team, east", "'=1", "=1", 'say"x'];
    expect(read(text, ids)).toEqual(ids.map((id) => [id, "odd", 0, 3]));
    expect(read("'=1,odd,0,3\n", ["'=1", "other"])).toEqual([["'=1", "odd", 0, 3]]);
    expect(() => read(`${text}x,odd,0,\n`, ids)).toThrow("line 8, x,odd,0,: OFFSET is empty");
  });

  test("of several groups needs each line's group", () => {
    expect(() => read("topic,partition,offset\nevents,0,3\n", ["a", "b"])).toThrow(
      "several groups need a column GROUP",
    );
    expect(() => read("a,events,0,3\n,events,1,3\n", ["a", "b"])).toThrow("line 2, ,events,1,3: GROUP is empty");
  });

  test.each([
    ["events,0,\n", "line 1, events,0,: OFFSET is empty"],
    ["events,0,,3\n", "write it as TOPIC,PARTITION,OFFSET"],
    ["events,0,3\n,0,3\n", "line 2, ,0,3: TOPIC is empty"],
    ["Thema,Teil,Stand\nevents,0,3\n", "line 1, Thema,Teil,Stand: PARTITION and OFFSET must be whole"],
    ["topic,partition,current-offset,new-offset\nevents,0,3,4\n", "two columns could be OFFSET"],
    ["topic,partition,offset\n", "it is empty"],
    ["other,events,0,3\n", "no line is of group billing"],
    ['"events,0,3\n', "write it as TOPIC,PARTITION,OFFSET"],
    ["events,0,1e3\n", "whole numbers in digits"],
    ['events,0,"1.000"\n', "whole numbers in digits"],
    ["events,0,-1\n", "whole numbers in digits"],
    ["events,0,99999999999999999999\n", "whole numbers in digits"],
    ["events 0 3\n", "line 1, events 0 3: write it as TOPIC,PARTITION,OFFSET"],
    ["events,0,3,4\n", "write it as TOPIC,PARTITION,OFFSET"],
    ["events,0,3\nevents,0,4\n", "line 2, events,0,4: line 1 has another offset"],
    ["\n", "it is empty: write lines TOPIC,PARTITION,OFFSET"],
    [Buffer.from("a,0,1\ngr\u00fcn,0,1\n", "latin1"), "line 2 is not UTF-8: save it as text in UTF-8"],
    [Buffer.from("PK\u0003\u0004\0\0"), "it is no text: save it as text in UTF-8"],
  ])("is refused: %p", (bytes, reason) => {
    expect(() => read(bytes)).toThrow(reason);
  });
});
