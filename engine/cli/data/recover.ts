import { resolve } from "node:path";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import type { Disk, DiskLookup } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SILENT_LOGGER } from "../../io/logger.ts";
import { SystemRandom } from "../../io/random.ts";
import { JOURNAL_DIRECTORY } from "../../storage/log/directory_names.ts";
import { createLogEnvironment } from "../../storage/segment/log_environment.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { DIRECTORIES, DIRECTORIES_FLAG, brokerDirectories, namedDirectories } from "./data_directories.ts";
import { missingBrokerProblems } from "../../tools/salvage/missing_brokers.ts";
import { recoverOrSurvey } from "../../tools/salvage/recover.ts";
import type { DirectoryRecovery, Finding } from "../../tools/salvage/recover_directory.ts";
import { Progress } from "../../tools/shell/progress.ts";
import { findingLines, lossAcceptedBy } from "./accepted_loss.ts";
import { forgetAges, outdatedTexts } from "./directory_ages.ts";
import { refuseSharedLinks } from "../../tools/inspect/shared_links.ts";

/** `millrace recover`: what a killed broker left in its journal goes to the files of the logs. */
export const recoverCommand: Command = {
  name: "recover",
  summary: "Replay a crashed broker's journal, report damaged partitions, and salvage them on request.",
  positionals: DIRECTORIES,
  flags: {
    ...DIRECTORIES_FLAG,
    "accept-loss": { kind: "switch", help: "give up the unreadable records, and keep all others at their offsets" },
    partition: { kind: "list", value: "TOPIC-N", help: "accept the loss only here, even if it has other replicas" },
    json: { kind: "switch", help: "one JSON object per damaged partition: topic, partition, path, reason, salvaged" },
  },
  notes: `
After a crash or power loss, a data directory can contain a journal (${JOURNAL_DIRECTORY}), and Apache Kafka
refuses to start while it exists. This command replays and removes it, as Millrace itself does at startup.
Without a journal and without --accept-loss, it changes nothing.

--accept-loss reads every partition that has no other replica, and rewrites its damaged segments. The old
files are kept in a -stray directory. Stop the broker first. Exits with code 1 if any partition stays damaged.
A machine's directory covers all its brokers.`,
  run: recover,
};

function recover(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const named = namedDirectories("recover", flags, positionals);
  const disk = systemDisk({ readOnly: true });
  const brokers = brokerDirectories(disk, named);
  for (const given of brokers.flat()) checkFormatted(disk, given);
  const resolved = brokers.map((dirs) => dirs.map((given) => resolve(given)));
  for (const dir of resolved.flat()) refuseSharedLinks(dir);
  const accepted = lossAcceptedBy(flags, disk, resolved);
  const findings = brokers.flatMap((dirs, at) =>
    dirs.flatMap((dir) => recoverOne(dir, { nodeDirs: resolved[at]!, acceptsLoss: accepted[at]! }, flags, terminal)));
  const missing = missingBrokerProblems(disk, resolved);
  for (const { message, path } of missing) terminal.error(`${path}: ${message}\n`);
  const isWhole = recoverAges(disk, resolved, flags, terminal) && missing.length === 0;
  return Promise.resolve(!isWhole || findings.some(({ salvaged }) => salvaged === null) ? 1 : 0);
}

/** Returns whether the machine's directories now count as being of one age. */
function recoverAges(disk: Disk, brokers: readonly (readonly string[])[], flags: Flags, terminal: Terminal): boolean {
  const outdated = outdatedTexts(disk, brokers);
  if (outdated.length === 0) return true;
  if (!flags.switch("accept-loss") || flags.list("partition").length > 0) {
    for (const text of outdated) terminal.error(`${text}\n`);
    return false;
  }
  forgetAges(systemDisk({ readOnly: false }), brokers.flat());
  terminal.error(`${brokers[0]![0]}: its brokers' directories are accepted as they are, although their ages differ\n`);
  return true;
}

function recoverOne(
  given: string,
  node: Pick<DirectoryRecovery, "nodeDirs" | "acceptsLoss">,
  flags: Flags,
  terminal: Terminal,
): Finding[] {
  const [disk, dir] = [systemDisk({ readOnly: false }), resolve(given)];
  const [clock, random, codecs] = [new SystemClock(), new SystemRandom(), new NativeCodecs()];
  const say = (text: string): void => terminal[flags.switch("json") ? "error" : "out"](`${given}: ${text}\n`);
  const progress = new Progress(`reading ${given}`, terminal, clock);
  const findings: Finding[] = [];
  let hasJournal: boolean;
  try {
    hasJournal = recoverOrSurvey({
      ...node,
      dir,
      environment: createLogEnvironment({ disk, clock, random, codecs }),
      logger: {
        ...SILENT_LOGGER,
        warn: (message, fields = {}) => say(`${message} (${Object.values(fields).join(", ")})`),
        error: (message) => terminal.error(`${message}\n`),
      },
      onProgress: (done, total) => progress.update(done, total, "partitions"),
      onFinding: (finding) => findings.push({ ...finding, found: finding.found.onNode(node.nodeDirs) }),
    }, flags.switch("accept-loss")).hadJournal;
  } finally {
    // What was given up before an error must not go unreported.
    progress.end();
    for (const line of findings.flatMap((finding) => findingLines(finding, flags))) terminal.out(`${line}\n`);
  }
  if (hasJournal) say("the journal was replayed and removed");
  else if (findings.length === 0) say(flags.switch("accept-loss") ? "no damage was found" : "there is no journal");
  return findings;
}

function checkFormatted(disk: DiskLookup, given: string): void {
  const dir = resolve(given);
  if (!disk.isDirectory(dir)) throw new UsageError(`${given}: there is no such directory`);
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`)) {
    throw new UsageError(`${given} is not a data directory: it has no ${META_PROPERTIES_FILE}`);
  }
}
