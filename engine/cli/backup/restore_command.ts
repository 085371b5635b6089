import { planBrokers } from "../../tools/backup/machine_restore.ts";
import type { PlannedBroker } from "../../tools/backup/machine_restore.ts";
import type { BrokerSummary } from "./backup_tools.ts";
import { endOfLog, nameOf } from "../../tools/backup/manifest.ts";
import { hasTieredTopics, requirePlaces, restore } from "../../tools/backup/restore.ts";
import { isoTime, planRestore } from "../../tools/backup/restore_plan.ts";
import type { RestorePlan, RestorePoint } from "../../tools/backup/restore_plan.ts";
import { counted } from "../../tools/shell/units.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { isInternalTopic } from "../../core/model/topic_name.ts";
import { brokerLines, nodeDirectories, requireWritable, withBackups } from "./backup_tools.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { DIRECTORIES_FLAG, namedDirectories } from "../data/data_directories.ts";
import { warningLine } from "../../tools/shell/error_line.ts";
import { checkLocalPath } from "../../tools/shell/local_path.ts";
import { tableText } from "../../tools/shell/table.ts";
import { TIME_HELP, timestampOf, typedTime } from "../../tools/shell/time_flag.ts";

export const restoreCommand: Command = {
  name: "restore",
  summary: "Restore a data directory from a backup, optionally to a point in time or an offset.",
  positionals: "BACKUPS DIR...",
  takesS3: true,
  flags: {
    ...DIRECTORIES_FLAG,
    backup: { kind: "number", value: "N", help: "backup to use (default: the newest, or the first after TIME)" },
    "to-time": { kind: "text", value: "TIME", help: "omit everything written after this time" },
    "to-offset": {
      kind: "list",
      value: "TOPIC:PARTITION:OFFSET",
      help: "omit this offset and all later ones; repeatable",
    },
    standalone: { kind: "switch", help: "restore a cluster node, or a machine's brokers, as one standalone node" },
    "dry-run": { kind: "switch", help: "only show where each partition would end" },
    force: { kind: "switch", help: "continue even if the backups lack data for that point" },
    json: { kind: "switch", help: "print the result as JSON" },
  },
  notes: `
BACKUPS is the TARGET of \`millrace backup\`. DIR must be new or empty.
${TIME_HELP}`,
  run,
};

async function run(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const [folder = "", ...named] = positionals;
  if (folder === "" || (named.length === 0 && !flags.has("config"))) {
    throw new UsageError("restore: name the folder with the backups, then a new data directory");
  }
  const point = pointOf(flags, terminal);
  for (const dir of flags.has("config") ? namedDirectories("restore", flags, named) : []) {
    checkLocalPath(`--config ${flags.text("config")}: `, dir, (text) => terminal.error(warningLine(text)));
  }
  const dirs = nodeDirectories("restore", flags, named, folder);
  dirs.forEach(requireWritable);
  const places = dirs.map((dir) => ({ dir, disk: systemDisk({ readOnly: false }) }));
  const isDry = flags.switch("dry-run");
  const outcome = await withBackups(folder, "read", terminal, async (tools) => {
    const plan = await planRestore(tools, point);
    requirePlaces(plan, places);
    const restored = !isDry && (plan.losses.length === 0 || flags.switch("force"));
    if (restored) await restore(tools, plan, places);
    const znodes = plan.manifest.znodes !== undefined && { hasZnodes: true };
    const tiered = hasTieredTopics(plan) && { hasTieredTopics: true };
    const lacking = plan.manifest.lacks && { lacks: plan.manifest.lacks };
    const brokers = planBrokers(plan, places).map(brokerSummary);
    const notes = { ...znodes, ...tiered, ...lacking, ...(brokers.length > 1 && { brokers }) };
    return { restored, directories: dirs, ...summaryOf(plan), ...notes };
  }).catch(withAdvice);
  const { backup, losses, partitions, restored, time } = outcome;
  if (flags.switch("json")) {
    terminal.out(`${JSON.stringify(outcome)}\n`);
  } else {
    const header = ["topic", "partition", "start", "end", "left out"];
    if (isDry)
      terminal.out(
        tableText(
          header,
          partitions.map((row) => Object.values(row).map(String)),
        ),
      );
    for (const loss of losses) terminal.out(`warning: ${loss}\n`);
    const znodes = outcome.hasZnodes === true ? " and the znodes" : "";
    const what = `${counted(partitions.length, "partition")}${znodes} as of ${time} from backup ${backup}`;
    terminal.out(`${restored ? "restored" : "would restore"} ${what} to ${dirs.join(", ")}\n`);
    terminal.out(brokerLines(outcome.brokers));
    if (restored && outcome.brokers !== undefined) {
      terminal.out(`Start the machine with --brokers ${outcome.brokers.at(-1)!.slot}.\n`);
    }
    if (outcome.lacks !== undefined) {
      const earlier = `backup ${outcome.lacks.join(", ")}`;
      terminal.out(`warning: the node of this backup lacked data of ${earlier}. To restore that, use --backup.\n`);
    }
    if (restored && outcome.hasTieredTopics === true) terminal.out(`${READ_ONLY_NOTE}\n`);
  }
  if (restored || isDry) return 0;
  throw new UsageError("nothing was restored: take an earlier --backup, or accept the warnings with --force");
}

const READ_ONLY_NOTE =
  "Unless it rejoins its running cluster, the node only reads from the tiered store. " +
  "If the original is gone for good, start it once with --take-over.";

function withAdvice(error: unknown): never {
  if (!(error instanceof DataDirectoryError) || error.code !== "DAMAGED") throw error;
  const advice = "find an intact backup with `millrace backup --verify`, and name it with --backup";
  throw new DataDirectoryError("DAMAGED", `${error.message}: ${advice}`, error);
}

function pointOf(flags: Flags, terminal: Terminal): RestorePoint {
  const time = flags.text("to-time");
  const timeMs = time === undefined ? null : timestampOf(typedTime(`--to-time ${time}`, time), terminal);
  const offsets = new Map(
    flags.list("to-offset").map((text) => {
      const [, topic, partition, offset] = /^([^:]+):(\d+):(\d+)$/.exec(text) ?? [];
      if (topic === undefined) throw new UsageError(`--to-offset ${text}: write TOPIC:PARTITION:OFFSET`);
      if (isInternalTopic(topic)) throw new UsageError(`--to-offset ${text}: an internal topic; use --to-time`);
      return [nameOf({ topic, partition: Number(partition) }), Number(offset)];
    }),
  );
  const backup = flags.number("backup", 1) ?? null;
  return { backup, timeMs, offsets, isStandalone: flags.switch("standalone") };
}

function brokerSummary({ places, plan: { logs, manifest }, slot }: PlannedBroker): BrokerSummary {
  return { slot, nodeId: manifest.nodeId, directories: places.map(({ dir }) => dir), partitions: logs.length };
}

function summaryOf({ id, logs, losses, timeMs }: RestorePlan) {
  const partitions = logs
    .map((log) => {
      const { endOffset, partition, startOffset, topic } = log;
      return { topic, partition, startOffset, endOffset, leftOut: endOfLog(log) - endOffset };
    })
    .sort((one, other) => one.topic.localeCompare(other.topic) || one.partition - other.partition);
  return { backup: id, time: isoTime(timeMs), partitions, losses };
}
