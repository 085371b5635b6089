/**
 * Creates golden data directories with a release of Millrace: after a clean shutdown, after a kill -9 with a
 * journal, and after a power loss that dropped from the segments all data that was durable only in the journal.
 *
 *   bun test/system/promises/golden.ts RELEASE OUT
 *
 * RELEASE is a folder with that release and its packages: `git worktree add --detach RELEASE COMMIT`, `npm ci` there.
 * OUT gets NAME.tar.gz for each: NAME/, the data directory, and NAME.json, what the release itself found in it.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { Client } from "../../../engine/cluster/client/client.ts";
import { Program } from "../../support/programs/process.ts";
import { fill, fillJournal, TIMELESS, WHILE_FILLING } from "./contents.ts";
import { readAll, tellAll, topicsOf } from "./inventory.ts";
import type { Api, Inventory } from "./inventory.ts";

type JournalFormat = typeof import("../../../engine/storage/journal/journal_format.ts");

const START_MS_MAX = 180_000;

export async function withBroker(
  release: string,
  dir: string,
  properties: Readonly<Record<string, string>>,
  work: (client: Client) => Promise<void>,
  end: "stop" | "kill",
): Promise<void> {
  const settings = Object.entries(properties).flatMap(([name, value]) => ["--set", `${name}=${value}`]);
  const main = join(release, "engine/cli/main.ts");
  const program = Program.start([process.execPath, main, "serve", "--port", "0", "--dir", dir, ...settings]);
  try {
    const [, port] = await program.waitFor(/127\.0\.0\.1:(\d+)/, START_MS_MAX);
    const client = await Client.connect({ host: "127.0.0.1", port: Number(port), clientId: "golden" });
    await work(client);
    if (end === "kill") await program.kill();
    client.close();
    if (end === "stop" && (await program.stop()) !== 0) throw new Error(program.output);
  } finally {
    await program.kill();
  }
}

/** Returns the inventory that `release` reads from a copy of `dir`. */
export async function inventoryBy(release: string, dir: string): Promise<Inventory> {
  const copy = `${dir}.copy`;
  cpSync(dir, copy, { recursive: true });
  let told = {};
  let topics: Awaited<ReturnType<typeof topicsOf>> = [];
  await withBroker(
    release,
    copy,
    TIMELESS,
    async (client) => {
      told = await tellAll(client);
      topics = await topicsOf(client);
    },
    "stop",
  );
  const api = (await import(join(release, "engine/embed/index.ts"))) as Api;
  const records = await readAll(api, copy, topics, TIMELESS);
  rmSync(copy, { recursive: true });
  return { told, records };
}

/** Erases every journaled range from its log file, as if that write had never reached the device. */
async function cutWhatIsJournaled(release: string, dir: string): Promise<number> {
  const format = (await import(join(release, "engine/storage/journal/journal_format.ts"))) as JournalFormat;
  const native = (await import(join(release, "native/native.ts"))) as typeof import("../../../native/native.ts");
  const { crc32c } = native.loadNative("off");
  const logs = new Map<string, Map<number, number>>();
  for (const name of readdirSync(join(dir, "millrace.journal"))) {
    const file = new Uint8Array(readFileSync(join(dir, "millrace.journal", name)));
    const first = format.readBlock(file, crc32c);
    for (let at = 0; ;) {
      const bytes = file.subarray(at);
      const block = format.readBlock(bytes, crc32c);
      if (block === null || block.generation !== first?.generation) break;
      for (const { bytes: entry, path, position } of format.readEntries(bytes, block.length)) {
        const ends = logs.get(path) ?? new Map<number, number>();
        logs.set(path, ends.set(position, position + entry.length));
      }
      at += format.pagesUpTo(block.length);
    }
  }
  for (const [path, ends] of logs) if (existsSync(join(dir, path))) takeAway(join(dir, path), ends);
  return logs.size;
}

/** Zeroes the ranges, like allocated but unwritten blocks, and truncates trailing ones, like a lost size update. */
function takeAway(path: string, ends: ReadonlyMap<number, number>): void {
  const bytes = readFileSync(path);
  let size = bytes.length;
  for (const [start, end] of [...ends].sort(([one], [other]) => other - one)) {
    bytes.fill(0, start, end);
    if (end === size) size = start;
  }
  writeFileSync(path, bytes.subarray(0, size));
}

export function pack(out: string, name: string, dir: string, inventory: object): void {
  const work = mkdtempSync(join(tmpdir(), "millrace-pack-"));
  cpSync(dir, join(work, name), { recursive: true });
  writeFileSync(join(work, `${name}.json`), JSON.stringify(inventory));
  const archive = join(out, `${name}.tar.gz`);
  const packed = Bun.spawnSync(
    ["tar", "--sparse", "--sort=name", "--owner=0", "--group=0", "-czf", archive, "-C", work, name, `${name}.json`],
    { env: { ...process.env, GZIP: "-9" } },
  );
  rmSync(work, { recursive: true });
  if (!packed.success) throw new Error(`packing ${archive}: ${packed.stderr.toString()}`);
}

async function main(release: string, out: string): Promise<void> {
  mkdirSync(out, { recursive: true });
  const root = mkdtempSync(join(tmpdir(), "millrace-golden-"));
  try {
    const stopped = join(root, "stopped");
    await withBroker(release, stopped, WHILE_FILLING, (client) => fill(client, stopped), "stop");
    pack(out, "stopped", stopped, await inventoryBy(release, stopped));

    const killed = join(root, "killed");
    await withBroker(
      release,
      killed,
      WHILE_FILLING,
      async (client) => {
        await fill(client, killed);
        await fillJournal(client, killed);
      },
      "kill",
    );
    const inventory = await inventoryBy(release, killed);
    pack(out, "killed", killed, inventory);

    const logs = await cutWhatIsJournaled(release, killed);
    if (logs === 0) throw new Error("the journal was empty: once more");
    const restored = await inventoryBy(release, killed);
    if (!isDeepStrictEqual(restored, inventory)) {
      writeFileSync(join(out, "restored.json"), JSON.stringify(restored, null, 1));
      writeFileSync(join(out, "expected.json"), JSON.stringify(inventory, null, 1));
      throw new Error("the release itself did not find all again: compare restored.json with expected.json");
    }
    pack(out, "cut", killed, inventory);
    console.error(`${logs} logs were cut`);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

if (import.meta.main) {
  const [release, out] = process.argv.slice(2);
  if (release === undefined || out === undefined) throw new Error("give two folders: that of a release, and where to");
  await main(resolve(release), resolve(out));
}
