/** In any file encoding, `serve --config` either uses the right directory or fails without creating one. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MAIN, cliWorld, millrace } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-config-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Runs a broker in `dir` until it is ready. Returns the other entries of `dir` and the broker's stderr. */
async function served(dir: string, bytes: Uint8Array | string): Promise<{ names: string[]; warnings: string }> {
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "server.properties"), bytes);
  const args = ["serve", "--port", "0", "--config", "server.properties"];
  const broker = Bun.spawn([process.execPath, MAIN, ...args], { cwd: dir, stdout: "pipe", stderr: "pipe" });
  for await (const chunk of broker.stdout) if (new TextDecoder().decode(chunk).includes("ready")) break;
  broker.kill("SIGTERM");
  const warnings = await new Response(broker.stderr).text();
  expect(await broker.exited).toBe(0);
  return { names: readdirSync(dir).filter((name) => name !== "server.properties"), warnings };
}

describe("serve --config", () => {
  test("finds the directory that Java would", async () => {
    const bytes = Buffer.from("log.dirs=data-Müller\r\n", "latin1");
    const { names, warnings } = await served(join(root, "latin1"), bytes);
    expect(names).toEqual(["data-Müller"]);
    expect(warnings).not.toContain(" warn ");
  }, 60_000);

  test("of UTF-8 warns, and goes on with data that is there already", async () => {
    const dir = join(root, "utf8");
    const fresh = await served(dir, "log.dirs=data-Müller\n");
    expect(fresh.names).toEqual(["data-MÃ¼ller"]);
    expect(fresh.warnings).toContain("write log.dirs=data-M\\u00FCller");
    rmSync(join(dir, "data-MÃ¼ller"), { recursive: true });
    await served(dir, "log.dirs=data-M\\u00FCller\n");
    const kept = await served(dir, "log.dirs=data-Müller\n");
    expect(kept.names).toEqual(["data-Müller"]);
    expect(kept.warnings).toContain("the data is in data-Müller, which is used");
  }, 60_000);

  test("behind a byte-order mark goes on with data that is there already", async () => {
    const dir = join(root, "marked");
    await served(dir, "log.dirs=own\nnode.id=1\n");
    const { names, warnings } = await served(dir, "\ufefflog.dirs=own\nnode.id=1\n");
    expect(names).toEqual(["own"]);
    expect(warnings).toContain("the data is in own, which is used");
    const other = await served(dir, "\ufefflog.dirs=own\nlog.dirs=other\n");
    expect(other.names.sort()).toEqual(["other", "own"]);
  }, 60_000);

  test.each([
    ["an empty one", "", "it sets nothing"],
    ["comments alone", "# node.id=1\n", "it sets nothing"],
    ["UTF-16", Buffer.from("\ufefflog.dirs=data\n", "utf16le"), "it is UTF-16LE text"],
    ["another kind", '{ "log.dirs": "data" }\n', "nothing in it is a broker's property, such as {"],
    ["one line behind a byte-order mark", "\ufefflog.dirs=data", "nothing in it is a broker's property"],
  ])("refuses %s, and makes nothing", async (_name, bytes, reason) => {
    const dir = mkdtempSync(join(root, "refused-"));
    const file = join(dir, "server.properties");
    writeFileSync(file, bytes);
    const { code, error } = await millrace(["serve", "--port", "0", "--dir", join(dir, "data"), "--config", file]);
    expect([code, error]).toEqual([1, expect.stringContaining(`--config ${file}: ${reason}`) as never]);
    expect(readdirSync(dir)).toEqual(["server.properties"]);
  });

  test("refuses a directory", async () => {
    const { code, error } = await millrace(["serve", "--port", "0", "--config", root]);
    expect([code, error]).toEqual([1, `millrace: --config ${root}: it is a directory: name a file\n`]);
  });
});

describe("configs --add-config-file", () => {
  const world = cliWorld();

  test("reads alike, and warns alike", async () => {
    const file = join(root, "topic.properties");
    const alter = ["configs", ...world.at, "--alter", "--topic", "t", "--add-config-file", file];
    await millrace(["topics", ...world.at, "--create", "--topic", "t"]);
    writeFileSync(file, "\ufeff# by an editor\r\nretention.ms=5\r\n");
    const marked = await millrace(alter);
    expect([marked.code, marked.error]).toEqual([0, expect.stringContaining("save it without the mark") as never]);
    writeFileSync(file, Buffer.from("retention.ms=5\n", "utf16le"));
    expect((await millrace(alter)).error).toContain("it is UTF-16LE text");
    writeFileSync(file, "");
    expect((await millrace(alter)).error).toContain("it sets nothing");
  }, 60_000);
});

describe("delete-records --offset-json-file", () => {
  const world = cliWorld();

  test("is read as saved, or refused in a line", async () => {
    const file = join(root, "offsets.json");
    const run = () => millrace(["delete-records", ...world.at, "--offset-json-file", file]);
    await millrace(["produce", ...world.at, "--topic", "cut"], "1\n2\n3\n");
    const json = '\ufeff{"partitions": [{"topic": "cut", "partition": 0, "offset": 2}], "version": 1}\r\n';
    writeFileSync(file, Buffer.from(json, "utf16le"));
    expect((await run()).out).toContain("cut-0\tlow_watermark: 2\n");
    writeFileSync(file, '{"partitions": [null]}');
    expect((await run()).error).toBe(
      `millrace: --offset-json-file ${file}: null needs "topic", "partition" and "offset"\n`,
    );
  }, 60_000);
});
