import { resolve } from "node:path";
import type { Cluster } from "../client/cluster.ts";
import { refuseError } from "../client/coordinators.ts";
import { systemDisk } from "../io/disk_system.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../log/meta_properties.ts";
import { parseBrokerConfig } from "../model/broker_config.ts";
import { UsageError } from "../model/errors.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../wire/api/57_update_features.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../wire/api/81_remove_raft_voter.ts";
import type { Flags, Terminal } from "./command.ts";
import { describeQuorum } from "../client/described_quorum.ts";
import { DEFAULT_DIRECTORY } from "./listener_flags.ts";
import { readPropertiesFile } from "./properties_file.ts";

const WAIT_MS = 30_000;
const UPGRADE = 1;

/** `kraft.version` 1: from then on controllers can be added and removed. There is no way back. */
export async function letChange(cluster: Cluster, terminal: Terminal): Promise<void> {
  const featureUpdates = [{ feature: "kraft.version", maxVersionLevel: 1, upgradeType: UPGRADE }];
  const call = { request: updateFeaturesRequest, response: updateFeaturesResponse };
  const answer = await cluster.any(call, { featureUpdates, timeoutMs: WAIT_MS });
  refuseError(answer.errorCode, "kraft.version", answer.errorMessage);
  for (const result of answer.results) refuseError(result.errorCode, "kraft.version", result.errorMessage);
  terminal.out("controllers can be added and removed from now on\n");
}

/** On the machine of the controller that is to vote: its directory and listener are in its properties. */
export async function addController(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<void> {
  const path = flags.required("config", "the server.properties of the controller that is to be added");
  const { config, problems } = parseBrokerConfig(readPropertiesFile("config", path).properties);
  if (config === null) throw new UsageError(`--config ${path}: ${problems.join("; ")}`);
  const [dir = DEFAULT_DIRECTORY] = config.dataDirectories; // that of the metadata log
  const bytes = systemDisk({ readOnly: true }).readAll(`${resolve(dir)}/${META_PROPERTIES_FILE}`);
  const meta = bytes === null ? null : parseMetaProperties(bytes);
  if (meta?.ok !== true || meta.value.directoryId === null) {
    throw new UsageError(`${dir} is not formatted: run this where the controller runs`);
  }
  const listeners = config.listeners.controllers.map(({ host, name, port }) => ({ name, host, port }));
  if (listeners.length === 0) throw new UsageError(`--config ${path}: no controller: see process.roles`);
  const call = { request: addRaftVoterRequest, response: addRaftVoterResponse };
  const { clusterId, directoryId } = meta.value;
  const answer = await cluster.any(call, {
    clusterId, timeoutMs: WAIT_MS, voterId: config.nodeId, voterDirectoryId: directoryId, listeners,
  });
  refuseError(answer.errorCode, `controller ${config.nodeId}`, answer.errorMessage);
  terminal.out(`controller ${config.nodeId} votes now\n`);
}

export async function removeController(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<void> {
  const id = flags.number("controller-id", 0);
  if (id === undefined) throw new UsageError("--controller-id is missing: the controller that is to go");
  const { clusterId, voters } = await describeQuorum(cluster);
  const given = flags.text("controller-directory-id");
  const isWanted = (directoryId: string) => given === undefined || directoryId === given;
  const found = voters.filter((voter) => voter.id === id && isWanted(voter.directoryId));
  if (found.length === 0) throw new UsageError(`--controller-id ${id}: no controller of this id has a vote`);
  if (found.length > 1) {
    const ids = found.map(({ directoryId }) => directoryId).join(", ");
    throw new UsageError(`--controller-directory-id is missing: controller ${id} has votes for ${ids}`);
  }
  const call = { request: removeRaftVoterRequest, response: removeRaftVoterResponse };
  const answer = await cluster.any(call, { clusterId, voterId: id, voterDirectoryId: found[0]!.directoryId });
  refuseError(answer.errorCode, `controller ${id}`, answer.errorMessage);
  terminal.out(`controller ${id} has no vote any more\n`);
}
