import { machineDirectories } from "../../storage/directory/machine_directory.ts";
import { metaOf } from "../../tools/shell/node_directory.ts";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { makePrivateDirectory } from "../../io/system/local_paths.ts";
import { SystemRandom } from "../../io/random.ts";
import { inspectDirectory } from "../../storage/directory/directory_state.ts";
import type { ExpectedIdentity } from "../../storage/directory/directory_state.ts";
import { formatDirectory, formatFurther, newDirectoryId } from "../../cluster/metadata/log/format.ts";
import type { MetadataRecord } from "../../cluster/metadata/records.ts";
import { scramRecord } from "../../server/security/scram_credentials.ts";
import { UsageError } from "../../core/model/errors.ts";
import { clusterRole } from "../../core/config/member_config.ts";
import { firstVoters } from "../../cluster/member/first_voters.ts";
import type { Command, Flags, Terminal } from "../../tools/shell/command.ts";
import { warningLine } from "../../tools/shell/error_line.ts";
import { isScram, scramCredential } from "../../tools/shell/scram_text.ts";
import { checkDirectoryNames, readServerConfig } from "../../tools/shell/server_properties.ts";
import { systemReason } from "../../io/system/system_reason.ts";
import { metadataVersionName, releaseLevel } from "../../tools/shell/metadata_versions.ts";
import { METADATA_VERSION_DEFAULT } from "../../cluster/metadata/record_versions.ts";
import { formatFurtherDirectories } from "./format_further.ts";

export const formatCommand: Command = {
  name: "format",
  summary: "Format the data directories of a cluster node.",
  positionals: "[DIR...]",
  flags: {
    "cluster-id": { kind: "text", short: "t", value: "ID", help: "ID of the cluster" },
    config: { kind: "text", short: "c", value: "FILE", help: "the node's server.properties" },
    "ignore-formatted": { kind: "switch", short: "g", help: "skip directories that are already formatted" },
    standalone: {
      kind: "switch",
      short: "s",
      help: "bootstrap a dynamic quorum with this controller as its only voter",
    },
    "initial-controllers": {
      kind: "text",
      short: "I",
      value: "LIST",
      help: "initial voters of a dynamic quorum, the same on each: ID@HOST:PORT:DIRECTORY-ID,...",
    },
    "no-initial-controllers": { kind: "switch", short: "N", help: "this node joins an existing dynamic quorum" },
    "release-version": {
      kind: "text",
      short: "r",
      value: "VERSION",
      help: "start a new cluster with the features of Kafka 4.3 (the default) or 4.4",
    },
    "add-scram": {
      kind: "list",
      short: "S",
      value: "TEXT",
      help: "add an initial user: SCRAM-SHA-512=[name=NAME,password=SECRET]; repeatable",
    },
  },
  notes: `
The flags match Kafka's kafka-storage format. A single node needs no formatting: serve does it. Without
--cluster-id, a controller becomes the first node of a new cluster, and the new ID is printed for use on the
other nodes. To get the ID of a running cluster: \`millrace cluster --bootstrap-server HOST:PORT\`

To add or replace a disk without --config, give --ignore-formatted, a formatted directory of the node, and
the new directories.`,
  run: format,
};

function format(flags: Flags, positionals: readonly string[], terminal: Terminal): Promise<number> {
  if (positionals.length > 0) {
    formatFurtherDirectories(flags, positionals, terminal);
    return Promise.resolve(0);
  }
  const path = flags.required("config", "the server.properties of the node");
  const config = readServerConfig(path);
  checkDirectoryNames(config.dataDirectories, (text) => terminal.error(warningLine(text)));
  if (config.dataDirectory === null) {
    throw new UsageError(`--config ${path}: set log.dirs to the data directory`);
  }
  const clusterId = flags.text("cluster-id")?.trim() ?? null;
  const role = clusterRole(config);
  if (clusterId === "" || (clusterId === null && role === "broker")) {
    throw new UsageError("--cluster-id is missing: give the id of the cluster that the node is for");
  }
  const records = flags.list("add-scram").map(scramRecordOf);
  const release = flags.text("release-version");
  const metadataVersion =
    release === undefined ? METADATA_VERSION_DEFAULT : releaseLevel(release, METADATA_VERSION_DEFAULT);
  const random = new SystemRandom();
  const choice = {
    standalone: flags.switch("standalone"),
    initialControllers: flags.text("initial-controllers") ?? null,
    noInitialControllers: flags.switch("no-initial-controllers"),
    hostName: hostname(),
  };
  const ofVoters = firstVoters(choice, config, () => newDirectoryId(random)) ?? {};
  const { nodeId } = config;
  const found = config.dataDirectories.map((given) => inspect(resolve(given), { clusterId, nodeId }));
  const formatted = found.find(({ meta }) => meta !== null);
  if (formatted !== undefined && !flags.switch("ignore-formatted")) {
    const advice = "serve it, or name another directory in log.dirs";
    throw new UsageError(`${formatted.dir} is formatted already: ${advice}`);
  }
  if (found[0]!.meta === null)
    refuseOtherBrokers(
      found.map(({ dir }) => dir),
      clusterId,
    );
  const parts = { clock: new SystemClock(), random, nodeId };
  let ofCluster = clusterId ?? formatted?.meta?.clusterId ?? null;
  const isScript = flags.script !== null;
  if (isScript && found.every(({ meta }) => meta !== null)) {
    terminal.out("All of the log directories are already formatted.\n");
  }
  for (const [at, { dir, disk, meta }] of found.entries()) {
    if (meta !== null) {
      if (!isScript) terminal.out(`${dir} is formatted already\n`);
      continue;
    }
    // The first directory holds the metadata log and its bootstrap records.
    const made =
      at === 0 || ofCluster === null
        ? formatDirectory({ ...parts, ...ofVoters, disk, dir, clusterId: ofCluster, records, metadataVersion })
        : formatFurther({ ...parts, disk, dir, clusterId: ofCluster });
    ofCluster = made.clusterId;
    const hasVoters = choice.standalone || choice.initialControllers !== null;
    const kind = at > 0 ? "data" : hasVoters ? "dynamic metadata voter" : "metadata";
    terminal.out(
      isScript
        ? `Formatting ${kind} directory ${dir} with metadata.version ${metadataVersionName(metadataVersion)}.\n`
        : `formatted ${dir} for node ${made.nodeId} of cluster ${made.clusterId}\n`,
    );
  }
  if (clusterId === null && role !== "alone") {
    terminal.out(`format the other nodes of this cluster with --cluster-id ${ofCluster}\n`);
  }
  return Promise.resolve(0);
}

export function scramRecordOf(text: string): MetadataRecord {
  const match = /^\s*([A-Z0-9-]+)=\[(.*)\]\s*$/s.exec(text);
  if (match !== null && isScram(match[1]!)) {
    // kafka-storage strips the quotes around a value; kafka-configs keeps them.
    const options = match[2]!.replace(/(^|,)(\s*\w+=)"([^,]*)"\s*(?=,|$)/g, "$1$2$3");
    return scramRecord(scramCredential("add-scram", match[1]!, options));
  }
  throw new UsageError("--add-scram: write it as 'SCRAM-SHA-512=[name=NAME,password=SECRET]'");
}

/** Creates the directory if necessary, and reads its meta.properties. */
function inspect(dir: string, expected: ExpectedIdentity) {
  try {
    makePrivateDirectory(dir);
  } catch (error) {
    throw new UsageError(`${dir} could not be created: ${systemReason(error)}`, { cause: error });
  }
  const disk = systemDisk({ readOnly: false });
  return { dir, disk, meta: inspectDirectory(disk, dir, expected).meta };
}

/** Further brokers may have disks of their own, which outlive the first broker's. */
function refuseOtherBrokers(dirs: readonly string[], clusterId: string | null): void {
  const further = machineDirectories(systemDisk({ readOnly: true }), dirs)
    .slice(1)
    .flatMap((broker) => broker.dirs);
  for (const dir of further) {
    const theirs = metaOf(dir)?.clusterId ?? clusterId;
    if (theirs === clusterId) continue;
    throw new UsageError(
      `${dir} has a broker of cluster ${theirs}: give that cluster's ID, or move the directory away`,
    );
  }
}
