/** Runs the commands of the README and of the tutorial, in order. In the blocks only the port differs. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { printed } from "../../support/cli/harness.ts";
import { until } from "../../support/programs/until.ts";
import { Program, run } from "../../support/programs/process.ts";
import { freePair } from "../../support/node/machines.ts";
import { PAGE_TIMEOUT_MS, WHY_NOT, blocksOf, makeClone, npmEnv, readPage, runPage } from "../../support/docs/pages.ts";

if (WHY_NOT !== null) console.error(`skipped: the first steps of the docs: ${WHY_NOT} on this machine`);

const folders: string[] = [];
function newClone(): string {
  const folder = makeClone();
  folders.push(folder);
  return folder;
}
afterAll(async () => {
  await Program.killAll();
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

/** Starts each command once the one before it is ready. */
async function startNodes(lines: readonly string[], cwd: string): Promise<Program[]> {
  const nodes: Program[] = [];
  for (const line of lines) {
    const node = Program.start(line.split(" "), { cwd, env: npmEnv(cwd) });
    nodes.push(node);
    await node.waitFor(/^millrace ready/m, PAGE_TIMEOUT_MS);
  }
  return nodes;
}

describe.skipIf(WHY_NOT !== null)("the README", () => {
  test(
    "starts a broker, writes a record and reads it back",
    async () => {
      const folder = newClone();
      const outputs = await runPage("README.md", folder);
      expect([...outputs.keys()][0]).toBe("npm start");
      expect(outputs.get("npm start")).toContain(`data in ${join(folder, "data")},`);
      expect(outputs.get("npx millrace consume --topic first --from-beginning --exit-at-end")).toBe("hello\n");
    },
    PAGE_TIMEOUT_MS,
  );

  test(
    "takes its program from a directory to two processes and a cluster",
    async () => {
      const cwd = newClone();
      const program = join(cwd, "program/app.mjs");
      writeFileSync(program, blocksOf(readPage("README.md"), "ts")[0]!.text);
      const expectRun = async (env: Record<string, string> = {}): Promise<string> => {
        const result = await run([process.execPath, "--no-install", program], { cwd, env });
        expect(result.code, result.stderr).toBe(0);
        return result.stdout;
      };
      const events = (count: number): string =>
        Array.from({ length: count }, (_, offset) => `${offset} {\n  type: "signed up",\n}\n`).join("");
      expect(await expectRun()).toBe(events(1));
      expect(await Promise.all([expectRun(), expectRun()])).toContain(events(3));

      const block = blocksOf(readPage("README.md"), "text").find(({ text }) => text.includes("--join"))!.text;
      const ports = new Map(["9092", "9192", "9292"].map((port) => [port, String(freePair())]));
      const lines = block.replaceAll(/\b9\d92\b/g, (port) => ports.get(port)!);
      const nodes = await startNodes(lines.match(/^npm start .*/gm)!, cwd);
      expect(nodes).toHaveLength(3);
      const at = ["-b", `127.0.0.1:${ports.get("9092")}`];
      await printed([.../^npx millrace (topics .*)$/m.exec(lines)![1]!.split(" "), ...at]);
      const env = { DATABASE: /^DATABASE=(\S+) node app\.mjs$/m.exec(lines)![1]! };
      expect(await expectRun(env)).toBe(events(4));
      await until("nothing is at risk", async () => !(await printed(["cluster", ...at])).includes("at risk:"));
      expect(await nodes.shift()!.stop()).toBe(0);
      expect(await expectRun(env)).toBe(events(5));
      for (const node of nodes.reverse()) expect(await node.stop()).toBe(0);
    },
    PAGE_TIMEOUT_MS,
  );
});

describe.skipIf(WHY_NOT !== null)("the cluster guide", () => {
  test(
    "makes a cluster of three nodes in three lines",
    async () => {
      const folder = newClone();
      const block = blocksOf(readPage("docs/operate/create-a-cluster.md"), "text").find(({ text }) =>
        text.includes("--join"),
      )!.text;
      const ports = new Map(["9092", "9192", "9292"].map((port) => [port, String(freePair())]));
      const lines = `npm start -- --port 9092${block.slice("npm start".length)}`.replaceAll(/\b9\d92\b/g, (port) =>
        ports.get(port)!,
      );
      const nodes = await startNodes(lines.trim().split("\n"), folder);
      expect(nodes).toHaveLength(3);
      const told = await run(["npx", "millrace", "cluster", "--bootstrap-server", `127.0.0.1:${ports.get("9292")}`], {
        cwd: folder,
        env: npmEnv(folder),
      });
      expect(told.stdout.match(/ in service /g)).toHaveLength(3);
      for (const node of nodes.reverse()) expect(await node.stop()).toBe(0);
    },
    PAGE_TIMEOUT_MS,
  );
});

describe.skipIf(WHY_NOT !== null)("the tutorial", () => {
  const folder = newClone();
  let outputs: ReadonlyMap<string, string> = new Map();
  beforeAll(async () => {
    outputs = await runPage("docs/start/tutorial.md", folder);
  }, PAGE_TIMEOUT_MS);

  /** Returns the output of the block that ends with this line. */
  function outputOf(lastLine: string): string {
    const output = outputs.get(lastLine);
    expect(output, `a block that ends with "${lastLine}"`).toBeDefined();
    return output!;
  }

  test("writes a record and reads it back", () => {
    expect(outputOf("npx millrace consume --topic first --from-beginning --exit-at-end")).toBe("hello\n");
  });

  test("gets every line back from each codec, and counts them", () => {
    const count = readFileSync(join(folder, "files.txt")).filter((byte) => byte === 10).length;
    expect(count).toBeGreaterThan(100);
    expect(outputOf("wc -l < files.txt").trim()).toBe(String(count));
    const codecs = readPage("docs/start/tutorial.md")
      .match(/^for codec in (.*); do$/m)![1]!
      .split(" ");
    expect(codecs).toHaveLength(5);
    expect(outputOf("done").trim().split(/\s+/)).toEqual(codecs.map(() => String(count)));
  });

  test("finds the directory whole while it is used, and after the stop", () => {
    expect(outputOf("npx millrace check data")).toBe("data: no problems\n");
    expect(outputOf("wc -c data/files-*-0/*.log")).toStartWith("data: no problems\n");
  });

  test("sees the codec and the record in a dump, and what the codecs save", () => {
    const dumps = outputOf("npx millrace dump --print-data-log data/first-0/00000000000000000000.log");
    expect(dumps).toContain("compresscodec: zstd");
    expect(dumps).toContain("payload: hello");
    const sizes = new Map(
      [...outputOf("wc -c data/files-*-0/*.log").matchAll(/^ *(\d+) data\/files-(\w+)-0/gm)].map(
        (match) => [match[2]!, Number(match[1])] as const,
      ),
    );
    for (const codec of ["gzip", "snappy", "lz4", "zstd"]) {
      expect(sizes.get(codec), codec).toBeLessThan(sizes.get("none")! / 2);
    }
  });
});
