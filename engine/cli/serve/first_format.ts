/** Formats the data directories before a container's first start, as the scripts of Kafka's images do. */
import { hostname } from "node:os";
import type { FormatOptions } from "../../cluster/metadata/log/format.ts";
import { newDirectoryId } from "../../cluster/metadata/log/format.ts";
import { firstVoters } from "../../cluster/member/first_voters.ts";
import { hasMetadataFiles } from "../../cluster/store/lost_metadata.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import type { Variables } from "../../core/config/jvm_options.ts";
import { clusterRole } from "../../core/config/member_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { SystemRandom } from "../../io/random.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { scramRecord } from "../../server/security/scram_credentials.ts";
import { META_PROPERTIES_FILE } from "../../storage/directory/meta_properties.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { formatCommand, scramRecordOf } from "../data/format.ts";
import { directoriesOf, ensureFormatted, metaOf } from "../../tools/shell/node_directory.ts";
import { parseCommand } from "../../tools/shell/command.ts";
import type { Flags } from "../../tools/shell/command.ts";
import { passwordCredential } from "../../tools/shell/scram_text.ts";
import type { ScramUser } from "../../tools/images/bitnami_security.ts";

/** Many compose files set no cluster id and rely on the image's default. */
const IMAGE_CLUSTER_ID = "5L6g3nShT-eMCtK--X86sw";
const CLUSTER_ID_VARIABLES = ["CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"];

/** Throws UsageError. */
export function formatFirst(
  config: BrokerConfig,
  variables: Variables,
  users: readonly ScramUser[],
  warn: (text: string) => void,
): void {
  if (/^(true|yes|1)$/i.test(variables["KAFKA_SKIP_KRAFT_STORAGE_INIT"] ?? "")) return;
  const given = CLUSTER_ID_VARIABLES.map((name) => variables[name]).find(Boolean);
  const clusterId = given ?? (config.isSet("process.roles") ? IMAGE_CLUSTER_ID : null);
  if (clusterId === null && users.length === 0 && !variables["STORAGE_FORMAT_ARGS"]) return;
  const dirs = directoriesOf(config);
  const stored = metaOf(dirs[0]);
  if (stored === null && hasMetadataFiles(systemDisk({ readOnly: true }), `${dirs[0]}/${METADATA_LOG_DIRECTORY}`)) {
    const advice = "restore it from a backup, or start with an empty volume";
    throw new UsageError(`${dirs[0]} has a metadata log but no ${META_PROPERTIES_FILE}: ${advice}`);
  }
  if (given !== undefined && stored !== null && stored.clusterId !== given) {
    const advice = "correct the variable, or new nodes cannot join";
    warn(
      `the cluster ID ${given} is not used, because ${dirs[0]} belongs to the cluster ${stored.clusterId}: ${advice}`,
    );
  }
  const contents = stored === null ? firstContents(config, variables, users) : {};
  ensureFormatted(dirs, { ...contents, clusterId, nodeId: config.nodeId });
}

function firstContents(
  config: BrokerConfig,
  variables: Variables,
  users: readonly ScramUser[],
): Pick<FormatOptions, "records" | "controls" | "directoryId"> {
  const flags = formatFlags(variables);
  // Compose files for bitnami/kafka give the list to brokers too, and beside the fixed voters that it once required.
  const takesList = clusterRole(config) !== "broker" && config.list("controller.quorum.voters").length === 0;
  const listed = (takesList && variables["KAFKA_INITIAL_CONTROLLERS"]) || null;
  const choice = {
    standalone: flags.switch("standalone"),
    initialControllers: flags.text("initial-controllers") ?? listed,
    noInitialControllers: flags.switch("no-initial-controllers"),
    hostName: hostname(),
  };
  const records = [
    ...users.map(({ mechanism, name, password }) => scramRecord(passwordCredential(mechanism, name, password))),
    ...flags.list("add-scram").map(scramRecordOf),
  ];
  return { records, ...firstVoters(choice, config, () => newDirectoryId(new SystemRandom())) };
}

function formatFlags(variables: Variables): Flags {
  const words = (variables["STORAGE_FORMAT_ARGS"] ?? "").split(/\s+/).filter(Boolean);
  const { flags } = parseCommand(formatCommand, words);
  if (flags.has("cluster-id") || flags.has("config")) {
    throw new UsageError("STORAGE_FORMAT_ARGS: leave out --cluster-id and --config, and set CLUSTER_ID");
  }
  return flags;
}
