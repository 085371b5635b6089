import { hostname } from "node:os";
import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { UsageError } from "../../../core/model/errors.ts";
import { controllerEndpoints } from "../../../cluster/member/controller_endpoints.ts";
import { addRaftVoterRequest, addRaftVoterResponse } from "../../../core/wire/api/80_add_raft_voter.ts";
import { removeRaftVoterRequest, removeRaftVoterResponse } from "../../../core/wire/api/81_remove_raft_voter.ts";
import { SystemClock, pause } from "../../../io/clock.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { describeQuorum } from "../../../cluster/client/described_quorum.ts";
import { updateFeatures } from "./features.ts";
import { directoriesOf, metaOf } from "../../shell/node_directory.ts";
import { readServerConfig } from "../../shell/server_properties.ts";
import { znodeRisk } from "./removal_plan.ts";
import { unregisterController } from "./unregister_controller.ts";

const WAIT_MS = 30_000;
/** The quorum takes one change at a time, and other nodes may be adding themselves. */
const BUSY_MS_MAX = 5_000;
const RETRY_MS = 200;
const UPGRADE = 1;

/** Irreversibly upgrades to `kraft.version` 1, which allows adding and removing controllers. */
export async function upgradeQuorum(cluster: Cluster, terminal: Terminal): Promise<void> {
  await updateFeatures(cluster, [{ feature: "kraft.version", maxVersionLevel: 1, upgradeType: UPGRADE }]);
  terminal.out("controllers can be added and removed from now on\n");
}

/** Must run on the new voter's machine, because it reads that node's properties and data directory. */
export async function addController(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<void> {
  const path = flags.required("config", "the server.properties of the controller that is to be added");
  const config = readServerConfig(path);
  const [dir] = directoriesOf(config);
  const meta = metaOf(dir);
  if (meta?.directoryId == null) {
    throw new UsageError(`${dir} is not formatted: run this where the controller runs`);
  }
  const listeners = controllerEndpoints(config, hostname());
  if (listeners.length === 0) throw new UsageError(`--config ${path}: no controller: see process.roles`);
  const call = { request: addRaftVoterRequest, response: addRaftVoterResponse };
  const { clusterId, directoryId } = meta;
  const request = { clusterId, timeoutMs: WAIT_MS, voterId: config.nodeId, voterDirectoryId: directoryId, listeners };
  const clock = new SystemClock();
  const untilMs = clock.monotonicMs() + BUSY_MS_MAX;
  let response = await cluster.any(call, request);
  while (response.errorCode === ErrorCode.REQUEST_TIMED_OUT && clock.monotonicMs() < untilMs) {
    await pause(RETRY_MS);
    response = await cluster.any(call, request);
  }
  // A node that its static voters list may have got its vote by itself.
  const isDuplicate = response.errorCode === ErrorCode.DUPLICATE_VOTER;
  const hasVote =
    isDuplicate && (await describeQuorum(cluster)).voters.some((each) => each.directoryId === directoryId);
  if (!hasVote) refuseError(response.errorCode, `controller ${config.nodeId}`, response.errorMessage);
  terminal.out(`controller ${config.nodeId} votes now\n`);
}

export async function removeController(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<void> {
  const id = flags.number("controller-id", 0);
  if (id === undefined) throw new UsageError("--controller-id is missing: the controller to remove");
  const quorum = await describeQuorum(cluster);
  const { clusterId, voters } = quorum;
  const given = flags.text("controller-directory-id");
  const isWanted = (directoryId: string) => given === undefined || directoryId === given;
  const found = voters.filter((voter) => voter.id === id && isWanted(voter.directoryId));
  const unregisters = flags.switch("unregister");
  // The command may be repeated after its second step has failed.
  if (unregisters && !voters.some((voter) => voter.id === id)) return unregister(cluster, id, terminal);
  if (found.length === 0) throw new UsageError(`--controller-id ${id}: no voter has this id`);
  if (found.length > 1) {
    const ids = found.map(({ directoryId }) => directoryId).join(", ");
    throw new UsageError(`--controller-directory-id is missing: controller ${id} has votes for ${ids}`);
  }
  const call = { request: removeRaftVoterRequest, response: removeRaftVoterResponse };
  const response = await cluster.any(call, { clusterId, voterId: id, voterDirectoryId: found[0]!.directoryId });
  refuseError(response.errorCode, `controller ${id}`, response.errorMessage);
  terminal.out(`controller ${id} is no longer a voter\n`);
  const risk = znodeRisk(quorum, [id]);
  if (risk !== null) terminal.error(`keep its disk: ${risk}\n`);
  if (unregisters) await unregister(cluster, id, terminal);
}

async function unregister(cluster: Cluster, id: number, terminal: Terminal): Promise<void> {
  await unregisterController(cluster, id);
  terminal.out(`controller ${id} is no longer registered\n`);
}
