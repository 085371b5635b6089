/** What goes wrong is told in one line that says what to do, with exit code 1. */
import { describe, expect, test } from "bun:test";
import { chmodSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startBroker } from "../../../engine/embed/index.ts";
import { MAIN, cliWorld, millrace, printed } from "../../support/cli/harness.ts";
import { VERSION_LINE } from "../../support/programs/version.ts";

const COMMANDS = [
  "serve", "topics", "produce", "consume", "groups", "configs", "get-offsets", "delete-records", "transactions",
  "log-dirs", "broker-api-versions", "dump", "check", "recover", "bench",
];

/** Root may read everything: it runs the command as somebody else, who has to be able to read the clone. */
const OTHER_USER = process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
const CAN_BE_REFUSED = Bun.spawnSync(["env", ...OTHER_USER, process.execPath, MAIN, "--version"]).exitCode === 0;
if (!CAN_BE_REFUSED) console.error("skipped: a missing permission: no other user can run the command here");

const world = cliWorld({ "auto.create.topics.enable": "false" });

async function lineOf(args: readonly string[], input = ""): Promise<string> {
  const { code, error, out } = await millrace(args, input);
  expect(code).toBe(1);
  expect(out).toBe("");
  expect(error).toStartWith("millrace: ");
  expect(error.trimEnd().split("\n").length).toBe(1);
  return error;
}

describe("a full disk below standard output", () => {
  /** Every write to it fails as on a full disk. */
  const FULL = "/dev/full";

  test.skipIf(!existsSync(FULL))("is told by whatever prints", async () => {
    await printed(["topics", ...world.at, "--create", "--topic", "full"]);
    await printed(["produce", ...world.at, "--topic", "full"], "a\n");
    const segment = join(world.dataDir, "full-0", "00000000000000000000.log");
    const commands = [
      ["--help"],
      ["topics", ...world.at, "--list"],
      ["get-offsets", ...world.at, "--topic", "full"],
      ["check", world.dataDir],
      ["consume", ...world.at, "--topic", "full", "--from-beginning", "--exit-at-end"],
      ["dump", segment],
    ];
    for (const command of commands) {
      const child = Bun.spawn([process.execPath, MAIN, ...command], { stdout: Bun.file(FULL), stderr: "pipe" });
      const error = await new Response(child.stderr).text();
      expect([command[0], error]).toEqual([
        command[0],
        "millrace: cannot write to standard output: no space left on device\n",
      ]);
      expect(await child.exited).toBe(1);
    }
  });
});

describe("help", () => {
  test("lists the commands, and tells of each", async () => {
    const overview = await printed(["--help"]);
    for (const name of COMMANDS) {
      expect(overview).toContain(`\n  ${name} `);
      const { code, out } = await millrace([name, "--help"]);
      expect(code).toBe(0);
      expect(out).toContain(`Usage: millrace ${name} `);
      for (const line of out.split("\n")) expect(line.length).toBeLessThan(130);
    }
  });

  test("of one command can be asked for either way", async () => {
    expect(await printed(["help", "topics"])).toBe(await printed(["topics", "--help"]));
    expect(await lineOf(["help", "explode"])).toContain('no command "explode"');
  });

  test("stands beside the version", async () => {
    expect(await printed(["--version"])).toBe(VERSION_LINE);
  });

  test("comes when no command was given, too", async () => {
    const { code, out } = await millrace([]);
    expect([code, out]).toEqual([1, expect.stringContaining("Usage: millrace COMMAND") as never]);
  });
});

describe("refused in one line:", () => {
  test("a command that is none", async () => {
    expect(await lineOf(["explode"])).toContain('no command "explode"');
    expect(await lineOf(["constructor"])).toContain("--help");
  });

  test("a flag that is none", async () => {
    for (const command of COMMANDS) {
      expect(await lineOf([command, "--nope"])).toContain(`unknown flag --nope: see \`millrace ${command} --help\``);
    }
  });

  test("a topic that was not named", async () => {
    expect(await lineOf(["consume", ...world.at])).toContain("--topic is missing");
    expect(await lineOf(["produce", ...world.at])).toContain("--topic is missing");
  });

  test("a broker that is not there", async () => {
    for (const command of ["topics --list", "produce -t t", "consume -t t"]) {
      const line = await lineOf([...command.split(" "), "--bootstrap-server", "127.0.0.1:1"]);
      expect(line).toContain("no broker responds at 127.0.0.1:1: start one with `millrace serve`");
    }
    expect(await lineOf(["consume", "-t", "t", "-b", "nowhere:port"])).toContain("write it as HOST:PORT");
    expect(await lineOf(["topics", "--list", "-b", "no-such-host.invalid:9092"]))
      .toBe("millrace: the name no-such-host.invalid cannot be resolved: name another with --bootstrap-server\n");
  });

  test("a topic that does not exist", async () => {
    const read = ["consume", ...world.at, "--exit-at-end", "-t"];
    expect(await lineOf([...read, "none"])).toContain("there is no topic none: `millrace topics");
    expect(await lineOf(["consume", ...world.at, "-t", "no name"])).toContain("not a legal topic name");
    expect(await lineOf(["produce", ...world.at, "-t", "none"], "x\n")).toContain("--create --topic none");
    expect(await lineOf(["topics", ...world.at, "--describe", "--topic", "none"])).toContain("no topic matches none");
  });

  test("a partition, an offset or a codec that does not exist", async () => {
    await printed(["topics", ...world.at, "--create", "--topic", "small"]);
    const read = ["consume", ...world.at, "-t", "small"];
    expect(await lineOf([...read, "--partition", "1"])).toContain("small has 1, numbered from 0");
    expect(await lineOf([...read, "--offset", "7"])).toContain("small 0 holds 0 to 0");
    expect(await lineOf([...read, "--offset", "soon"])).toContain("give a number, -N, earliest, latest or @TIME");
    expect(await lineOf([...read, "--offset", "0", "--from-beginning"])).toContain("give one of them");
    expect(await lineOf([...read, "--max-messages", "few"])).toContain("--max-messages few");
    expect(await lineOf([...read, "--isolation-level", "total"])).toContain("read_committed");
    const write = ["produce", ...world.at, "-t", "small"];
    expect(await lineOf([...write, "-z", "rar"])).toContain("give none, gzip, snappy, lz4 or zstd");
    expect(await lineOf([...write, "--acks", "2"])).toContain("give all, 1 or 0");
    expect(await lineOf([...write, "-p", "9"])).toContain("small has 1");
    expect(await lineOf([...write, "-H", "no value"])).toContain("key=value");
    expect(await lineOf([...write, "-K", ""])).toContain("at least one character");
  });

  test("a file of a flag that cannot be read or written", async () => {
    const missing = join(world.root, "missing");
    const group = ["groups", ...world.at, "--reset-offsets", "--group", "g", "--all-topics", "--execute"];
    const commands = [
      ["serve", "--port", "0", "--config", missing],
      ["configs", ...world.at, "--alter", "--topic", "t", "--add-config-file", missing],
      ["delete-records", ...world.at, "--offset-json-file", missing],
      [...group, "--from-file", missing],
      ["bench", "produce", ...world.at, "--html", join(missing, "page.html")],
    ];
    for (const command of commands) {
      const [flag, file] = command.slice(-2);
      expect(await lineOf(command)).toBe(`millrace: ${flag} ${file}: no such file or directory\n`);
    }
  });

  test("a text that would colour the terminal", async () => {
    const line = await lineOf(["consume", ...world.at, "-e", "--topic", "\u001b[31mred"]);
    expect(line).toStartWith("millrace: topic \\x1b[31mred: not a legal topic name");
  });

  test("a broker's id that is none", async () => {
    const describing = ["log-dirs", ...world.at, "--describe", "--broker-list", "1,x"];
    expect(await lineOf(describing)).toContain("there is no broker x, only 1");
  });

  test("a pattern that is none", async () => {
    const list = ["transactions", ...world.at, "list", "--transactional-id-pattern", "("];
    expect(await lineOf(list)).toContain("not a valid regular expression");
  });

  test("a file that is missing, or none", async () => {
    const write = ["produce", ...world.at, "-t", "small"];
    expect(await lineOf([...write, join(world.root, "missing.txt")])).toContain("no such file");
    expect(await lineOf([...write, world.root])).toContain("a directory");
    expect(await lineOf([...write, "one", "two"])).toContain("give one FILE");
  });

  test("a line that the topic does not take: all before it are there, and none after it", async () => {
    const config = ["--partitions", "3", "--config", "max.message.bytes=2000"];
    await printed(["topics", ...world.at, "--create", "--topic", "strict", ...config]);
    const keyed = (from: number, to: number): string =>
      Array.from({ length: to - from }, (_, index) => `key ${from + index}:fits\n`).join("");
    const input = `${keyed(0, 1_000)}long:${"x".repeat(5_000)}\n${keyed(1_000, 2_000)}`;
    const line = await lineOf(["produce", ...world.at, "-t", "strict", "-K", ":"], input);
    expect(line).toStartWith("millrace: line 1001 is too long: strict ");
    expect(line).toContain("max.message.bytes");
    expect(line).toContain("(1000 records were acknowledged before)");
    const read = ["consume", ...world.at, "-t", "strict", "--from-beginning", "-e", "-K", ":"];
    expect((await printed(read)).split("\n").sort()).toEqual(keyed(0, 1_000).split("\n").sort());
  });

  test("a broker that goes away", async () => {
    const broker = await startBroker({ dir: join(world.root, "short-lived"), port: 0, flush: "os" });
    const at = ["-b", `127.0.0.1:${broker.port}`];
    await printed(["topics", ...at, "--create", "--topic", "t"]);
    await printed(["produce", ...at, "-t", "t"], "a\n");
    const child = Bun.spawn([process.execPath, MAIN, "consume", ...at, "-t", "t", "-o", "0", "--timeout-ms", "60000"], {
      stdout: "pipe",
      stderr: "pipe",
    });
    await child.stdout.getReader().read();
    await broker.close();
    expect(await child.exited).toBe(1);
    const line = `millrace: the connection to 127.0.0.1:${broker.port} is closed\n`;
    expect(await new Response(child.stderr).text()).toBe(line);
  });

  test("a port or a data directory that cannot be", async () => {
    expect(await lineOf(["serve", "--port", "99999"])).toContain("--port 99999: ports go from 1 to 65535, 0 takes");
    expect(await lineOf(["serve", "--health-port", "65536", "--port", "0", "--dir", join(world.root, "unused")]))
      .toContain("--health-port 65536: ports go from 1 to 65535");
    expect(await lineOf(["serve", "--port", "0", "--dir", "/proc/none/data"]))
      .toContain("/proc/none could not be created (ENOENT): choose another place with --dir");
    expect(await lineOf(["serve", "--port", "0", "--host", "192.0.2.1", "--dir", join(world.root, "unused")]))
      .toContain("192.0.2.1 is not an address of this machine: choose another with --host");
  });

  test("a directory without a name, as of a variable that is not set", async () => {
    expect(await lineOf(["serve", "--port", "0", "--dir", ""])).toContain("log.dirs is empty: name the data directory");
    expect(await lineOf(["check", ""])).toContain("name one data directory");
    expect(await lineOf(["recover", ""])).toContain("name one data directory");
  });

  test.skipIf(!CAN_BE_REFUSED)("a directory or a file that belongs to somebody else", async () => {
    const dir = join(world.root, "private");
    const file = join(dir, "00000000000000000000.log");
    mkdirSync(dir);
    writeFileSync(file, "");
    chmodSync(world.root, 0o755);
    chmodSync(dir, 0);
    for (const [command, path] of [["check", dir], ["dump", file]] as const) {
      const child = Bun.spawnSync([...OTHER_USER, process.execPath, MAIN, command, path]);
      expect(child.exitCode).toBe(1);
      const [line, rest] = child.stderr.toString().split("\n");
      expect(line).toStartWith(`millrace: not allowed to use ${dir}`);
      expect([line, rest]).toEqual([expect.stringContaining(": check the owner") as never, ""]);
    }
    chmodSync(dir, 0o755); // else it could not be removed
  });

  test("a directory to recover that holds no data", async () => {
    expect(await lineOf(["recover", world.root])).toContain("is not a data directory: it has no meta.properties");
  });

  test("a directory that is none", async () => {
    expect(await lineOf(["check", join(world.root, "missing")])).toContain("no such directory");
    expect(await lineOf(["check"])).toContain("name one data directory");
    expect(await lineOf(["dump"])).toContain("name a file");
    expect(await lineOf(["dump", join(world.root, "missing.log")])).toContain("does not exist");
    const other = join(world.root, "other.txt");
    writeFileSync(other, "x");
    expect(await lineOf(["dump", other])).toContain(".timeindex");
    // Where nothing is a data directory's, a line for each file would say no more.
    mkdirSync(join(world.root, "folder"));
    for (const name of ["folder/inner", "folder/other"]) mkdirSync(join(world.root, name));
    const foreign = await millrace(["check", join(world.root, "folder")]);
    expect(foreign.code).toBe(1);
    expect(foreign.out.trimEnd().split("\n")).toEqual([
      expect.stringContaining("not a formatted data directory") as never,
      `${join(world.root, "folder")}: 1 problem`,
    ]);
    mkdirSync(join(world.root, "empty"));
    const { code, out } = await millrace(["check", join(world.root, "empty")]);
    expect([code, out]).toEqual([1, expect.stringContaining("not a formatted data directory") as never]);
  });
});
