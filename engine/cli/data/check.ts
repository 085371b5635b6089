import { resolve } from "node:path";
import { printable } from "../../core/base/printable.ts";
import { SystemClock } from "../../io/clock.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import type { Disk } from "../../io/disk.ts";
import type { Problem } from "../../tools/inspect/check_report.ts";
import { UsageError } from "../../core/model/errors.ts";
import { directoryProblems, findMetadataDir } from "../../tools/salvage/directory_problems.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { DIRECTORIES, DIRECTORIES_FLAG, brokerDirectories, namedDirectories } from "./data_directories.ts";
import { Progress } from "../../tools/shell/progress.ts";
import { missingBrokerProblems } from "../../tools/salvage/missing_brokers.ts";
import { removalProblems } from "../../tools/salvage/removed_partitions.ts";
import { machineFaultTexts } from "./strange_slots.ts";

/** `millrace check`: everything in a data directory read and verified. */
export const checkCommand: Command = {
  name: "check",
  summary: "Verify the batches, indexes and checkpoints in a data directory.",
  positionals: DIRECTORIES,
  flags: {
    ...DIRECTORIES_FLAG,
    json: { kind: "switch", help: "one JSON object per problem: severity, path, position, message" },
    strict: { kind: "switch", help: "treat warnings as errors" },
  },
  notes: `
Read-only, and takes no lock: a directory in use is read up to the last complete batch.
Exits with code 1 if it finds errors. Warnings are harmless: they concern files that the next start
removes or rebuilds. A machine's directory covers all its brokers.`,
  run: check,
};

function check(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const named = namedDirectories("check", flags, positionals);
  const disk = systemDisk({ readOnly: true });
  for (const given of named) {
    if (!disk.isDirectory(resolve(given))) throw new UsageError(`${given}: there is no such directory`);
  }
  const brokers = brokerDirectories(disk, named);
  const resolved = brokers.map((dirs) => dirs.map((given) => resolve(given)));
  const ofMachine = missingBrokerProblems(disk, resolved);
  for (const message of machineFaultTexts(disk, resolved)) {
    ofMachine.push({ severity: "error", path: resolve(brokers[0]![0]!), message });
  }
  const areSound = brokers.flatMap((ofBroker) => {
    const dirs = ofBroker.map((given) => resolve(given));
    return ofBroker.map((given) => checkOne(disk, given, dirs, ofMachine.splice(0), flags, terminal));
  });
  return Promise.resolve(areSound.every((isSound) => isSound) ? 0 : 1);
}

/** Whether nothing is wrong that counts. */
function checkOne(
  disk: Disk,
  given: string,
  nodeDirs: readonly string[],
  ofMachine: readonly Problem[],
  flags: Flags,
  terminal: Terminal,
): boolean {
  const dir = resolve(given);
  const progress = new Progress(`checking ${given}`, terminal, new SystemClock());
  const problems = directoryProblems(disk, dir, findMetadataDir(disk, nodeDirs), {
    codecs: new NativeCodecs(),
    onProgress: ({ bytesDone, bytesTotal }) => progress.update(bytesDone, bytesTotal, "bytes"),
  }, nodeDirs);
  progress.end();
  problems.push(...removalProblems(disk, dir, nodeDirs), ...ofMachine);
  // Without waiting for a reader, who may leave as `head` does: the exit code is told all the same.
  for (const problem of problems) {
    terminal.out(`${flags.switch("json") ? JSON.stringify(problem) : lineOf(problem)}\n`);
  }
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const warnings = problems.length - errors;
  if (!flags.switch("json")) terminal.out(summary(given, errors, warnings));
  return errors === 0 && (warnings === 0 || !flags.switch("strict"));
}

function lineOf({ severity, path, position, message }: Problem): string {
  const where = position === undefined ? "" : ` at byte ${position.start}`;
  return printable(`${severity}: ${path}${where}: ${message}`);
}

function summary(dir: string, errors: number, warnings: number): string {
  const found = [
    errors === 0 ? "no problems" : errors === 1 ? "1 problem" : `${errors} problems`,
    ...(warnings === 0 ? [] : [warnings === 1 ? "1 warning" : `${warnings} warnings`]),
  ];
  return `${dir}: ${found.join(", ")}\n`;
}
