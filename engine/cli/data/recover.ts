import { resolve } from "node:path";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import type { Disk } from "../../io/disk.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { SILENT_LOGGER } from "../../io/logger.ts";
import { SystemRandom } from "../../io/random.ts";
import { JOURNAL_DIRECTORY } from "../../storage/log/directory_names.ts";
import { DIRECTORY_SETTINGS_DEFAULTS } from "../../storage/directory/directory_upkeep.ts";
import { LogDirectory } from "../../storage/directory/log_directory.ts";
import { createLogEnvironment } from "../../storage/segment/log_environment.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../shell/command.ts";
import { DIRECTORIES, DIRECTORIES_FLAG, namedDirectories } from "./data_directories.ts";
import type { Logger } from "../../io/logger.ts";

/** `millrace recover`: what a killed broker left in its journal goes to the files of the logs. */
export const recoverCommand: Command = {
  name: "recover",
  summary: "Replay a crashed broker's journal so that Apache Kafka can open its data directory.",
  positionals: DIRECTORIES,
  flags: DIRECTORIES_FLAG,
  notes: `
After a crash or power loss, a data directory can contain a journal (${JOURNAL_DIRECTORY}), and Apache Kafka
refuses to start while it exists. This command replays and removes it, as Millrace itself does at startup.
If there is no journal, it changes nothing.`,
  run: recover,
};

function recover(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const named = namedDirectories("recover", flags, positionals);
  for (const given of named) checkFormatted(systemDisk({ readOnly: true }), given);
  const nodeDirs = named.map((given) => resolve(given));
  for (const given of named) {
    const logger = { ...SILENT_LOGGER, warn: (message: string) => terminal.out(`${given}: ${message}\n`) };
    const hasJournal = recoverOne(systemDisk({ readOnly: false }), resolve(given), nodeDirs, logger);
    const outcome = hasJournal ? "the journal was replayed and removed" : "there is no journal";
    terminal.out(`${given}: ${outcome}\n`);
  }
  return Promise.resolve(0);
}

function checkFormatted(disk: Disk, given: string): void {
  const dir = resolve(given);
  if (!disk.isDirectory(dir)) throw new UsageError(`${given}: there is no such directory`);
  if (!disk.exists(`${dir}/${META_PROPERTIES_FILE}`)) {
    throw new UsageError(`${given} is not a data directory: it has no ${META_PROPERTIES_FILE}`);
  }
}

/** Whether there was a journal. */
function recoverOne(disk: Disk, dir: string, nodeDirs: readonly string[], logger: Logger): boolean {
  const hasJournal = disk.isDirectory(`${dir}/${JOURNAL_DIRECTORY}`);
  if (hasJournal) {
    const [clock, random, codecs] = [new SystemClock(), new SystemRandom(), new NativeCodecs()];
    LogDirectory.open({
      dir,
      environment: createLogEnvironment({ disk, clock, random, codecs }),
      logger,
      nodeDirs,
      settings: DIRECTORY_SETTINGS_DEFAULTS,
      expected: { clusterId: null, nodeId: null },
    }).abandon(true);
  }
  return hasJournal;
}
