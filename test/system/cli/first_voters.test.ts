/** Tests `millrace format` for dynamic quorums: the initial voters, and the rejection of invalid flags. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemDisk } from "../../../engine/io/system/disk_system.ts";
import { formatProperties } from "../../../engine/core/config/properties.ts";
import { loadMetadata } from "../../../engine/cluster/metadata/log/metadata_reader.ts";
import { fixedVoters, votersOf } from "../../../engine/cluster/raft/voters/voter_set.ts";
import { millrace, printed } from "../../support/cli/harness.ts";

const root = mkdtempSync(join(tmpdir(), "millrace-voters-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const ID = "Xb8rnzIaWXG2u4SZHGPRDw";
let count = 0;

function config(texts: Readonly<Record<string, string>> = {}) {
  const dir = join(root, `node-${count++}`);
  const file = `${dir}.properties`;
  writeFileSync(
    file,
    formatProperties(
      Object.entries({
        "process.roles": "controller",
        "node.id": "1",
        listeners: "CONTROLLER://:9093",
        "log.dirs": dir,
        "advertised.listeners": "CONTROLLER://one:9093",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.bootstrap.servers": "one:9093",
        ...texts,
      }),
    ),
  );
  return { dir, file };
}

function voters(dir: string) {
  const { controls } = loadMetadata(systemDisk({ readOnly: true }), join(dir, "__cluster_metadata-0"), null);
  return votersOf(controls, fixedVoters(new Map(), "")).voters.map(
    ({ key, listeners: [at] }) => `${key.id}@${at!.host}:${at!.port}:${key.directoryId}`,
  );
}

const directoryId = (dir: string) => /directory\.id=(.*)/.exec(readFileSync(join(dir, "meta.properties"), "utf8"))![1]!;

test("--standalone: this one alone has a vote", async () => {
  const { dir, file } = config();
  await printed(["format", "-s", "-t", "a-cluster", "-c", file]);
  expect(voters(dir)).toEqual([`1@one:9093:${directoryId(dir)}`]);
});

test("--initial-controllers: each knows all, and has the directory id that it was given", async () => {
  const { dir, file } = config();
  const list = `1@one:9093:${ID},2@[::1]:9094:${ID.toLowerCase()}`;
  await printed(["format", "--initial-controllers", list, "-t", "a-cluster", "-c", file]);
  expect(voters(dir)).toEqual([`1@one:9093:${ID}`, `2@::1:9094:${ID.toLowerCase()}`]);
  expect(directoryId(dir)).toBe(ID);
});

test.each<[string, string[], Record<string, string>, string]>([
  ["two of the flags", ["-s", "-N"], {}, "give one of them"],
  ["fixed voters", ["-s"], { "controller.quorum.voters": "1@one:9093" }, "leave out controller.quorum.voters"],
  [
    "a broker",
    ["-s"],
    { "process.roles": "broker", listeners: "PLAINTEXT://one:9092", "advertised.listeners": "PLAINTEXT://one:9092" },
    "not a controller",
  ],
  ["a list without directories", ["-I", "1@one:9093"], {}, "ID@HOST:PORT:DIRECTORY-ID"],
  ["a list without this node", ["-I", `2@two:9093:${ID}`], {}, "--no-initial-controllers"],
  ["a list that names one twice", ["-I", `1@one:9093:${ID},1@two:9093:${ID}`], {}, "node.id of its own"],
])("%s: refused, and nothing is made", async (_, flags, texts, text) => {
  const { dir, file } = config(texts);
  const { code, error } = await millrace(["format", ...flags, "-t", "a-cluster", "-c", file]);
  expect([code, error.trim().split("\n").length]).toEqual([1, 1]);
  expect(error).toContain(text);
  expect(systemDisk({ readOnly: true }).exists(join(dir, "meta.properties"))).toBe(false);
});
