import { resolve } from "node:path";
import { printable } from "../../core/base/printable.ts";
import { NativeCodecs } from "../../io/codecs/compression.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { dumpFile } from "../../tools/inspect/dump.ts";
import type { DumpOptions } from "../../tools/inspect/dump.ts";
import { decodeMetadataRecord } from "../../cluster/metadata/records.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { offsetsDecoder, shareStateDecoder, transactionsDecoder } from "./coordinator_records.ts";
import { entryText, snapshotRecordText, treeLines } from "./dump_znodes.ts";

/** Lines handed to standard output at once: enough for a system call to be worth it. */
const LINES_AT_ONCE = 256;

/** `millrace dump`: one file of a data directory as text, as kafka-dump-log prints it. */
export const dumpCommand: Command = {
  name: "dump",
  summary: "Print a segment, an index or another file from a data directory.",
  positionals: "FILE...",
  flags: {
    files: { kind: "text", value: "FILE,FILE", help: "files to print, as in kafka-dump-log" },
    "deep-iteration": { kind: "switch", help: "print each record, not only each batch" },
    "print-data-log": { kind: "switch", help: "also print keys and values (implies --deep-iteration)" },
    "cluster-metadata-decoder": {
      kind: "switch",
      help: "decode metadata records as JSON (implies --deep-iteration)",
    },
    "offsets-decoder": { kind: "switch", help: "decode the keys and values of __consumer_offsets" },
    "transaction-log-decoder": { kind: "switch", help: "decode the records of __transaction_state" },
    "share-group-state-decoder": { kind: "switch", help: "decode the records of __share_group_state" },
    "znodes": { kind: "switch", help: "decode files of the znodes; for a directory, print the tree" },
    "skip-record-metadata": { kind: "switch", help: "print only the keys and values of records" },
  },
  notes: `
Supported files: .log, .index, .timeindex, .txnindex, .snapshot, .checkpoint, *-offset-checkpoint and
leader-epoch-checkpoint. Read-only, and takes no lock. To verify indexes, use \`millrace check\`.
Line breaks and other control characters are escaped (\\n, \\u001b); \`consume\` prints the exact bytes.
In JSON, hashes and other integers above 2^53 lose precision.

Examples:
  millrace dump --deep-iteration data/events-0/00000000000000000000.log
  millrace dump --cluster-metadata-decoder data/__cluster_metadata-0/00000000000000000000.log
  millrace dump --offsets-decoder data/__consumer_offsets-7/00000000000000000000.log
  millrace dump --znodes data`,
  run: dump,
};

async function dump(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  const named = flags.text("files")?.split(",").map((file) => file.trim()).filter((file) => file !== "");
  const files = [...(named ?? []), ...positionals];
  if (files.length === 0) throw new UsageError("dump: name a file, such as a .log");
  const disk = systemDisk({ readOnly: true });
  const options = {
    codecs: new NativeCodecs(),
    deepIteration: flags.switch("deep-iteration"),
    printData: flags.switch("print-data-log"),
    dataOnly: flags.switch("skip-record-metadata"),
  };
  for (const file of files) {
    const path = resolve(file);
    const all = flags.switch("znodes") && disk.isDirectory(path)
      ? treeLines(disk, path)
      : dumpFile(disk, path, { ...options, ...decoderOf(flags, path) });
    let lines: string[] = [];
    for (const line of all) {
      lines.push(line);
      if (lines.length < LINES_AT_ONCE) continue;
      await print(lines, terminal);
      lines = [];
    }
    await print(lines, terminal);
  }
  return 0;
}

const DECODERS: Readonly<Record<string, (path: string) => Partial<DumpOptions>>> = {
  "cluster-metadata-decoder": () => ({ decodeValue: metadataText }),
  "offsets-decoder": () => ({ decodeRecord: offsetsDecoder() }),
  "transaction-log-decoder": () => ({ decodeRecord: transactionsDecoder() }),
  "share-group-state-decoder": () => ({ decodeRecord: shareStateDecoder() }),
  "znodes": (path) => ({ decodeValue: path.endsWith(".checkpoint") ? snapshotRecordText : entryText }),
};

function decoderOf(flags: Flags, path: string): Partial<DumpOptions> {
  const given = Object.keys(DECODERS).filter((name) => flags.switch(name));
  if (given.length > 1) throw new UsageError(`--${given.join(" or --")}: give one decoder`);
  return given.length === 0 ? {} : DECODERS[given[0]!]!(path);
}

async function print(lines: readonly string[], terminal: Terminal): Promise<void> {
  if (lines.length === 0) return;
  terminal.out(`${lines.map(printable).join("\n")}\n`);
  await terminal.drained();
}

/** `{"type":"TOPIC_RECORD","version":0,"data":{...}}` */
function metadataText(value: Uint8Array): string {
  const { kind, value: data, version } = decodeMetadataRecord(value);
  const type = `${kind.replace(/[A-Z]/g, (capital) => `_${capital}`).toUpperCase()}_RECORD`;
  return JSON.stringify({ type, version, data }, (_key, field: unknown) =>
    field instanceof Uint8Array ? field.toBase64() : field);
}
