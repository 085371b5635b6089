import { resolve } from "node:path";
import { SystemClock } from "../../../io/clock.ts";
import { NativeCodecs } from "../../../io/codecs/compression.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { LineLogger } from "../../../io/logger.ts";
import { SystemRandom } from "../../../io/random.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../../storage/directory/meta_properties.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { becomeSoleVoter } from "../../../cluster/member/sole_voter.ts";
import { DEFAULT_DIRECTORY, ZNODE_LOG_DIRECTORY } from "../../../storage/log/directory_names.ts";
import { newDirectoryId } from "../../../cluster/metadata/log/format.ts";
import { holdAll } from "../../../cluster/store/held_directories.ts";
import { hasMetadataFiles } from "../../../cluster/store/lost_metadata.ts";
import type { StoreOptions } from "../../../cluster/store/store_parts.ts";
import { readReplica, writeReplica } from "../../../zookeeper/quorum/replica_file.ts";
import { readZnodes, writeFreshStart } from "../../../zookeeper/stored_znodes.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { readPropertiesFile } from "../../shell/properties_file.ts";
import { parseServerProperties } from "../../shell/server_properties.ts";

const WARNING = `This makes one controller the only one, with the metadata that it has.

Lost may be: topics, configs and ACLs that were made or changed shortly before the others died, and were not
here yet. Records stay where they are. A partition that has no replica in sync left gets a leader by
\`millrace elect-leaders --election-type unclean --all-topic-partitions\`, which may lose its last records.

Start other controllers that have their old directories, or restored ones, only while this one runs.
Otherwise they could form a second cluster.

If there is any hope for the others, wait. Else run this again with --force, on the controller that was in
touch with them last.
`;

const NEXT_STEPS = `When it is ready, start the other nodes. Those without cluster properties need --join with a running
broker's address. For a node without a data directory, add --join and --replace with its ID.
`;

const ZNODES_WARNING = `This begins the znodes anew with the copy that this stopped node has.

All sessions end, and writes that had not reached this node are lost. Before the other nodes start again,
move their folders ${ZNODE_LOG_DIRECTORY} out of their data directories. Then start this node first.
An ensemble serves again when a majority runs. If an emptied server asks for the file initialize, create it.

Wait if the other nodes may recover. Otherwise run this again with --force.
`;

/** `millrace quorum rescue`. */
export async function rescue(flags: Flags, terminal: Terminal): Promise<number> {
  const config = configOf(flags);
  if (!flags.switch("force")) {
    terminal.out(flags.switch("znodes") ? ZNODES_WARNING : WARNING);
    return 1;
  }
  const clock = new SystemClock();
  const write = (line: string) => terminal.error(line);
  const [first = DEFAULT_DIRECTORY] = config.dataDirectories;
  const options = {
    clock,
    config,
    dir: resolve(first),
    disk: systemDisk({ readOnly: false }),
    random: new SystemRandom(),
    codecs: new NativeCodecs(),
    logger: new LineLogger({ clock, level: "warn", json: false, write }),
  };
  if (flags.switch("znodes")) {
    terminal.out(`the znodes begin anew with this node's ${rescueZnodes(options)}. Start it as before.\n`);
    return 0;
  }
  const { nodeId, others } = await keepingAlive(becomeSoleVoter(options));
  const gone = others.length === 0 ? "there was no other" : `${others.join(", ")} are no longer voters`;
  terminal.out(`node ${nodeId} is the only controller: ${gone}. Start it as before.\n`);
  if (others.length > 0) terminal.out(NEXT_STEPS);
  if (options.disk.exists(`${options.dir}/${ZNODE_LOG_DIRECTORY}`)) {
    terminal.out("The znodes have a quorum of their own: if that is lost too, run this with --znodes.\n");
  }
  return 0;
}

/** Returns the number of znodes. */
function rescueZnodes(options: StoreOptions): number {
  const { clock, config, dir, disk, random } = options;
  const folder = `${dir}/${ZNODE_LOG_DIRECTORY}`;
  if (!hasMetadataFiles(disk, folder)) {
    throw new UsageError(`${dir} holds no znodes: do this on a node that does`);
  }
  const expected = { clusterId: null, nodeId: config.nodeId };
  const { directory } = holdAll({ ...options, expected, configNow: () => config });
  try {
    const { loss, state } = readZnodes(disk, folder);
    const replica = readReplica(disk, folder);
    if (loss !== null) options.logger.warn("only the intact part of the log is used", { loss });
    writeFreshStart(disk, folder, state, clock.wallMs());
    const directoryId = newDirectoryId(random);
    if (replica !== null) writeReplica(disk, folder, { ...replica, directoryId, isFounder: true });
    return state.tree.size;
  } finally {
    directory.abandon(true); // recovery is left to the next start
  }
}

function configOf(flags: Flags): BrokerConfig {
  const path = flags.text("config");
  const dir = resolve(flags.text("dir") ?? DEFAULT_DIRECTORY);
  const properties =
    path === undefined
      ? new Map([
          ["log.dirs", dir],
          ["node.id", String(nodeIdIn(dir))],
        ])
      : readPropertiesFile("config", path).properties;
  const { config, problems } = parseServerProperties(properties);
  if (config === null) throw new UsageError(`--config ${path}: ${problems.join("; ")}`);
  return config;
}

function nodeIdIn(dir: string): number {
  const bytes = systemDisk({ readOnly: true }).readAll(`${dir}/${META_PROPERTIES_FILE}`);
  const meta = bytes === null ? null : parseMetaProperties(bytes);
  if (meta?.ok === true && meta.value.nodeId !== null) return meta.value.nodeId;
  throw new UsageError(`${dir} is not a data directory: name the controller's with --dir, or its --config`);
}
