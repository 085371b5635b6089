/** produce and consume as processes: what goes in comes out. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { openLog, startBroker } from "../../../engine/embed/index.ts";
import { MAIN, cliWorld, millrace, millraceBytes, printed } from "../../support/cli/harness.ts";
import { transactionsIn } from "../../support/kafka_transactions.ts";
import { freePort } from "../../support/programs/process.ts";

/** Some records are dated 1970: no retention may come upon them. */
const world = cliWorld({ "num.partitions": "1", "log.retention.ms": "-1" });
let topics = 0;
const newTopic = (): string => `topic-${topics++}`;

/** As much text as takes several batches, with empty lines, carriage returns and no newline at the end. */
function manyLines(): Uint8Array {
  const lines = Array.from({ length: 20_000 }, (_, index) =>
    index % 50 === 0 ? "" : index % 51 === 0 ? "ends in a return\r" : `{"id":${index},"text":"grüße ${index * 7919}"}`);
  return new TextEncoder().encode(lines.join("\n"));
}

describe("a file of lines", () => {
  const bytes = manyLines();
  const count = 20_000;

  test.each(["none", "gzip", "snappy", "lz4", "zstd"])("comes back as it went in, through %s", async (codec) => {
    const topic = newTopic();
    const file = join(world.root, "lines.txt");
    writeFileSync(file, bytes);
    const produced = await printed(["produce", ...world.at, "--topic", topic, "-z", codec, "--json", file]);
    expect(JSON.parse(produced)).toEqual({ topic, records: count });
    const back = await millraceBytes(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e"]);
    expect(back.error).toBe("");
    expect(Buffer.compare(back.out, Buffer.concat([bytes, Buffer.from("\n")]))).toBe(0);
    await using log = await openLog({ dir: world.dataDir, topic });
    expect(log.highWatermark).toBe(count as never);
  });

  test("may come through a pipe, in small batches", async () => {
    const topic = newTopic();
    await printed(["produce", ...world.at, "--topic", topic, "--batch-size", "20000"], bytes);
    const back = await millraceBytes(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e"]);
    expect(Buffer.compare(back.out, Buffer.concat([bytes, Buffer.from("\n")]))).toBe(0);
  });

  test("in many short runs does not all go to the first partition", async () => {
    const topic = newTopic();
    await printed(["topics", ...world.at, "--create", "--topic", topic, "--partitions", "2"]);
    const second = ["get-offsets", ...world.at, "--topic-partitions", `${topic}:1`];
    do await printed(["produce", ...world.at, "--topic", topic], "a\n");
    while ((await printed(second)) === `${topic}:1:0\n`);
  });

  test("that comes slowly is sent as it comes, and what was read before Ctrl-C, too", async () => {
    const topic = newTopic();
    const child = Bun.spawn([process.execPath, MAIN, "produce", ...world.at, "--topic", topic, "--json"], {
      stdin: "pipe",
      stdout: "pipe",
      stderr: "pipe",
    });
    for (const [index, line] of ["one", "two"].entries()) {
      child.stdin.write(`${line}\n`);
      await child.stdin.flush();
      const read = ["consume", ...world.at, "--topic", topic, "-o", `${index}`, "--max-messages", "1"];
      for (;;) {
        const { code, out } = await millrace(read); // no such topic, or offset, at first
        if (code !== 0) continue;
        expect(out).toBe(`${line}\n`);
        break;
      }
    }
    child.kill("SIGINT");
    const [out, error] = await Promise.all([child.stdout, child.stderr].map((all) => new Response(all).text()));
    expect([await child.exited, error]).toEqual([0, ""]);
    expect(JSON.parse(out!)).toEqual({ topic, records: 2 });
  });

  test.each(["0", "1", "all"])("is there with acks %p", async (acks) => {
    const topic = newTopic();
    await printed(["produce", ...world.at, "--topic", topic, "--acks", acks, "--batch-size", "100000"], bytes);
    const back = ["consume", ...world.at, "--topic", topic, "--from-beginning", "--max-messages", `${count}`];
    expect((await printed(back)).split("\n").length).toBe(count + 1);
  });
});

describe("lines of very different lengths", () => {
  test("never share a batch that is larger than any of them may be", async () => {
    const topic = newTopic();
    const lines = `${"a".repeat(400_000)}\n${"b".repeat(700_000)}\nc\n`;
    await printed(["produce", ...world.at, "--topic", topic], lines);
    expect(await printed(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e"])).toBe(lines);
  });

  test.each(["0", "1", "all"])("fit a topic that takes small batches only, with acks %p", async (acks) => {
    const topic = newTopic();
    const config = ["--config", "max.message.bytes=100000"];
    await printed(["topics", ...world.at, "--create", "--topic", topic, ...config]);
    const lines = Array.from({ length: 10_000 }, (_, index) => `${index} ${"x".repeat(index % 100)}\n`).join("");
    await printed(["produce", ...world.at, "--topic", topic, "--acks", acks], lines);
    const back = ["consume", ...world.at, "--topic", topic, "--from-beginning", "--timeout-ms", "5000"];
    expect(await printed([...back, "--max-messages", "10000"])).toBe(lines);
  });
});

describe("keys, headers, times", () => {
  test("are told apart by a separator, and printed with one", async () => {
    const topic = newTopic();
    const lines = "a=>1\nno key\n=>empty key\nb=>2=>3\n";
    const produced = await millrace(["produce", ...world.at, "--topic", topic, "-K", "=>"], lines);
    const complaint = 'millrace: lines without the separator "=>", written without a key: 1 of 4\n';
    expect([produced.code, produced.error]).toEqual([0, complaint]);
    const read = ["consume", ...world.at, "--topic", topic, "--from-beginning", "--exit-at-end"];
    expect(await printed(read)).toBe("1\nno key\nempty key\n2=>3\n");
    expect(await printed([...read, "--print-key"])).toBe("a\t1\nnull\tno key\n\tempty key\nb\t2=>3\n");
    expect(await printed([...read, "--key-separator", "|"])).toBe("a|1\nnull|no key\n|empty key\nb|2=>3\n");
  });

  test("are told apart by the properties of Kafka's console tools, too", async () => {
    const topic = newTopic();
    const long = "2".repeat(500);
    const keyed = ["--property", "parse.key=true", "--reader-property", "key.separator=:"];
    await printed(["produce", ...world.at, "--topic", topic, "--compression-codec", ...keyed], `a:1\nb:${long}\n`);
    const read = ["consume", ...world.at, "--topic", topic, "--from-beginning", "--exit-at-end"];
    expect(await printed([...read, "--property", "print.key=true"])).toBe(`a\t1\nb\t${long}\n`);
    const other = await millrace([...read, "--formatter-property", "print.offset=true"]);
    expect(other.error).toBe("millrace: property print.offset: only print.key and key.separator are taken\n");
    await using log = await openLog({ dir: world.dataDir, topic });
    for await (const { bytes } of log.readBatches({ from: 0 })) expect(bytes[22]! & 7).toBe(1); // gzip
  });

  test("are told apart by a tab, however it is written", async () => {
    const topic = newTopic();
    const write = ["produce", ...world.at, "--topic", topic];
    const kafka = ["--property", "parse.key=true", "--property", "key.separator=\\t"];
    for (const flags of [["-K", "\\t"], ["--key-separator", "\t"], kafka]) await printed([...write, ...flags], "a\t1\n");
    await printed([...write, "-K", "\\\\t"], "b\\t2\n"); // as it stands
    await printed([...write, "-K", "\\x1f"], "c\u001f3\n");
    const read = ["consume", ...world.at, "--topic", topic, "--from-beginning", "--exit-at-end"];
    const records = "a\t1\na\t1\na\t1\nb\t2\nc\t3\n";
    expect(await printed([...read, "-K", "\\t"])).toBe(records);
    const printKey = ["--formatter-property", "print.key=true", "--formatter-property", "key.separator=\\t"];
    expect(await printed([...read, ...printKey])).toBe(records);
    const { error } = await millrace([...write, "-K", "\\t"], "d 1\nd 2\n");
    expect(error).toContain('without the separator "\\t", written without a key: all 2');
  }, 60_000);

  test("are told of when the input was saved as something else", async () => {
    const topic = newTopic();
    const write = (bytes: string | Uint8Array) => millrace(["produce", ...world.at, "--topic", topic], bytes);
    expect((await write("\ufeffa\nb\n")).error).toStartWith("millrace: the first line begins with a byte-order mark");
    expect((await write("a\r\nb\r\n")).error).toStartWith("millrace: every line ends in a carriage return");
    const utf16 = await write(Buffer.from("\ufeffa\nb\n", "utf16le"));
    expect([utf16.code, utf16.error]).toEqual([1, expect.stringContaining("the input is UTF-16LE text") as never]);
    const bytes = Uint8Array.of(0xff, 0xfe, 0x10, 0x11, 0x0a); // of no text
    expect(await write(bytes)).toEqual({ code: 0, error: "", out: "" });
    const back = await millraceBytes(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e"]);
    const expected = Buffer.concat([Buffer.from("\ufeffa\nb\na\r\nb\r\n"), bytes]);
    expect(Buffer.compare(back.out, expected)).toBe(0);
  }, 60_000);

  test("keep a header that is given twice", async () => {
    const topic = newTopic();
    await printed(["produce", ...world.at, "--topic", topic, "-H", "k=1", "-H", "k=2", "-H", "j=a=b"], "x\n");
    const out = await printed(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e", "--json"]);
    const headers = [["k", "1"], ["k", "2"], ["j", "a=b"]];
    expect(JSON.parse(out)).toMatchObject({ headers });
  });

  test("appear in JSON, bytes that are no text included", async () => {
    const topic = newTopic();
    const value = Uint8Array.of(0xff, 0x00, 0xfe);
    const flags = ["-H", "source=test", "-H", "empty="];
    await printed(["produce", ...world.at, "--topic", topic, "-K", ":", ...flags], "k:v\n");
    await printed(["produce", ...world.at, "--topic", topic], value);
    {
      await using log = await openLog({ dir: world.dataDir, topic });
      await log.append({ key: "k", value: null, timestamp: 1_700_000_000_000 });
    }
    const out = await printed(["consume", ...world.at, "--topic", topic, "--from-beginning", "-e", "--json"]);
    const records = out.trim().split("\n").map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(records).toMatchObject([
      { topic, partition: 0, offset: 0, key: "k", value: "v", headers: [["source", "test"], ["empty", ""]] },
      { offset: 1, key: null, value: { base64: "/wD+" }, headers: [] },
      { offset: 2, key: "k", value: null, timestamp: 1_700_000_000_000 },
    ]);
    const raw = await millraceBytes(["consume", ...world.at, "--topic", topic, "--offset", "1", "-c", "1"]);
    expect(Buffer.from(raw.out).toString("hex")).toBe("ff00fe0a");
  });
});

describe("where to read", () => {
  test("is a number, an end, so many before it, or a time", async () => {
    const topic = newTopic();
    {
      await using log = await openLog({ dir: world.dataDir, topic });
      for (let index = 0; index < 10; index++) await log.append({ value: `${index}`, timestamp: 1000 * (index + 1) });
    }
    const read = async (...flags: string[]): Promise<string> =>
      (await printed(["consume", ...world.at, "--topic", topic, "--exit-at-end", ...flags])).replaceAll("\n", " ");
    expect(await read("--offset", "7")).toBe("7 8 9 ");
    expect(await read("--offset", "10")).toBe("");
    expect(await read("--offset=-2")).toBe("8 9 ");
    expect(await read("-o", "-99", "-c", "1")).toBe("0 ");
    expect(await read("--offset", "@4500")).toBe("4 5 6 7 8 9 ");
    expect(await read("--offset", "@99999")).toBe("");
    expect(await read("--offset", "earliest", "--max-messages", "3")).toBe("0 1 2 ");
    expect(await read("--offset", "latest")).toBe("");
    expect(await read("--from-beginning", "--max-messages", "0")).toBe("");
    expect(await read()).toBe("");
  });

  test("is one partition of several, or all", async () => {
    const topic = newTopic();
    await printed(["topics", ...world.at, "--create", "--topic", topic, "--partitions", "3"]);
    for (const partition of ["0", "1", "2"]) {
      await printed(["produce", ...world.at, "--topic", topic, "-p", partition], `in ${partition}\n`);
    }
    const read = ["consume", ...world.at, "--topic", topic, "--from-beginning", "-e"];
    expect(await printed([...read, "--partition", "1"])).toBe("in 1\n");
    expect((await printed(read)).split("\n").sort()).toEqual(["", "in 0", "in 1", "in 2"]);
    const same = Array.from({ length: 300 }, (_, index) => `key ${index % 10}=${index}`).join("\n");
    await printed(["produce", ...world.at, "--topic", topic, "-K", "="], same);
    const out = await printed([...read, "--json"]);
    const places = new Map<string, Set<number>>();
    for (const line of out.trim().split("\n")) {
      const { key, partition } = JSON.parse(line) as { key: string | null; partition: number };
      if (key !== null) places.set(key, (places.get(key) ?? new Set()).add(partition));
    }
    expect([...places.values()].map((partitions) => partitions.size)).toEqual(new Array(10).fill(1));
    expect(new Set([...places.values()].flatMap((partitions) => [...partitions])).size).toBeGreaterThan(1);
    const { code, error } = await millrace(["consume", ...world.at, "--topic", topic, "--offset", "1", "-e"]);
    expect([code, error]).toEqual([1, expect.stringContaining("--partition") as never]);
  });

  test("goes on with what comes, until enough came or nothing for a while", async () => {
    const topic = newTopic();
    await using log = await openLog({ dir: world.dataDir, topic });
    const waiting = printed(["consume", ...world.at, "--topic", topic, "--from-beginning", "--max-messages", "3"]);
    for (const value of ["a", "b", "c", "d"]) {
      await log.append({ value });
      await Bun.sleep(5);
    }
    expect(await waiting).toBe("a\nb\nc\n");
    expect(await printed(["consume", ...world.at, "--topic", topic, "-o", "2", "--timeout-ms", "50"])).toBe("c\nd\n");
  });

  test.each(["", "--group early"])("waits for a topic that does not exist yet, and misses nothing: %p", async (flags) => {
    const topic = newTopic();
    const group = flags.split(" ").filter((one) => one !== "");
    const read = ["consume", ...world.at, "--topic", topic, "--max-messages", "2", ...group];
    const child = Bun.spawn([process.execPath, MAIN, ...read], { stdout: "pipe", stderr: "pipe" });
    const error = child.stderr.getReader();
    const said = `millrace: there is no topic ${topic} yet: waiting for it\n`;
    expect(new TextDecoder().decode((await error.read()).value)).toBe(said);
    await printed(["produce", ...world.at, "--topic", topic], "a\nb\n");
    expect(await new Response(child.stdout).text()).toBe("a\nb\n");
    expect([await child.exited, (await error.read()).done]).toEqual([0, true]);
  });

  test("waits for a topic no longer than for a record", async () => {
    const topic = newTopic();
    const { code, error } = await millrace(["consume", ...world.at, "--topic", topic, "--timeout-ms", "50"]);
    expect([code, error]).toEqual([1, expect.stringContaining(`there is no topic ${topic}: `) as never]);
  });

  test.each(["", "--group patient"])("waits for a broker that goes away: %p", async (flags) => {
    const group = flags.split(" ").filter((one) => one !== "");
    const dir = join(world.root, `away${group.length}`);
    const first = await startBroker({ dir, port: freePort(), flush: "os" });
    const { port } = first;
    const at = ["-b", `127.0.0.1:${port}`];
    await printed(["produce", ...at, "-t", "t"], "before\n");
    const read = ["consume", ...at, "-t", "t", "--from-beginning", "--max-messages", "2", ...group];
    const child = Bun.spawn([process.execPath, MAIN, ...read], { stdout: "pipe", stderr: "pipe" });
    const output = child.stdout.getReader();
    expect(new TextDecoder().decode((await output.read()).value)).toBe("before\n");
    await first.close();
    const error = child.stderr.getReader();
    const said = `millrace: the connection to 127.0.0.1:${port} is closed: waiting for the broker\n`;
    expect(new TextDecoder().decode((await error.read()).value)).toBe(said);
    await using _second = await startBroker({ dir, port, flush: "os" });
    await printed(["produce", ...at, "-t", "t"], "after\n");
    expect(new TextDecoder().decode((await output.read()).value)).toBe("after\n");
    expect([await child.exited, (await error.read()).done]).toEqual([0, true]);
    if (group.length === 0) return;
    expect(await printed(["groups", ...at, "--describe", ...group])).toMatch(/patient t +0 +2 +2 +0 /);
  }, 180_000);

  test("leaves out aborted and open transactions unless told otherwise, or run as Kafka's script", async () => {
    const read = [...world.at, "--topic", "t", "--from-beginning"];
    await printed(["produce", ...world.at, "--topic", "t"], "a\n");
    await using client = await transactionsIn(world.dataDir);
    await (await client.begin(["aborted"])).abort();
    await client.begin(["open"]);
    const all = 'a\n"aborted"\n"open"\n';
    expect(await printed(["consume", ...read, "-e"])).toBe("a\n");
    expect(await printed(["consume", ...read, "-e", "--group", "of-committed"])).toBe("a\n");
    expect(await printed(["consume", ...read, "-e", "--isolation-level", "read_uncommitted"])).toBe(all);
    const script = await millrace(["kafka-script", "kafka-console-consumer", ...read, "--max-messages", "3"]);
    expect(script.out).toBe(all);
  }, 60_000);
});

describe("whoever reads the output", () => {
  test("may stop, as head does: no error, no message", async () => {
    const topic = newTopic();
    await printed(["produce", ...world.at, "--topic", topic], manyLines());
    const command = [process.execPath, MAIN, "consume", ...world.at, "--topic", topic, "--from-beginning"];
    const shell = Bun.spawn(["sh", "-c", `"$@" | head -n 2; exit 0`, "sh", ...command], {
      stdout: "pipe",
      stderr: "pipe",
    });
    const [out, error] = await Promise.all([new Response(shell.stdout).text(), new Response(shell.stderr).text()]);
    expect(out.split("\n").length).toBe(3);
    expect(error).toBe("");
  });

  test("may be slow: what it has not taken yet is not read into memory", async () => {
    const topic = newTopic();
    {
      await using log = await openLog({ dir: world.dataDir, topic });
      const value = new Uint8Array(500_000).fill(97);
      for (let index = 0; index < 600; index++) await log.append({ value });
    }
    const child = Bun.spawn([process.execPath, MAIN, "consume", ...world.at, "--topic", topic, "--from-beginning"], {
      stdout: "pipe",
      stderr: "inherit",
    });
    const reader = child.stdout.getReader();
    let [bytes, chunks] = [0, 0];
    let residentMax = 0;
    while (bytes < 600 * 500_001) {
      const { value } = await reader.read();
      bytes += value!.length;
      if (bytes < 10_000_000) await Bun.sleep(5);
      if (++chunks % 50 !== 0) continue;
      const status = await Bun.file(`/proc/${child.pid}/status`).text();
      residentMax = Math.max(residentMax, Number(/VmRSS:\s+(\d+)/.exec(status)![1]) / 1024);
    }
    child.kill();
    await child.exited;
    expect(bytes).toBe(600 * 500_001);
    expect(residentMax).toBeLessThan(250);
  }, 180_000);
});
