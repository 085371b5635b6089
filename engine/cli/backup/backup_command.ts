import { LiveNode } from "../../tools/backup/live_node.ts";
import { brokersOf, bytesOf, chunksOf, partitionLogsOf } from "../../tools/backup/manifest.ts";
import type { Manifest } from "../../tools/backup/manifest.ts";
import { isoTime } from "../../tools/backup/restore_plan.ts";
import { takeBackup } from "../../tools/backup/take_backup.ts";
import type { Tools } from "../../tools/backup/tools.ts";
import { damagedChunks } from "../../tools/backup/verify.ts";
import { bytesText, counted } from "../../tools/shell/units.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { UsageError } from "../../core/model/errors.ts";
import { brokerLines, nodeDirectories, withBackups } from "./backup_tools.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { DIRECTORIES_FLAG, brokerDirectories } from "../data/data_directories.ts";
import { outdatedTexts } from "../data/directory_ages.ts";
import { warningLine } from "../../tools/shell/error_line.ts";
import { cellText, tableText } from "../../tools/shell/table.ts";
import { RemoteVerifier } from "../../tools/backup/verify_remote.ts";
import { parseLocation } from "../../tools/backup/open_store.ts";
import { omissionsOf, remotePartsOf } from "../../tools/backup/lineage.ts";

export const backupCommand: Command = {
  name: "backup",
  summary: "Back up the data directories of a running or stopped node.",
  positionals: "DIR... TARGET",
  takesS3: true,
  flags: {
    ...DIRECTORIES_FLAG,
    keep: { kind: "number", value: "N", help: "after the backup, keep only the newest N" },
    "take-over": { kind: "switch", help: "once: let --keep also delete backups with data that this node lacks" },
    full: { kind: "switch", help: "take a full backup instead of an incremental one" },
    list: { kind: "switch", help: "only list the backups in TARGET" },
    verify: { kind: "switch", help: "only verify the checksums of all backups in TARGET" },
    remote: { kind: "text", value: "URL", help: "for --verify: the tiered store, if it has moved" },
    json: { kind: "switch", help: "print one JSON object per backup" },
  },
  notes: `
TARGET is a local directory, or s3://BUCKET/PREFIX with the usual AWS_* variables, for all backups of one
node. Each run copies only data added since the last. It covers all brokers of \`serve --brokers\`.

  millrace backup data /mnt/backups --keep 14
  millrace backup --verify /mnt/backups
  millrace restore /mnt/backups restored`,
  run(flags, positionals, terminal) {
    const isReadOnly = flags.switch("list") || flags.switch("verify");
    if (flags.has("remote") && !flags.switch("verify")) throw new UsageError("--remote needs --verify");
    return (isReadOnly ? show : backUp)(flags, positionals, terminal);
  },
};

async function backUp(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const target = positionals.at(-1) ?? "";
  if (target === "" || (positionals.length === 1 && !flags.has("config"))) {
    throw new UsageError("backup: name the data directory, then the folder for its backups");
  }
  const takesOver = flags.switch("take-over");
  if (takesOver && !flags.has("keep")) throw new UsageError("--take-over needs --keep");
  const options = { isFull: flags.switch("full"), keep: flags.number("keep", 1) ?? Infinity, takesOver };
  const dirs = nodeDirectories("backup", flags, positionals.slice(0, -1), target);
  const disk = systemDisk({ readOnly: true });
  const node = new LiveNode(disk, dirs);
  const [outdated] = outdatedTexts(disk, brokerDirectories(disk, dirs));
  if (outdated !== undefined) throw new UsageError(`No backup was made: ${outdated}`);
  // Only a deletion needs the store, which may take credentials that a backup otherwise does without.
  const unstoredOf = async (manifest: Manifest) =>
    flags.has("keep")
      ? ((await new RemoteVerifier(undefined).verify(0, manifest)).gaps ?? remotePartsOf(manifest))
      : [];
  const take = async (tools: Tools) => {
    const { id, manifest, removed } = await takeBackup(tools, node, { ...options, unstoredOf });
    const omissions = omissionsOf(manifest);
    const lacking = { ...(manifest.lacks && { lacks: manifest.lacks }), ...(omissions.length > 0 && { omissions }) };
    return { backup: id, ...summaryOf(manifest), addedBytes: tools.repository.addedBytes, removed, ...lacking };
  };
  const made = await withBackups(target, "write", terminal, take, dirs);
  const sizes = `${bytesText(made.bytes)}, ${bytesText(made.addedBytes)} new`;
  const gone = made.removed.length === 0 ? "" : `; removed backup ${made.removed.join(", ")}`;
  const line = `backup ${made.backup} of ${made.time}: ${counted(made.partitions, "partition")}, ${sizes}`;
  terminal.out(`${flags.switch("json") ? JSON.stringify(made) : line + gone}\n`);
  if (!flags.switch("json")) terminal.out(brokerLines(made.brokers));
  for (const omission of flags.switch("json") ? [] : (made.omissions ?? []))
    terminal.error(warningLine(`backup ${made.backup} lacks ${omission}`));
  if (made.lacks !== undefined) terminal.error(warningLine(lacksText(made.lacks, flags.has("keep"))));
  return 0;
}

function lacksText(ids: readonly number[], isKeeping: boolean): string {
  const finding = `this node lacks data of backup ${ids.join(", ")}: it was restored, copied or damaged`;
  const causes = `${finding}, or has records only in a tiered store that did not confirm them`;
  return isKeeping ? `${causes}. --keep leaves those alone until you add --take-over` : finding;
}

async function show(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  if (positionals.length !== 1 || ["keep", "take-over", "full", "config"].some((name) => flags.has(name))) {
    throw new UsageError("--list and --verify make no backup: name only the folder with the backups");
  }
  const remote = new RemoteVerifier(flags.has("remote") ? parseLocation(flags.text("remote")!) : undefined);
  const rows = await withBackups(positionals[0]!, "read", terminal, async (tools) => {
    const damaged = flags.switch("verify") ? await damagedChunks(tools) : null;
    return Array.fromAsync(await tools.repository.ids(), async (backup) => {
      const manifest = await tools.repository.soundManifest(backup);
      const problems =
        manifest === null
          ? [`the manifest of backup ${backup} is damaged`]
          : chunksOf(manifest).flatMap(({ hash }) => damaged?.get(hash) ?? []);
      const ofStore = damaged && manifest && (await remote.verify(backup, manifest));
      const { gaps = [], missing = [], warnings = [] } = ofStore ?? {};
      const verdict = damaged === null || gaps === null ? "not verified" : gaps.length > 0 ? "incomplete" : "sound";
      const state = problems.length > 0 ? "damaged" : verdict;
      const findings = { problems: [...problems, ...missing], ...(warnings.length > 0 && { warnings }) };
      return { backup, ...(manifest !== null && summaryOf(manifest)), state, ...findings };
    });
  });
  const problems = new Set(rows.flatMap((row) => row.problems));
  if (flags.switch("json")) {
    for (const row of rows) terminal.out(`${JSON.stringify(row)}\n`);
  } else {
    const hasMachines = rows.some(({ brokers }) => brokers !== undefined);
    const cells = rows.map(({ backup, brokers, bytes, partitions, state, time }) => {
      const count = hasMachines ? [time === undefined ? null : (brokers?.length ?? 1)] : [];
      return [backup, time, ...count, partitions, bytes === undefined ? null : bytesText(bytes), state].map(cellText);
    });
    terminal.out(
      tableText(["backup", "time", ...(hasMachines ? ["brokers"] : []), "partitions", "size", "state"], cells),
    );
    for (const problem of problems) terminal.out(`error: ${problem}\n`);
    for (const warning of rows.flatMap((row) => row.warnings ?? [])) terminal.out(`warning: ${warning}\n`);
    const isDamaged = rows.some(({ state }) => state === "damaged");
    if (isDamaged) terminal.out("Make the next backup with --full: else it may share the damage.\n");
  }
  return problems.size === 0 ? 0 : 1;
}

function summaryOf(manifest: Manifest) {
  const { clusterId, machine, nodeId, timeMs } = manifest;
  const bytes = bytesOf(chunksOf(manifest));
  const brokers = brokersOf(manifest).map((broker) => ({
    slot: broker.slot,
    nodeId: broker.nodeId,
    directories: broker.directories.map(({ path }) => path),
    partitions: broker.logs.length,
  }));
  const partitions = partitionLogsOf(manifest).length;
  return { time: isoTime(timeMs), clusterId, nodeId, partitions, bytes, ...(machine && { brokers }) };
}
