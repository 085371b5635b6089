/** Helpers that run in-process brokers, back them up and serve the restored directories. */
import { afterAll } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeDatabase } from "../../../engine/node/start_node.ts";
import { Broker } from "../../../engine/server/kafka/broker.ts";
import { backupCommand } from "../../../engine/cli/backup/backup_command.ts";
import { checkCommand } from "../../../engine/cli/data/check.ts";
import { recoverCommand } from "../../../engine/cli/data/recover.ts";
import { parseCommand } from "../../../engine/tools/shell/command.ts";
import { restoreCommand } from "../../../engine/cli/backup/restore_command.ts";
import { configOf, systemMachine } from "../../../engine/embed/machine.ts";
import type { ConfigValues } from "../../../engine/database/options.ts";
import { scratchDisk } from "../../../engine/io/system/disk_scratch.ts";
import { SystemNet } from "../../../engine/io/runtime/net_system.ts";
import { endOfTick } from "../../../engine/io/async/turn.ts";
import { openAlone } from "../../../engine/cluster/store/store_opening.ts";
import type { TestTopics } from "../../../engine/embed/testing/api.ts";
import { wantedTopics } from "../../../engine/embed/testing/literals.ts";
import { committedNow } from "./committed_now.ts";
import { loadNative } from "../../../native/native.ts";
import { batchOf } from "../broker/harness.ts";

/** Returns a generator of unused paths, which are removed after the file's tests. */
export function newPaths(): () => string {
  const root = mkdtempSync(join(tmpdir(), "millrace-backup-"));
  afterAll(() => rmSync(root, { recursive: true, force: true }));
  let count = 0;
  return () => join(root, String(++count));
}

export const SILENT = { out() {}, error() {}, drained: () => Promise.resolve(), interactive: false };
const COMMANDS = { backup: backupCommand, restore: restoreCommand, check: checkCommand, recover: recoverCommand };

/** Runs a command in this process and resolves to its output. Rejects if the command fails. */
export async function command(name: keyof typeof COMMANDS, ...args: (string | number)[]): Promise<string> {
  let out = "";
  const write = (text: string | Uint8Array) => void (out += String(text));
  const { flags, positionals } = parseCommand(COMMANDS[name], args.map(String));
  const terminal = { ...SILENT, out: write, error: write };
  const code = await COMMANDS[name].run(flags, positionals, terminal).catch((cause: Error) => {
    throw new Error(out + cause.message, { cause });
  });
  if (code !== 0) throw new Error(out);
  return out;
}

export function refusal(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => "no refusal",
    (error: Error) => error.message,
  );
}

export type Node = Awaited<ReturnType<typeof startNode>>;

export async function startNode(dirs: string | string[], topics: TestTopics = {}, properties: ConfigValues = {}) {
  const machine = systemMachine(undefined);
  const [first, ...others] = [dirs].flat().map((dir) => ({ dir, disk: scratchDisk(() => endOfTick(machine.clock)) }));
  const config = configOf(first!, {
    listeners: "PLAINTEXT://127.0.0.1:0",
    "log.retention.ms": -1,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
    "share.coordinator.state.topic.num.partitions": 1,
    ...properties,
  });
  const store = await openAlone({ ...machine, ...first!, others, config });
  const broker = Broker.start(store, { makeDatabase, ...machine, net: new SystemNet(loadNative()) });
  const create = (wanted: TestTopics) => store.createTopics(wantedTopics(wanted, 1), { validateOnly: false });
  await create(topics);
  const partition = (topic: string, index = 0) => store.partitions.find(topic, index)!;
  const records = (topic: string) =>
    store.image
      .topic(topic)!
      .partitions.flatMap((_, index) => [...committedNow(partition(topic, index), machine.codecs)]);
  const { port } = broker.addresses[0]!;
  return {
    store,
    create,
    partition,
    records,
    port,
    dir: first!.dir,
    brokers: [`127.0.0.1:${port}`],
    values: (topic: string) => records(topic).map(({ value }) => value),
    async append(topic: string, values: readonly string[], key: string | null = null) {
      const batch = values.map((value) => ({
        key: key === null ? null : Buffer.from(key),
        value: Buffer.from(value),
        timestamp: Date.now(),
      }));
      const result = partition(topic).append([batchOf(batch)], "client");
      if (!result.ok) throw new Error(result.message);
      await result.settled;
    },
    [Symbol.asyncDispose]: () => broker.stop().then(() => store.close()),
  };
}

/** Restores a backup, requires `check --strict` to pass, and starts a broker on the directory. */
export async function restored(backups: string, dir: string, ...flags: (string | number)[]): Promise<Node> {
  await command("restore", backups, dir, ...flags);
  await command("check", "--strict", dir);
  return startNode(dir);
}

/** Returns a timestamp that is at least any taken before this call, and less than any taken after it. */
export async function moment(): Promise<number> {
  const now = Date.now();
  while (Date.now() <= now) await Bun.sleep(1);
  return now;
}
