import type { Uuid } from "../../core/base/uuid.ts";
import type { ControlRecord } from "../raft/log/raft_batch.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { parseListener } from "../../core/config/listener.ts";
import { clusterRole } from "../../core/config/member_config.ts";
import { KRAFT_VERSIONS, voterControls, votersOf } from "../raft/voters/voter_set.ts";
import type { Voter } from "../raft/voters/voter_set.ts";
import { controllerEndpoints } from "./controller_endpoints.ts";

/** The initial voters of a new cluster (KIP-853), from the flags of `format`. */
export interface VoterChoice {
  readonly standalone: boolean;
  readonly initialControllers: string | null;
  readonly noInitialControllers: boolean;
  /** The host name to advertise for a listener without a host. */
  readonly hostName: string;
}

/** A directory id as Kafka writes them: 16 bytes. */
const DIRECTORY_ID = /^[A-Za-z0-9_-]{22}$/;

export interface FirstVoters {
  /** The Raft control records that list the voters. */
  readonly controls: readonly ControlRecord[];
  /** This node's directory id in the voter set. */
  readonly directoryId: Uuid;
}

/** Returns null if the voters are static or the quorum already exists. `newId` generates a directory id. */
export function firstVoters(choice: VoterChoice, config: BrokerConfig, newId: () => Uuid): FirstVoters | null {
  const { initialControllers: list, standalone: isAlone } = choice;
  const given = [isAlone, list !== null, choice.noInitialControllers].filter(Boolean);
  if (given.length > 1) {
    throw new UsageError("--standalone, --initial-controllers, --no-initial-controllers: give one of them");
  }
  if (!isAlone && list === null) return null;
  const flag = isAlone ? "--standalone" : "--initial-controllers";
  if (config.list("controller.quorum.voters").length > 0) {
    const text = "the properties name fixed voters; leave out controller.quorum.voters, or the flag";
    throw new UsageError(`${flag}: ${text}`);
  }
  if (clusterRole(config) === "broker") throw new UsageError(`${flag}: this node is not a controller`);
  const own = ownListener(flag, config, choice.hostName);
  if (list === null) {
    const directoryId = newId();
    const key = { id: config.nodeId, directoryId };
    const voter = { key, listeners: [own], versions: KRAFT_VERSIONS };
    return { directoryId, controls: voterControls({ version: 1, voters: [voter] }) };
  }
  const voters = list.split(",").map((text) => voterOf(text.trim(), own.name));
  const self = voters.find(({ key }) => key.id === config.nodeId);
  if (self === undefined) {
    const advice = "add it, or use --no-initial-controllers";
    throw new UsageError(`${flag}: this node, ${config.nodeId}, is not among them: ${advice}`);
  }
  if (new Set(voters.map(({ key }) => key.id)).size < voters.length) {
    throw new UsageError(`${flag}: each controller has a node.id of its own`);
  }
  return { directoryId: self.key.directoryId, controls: voterControls({ version: 1, voters }) };
}

function voterOf(text: string, name: string): Voter {
  const match = /^(\d+)@(.+):([^:]+)$/.exec(text);
  const address = match === null ? null : parseListener(`${name}://${match[2]}`);
  if (match === null || address === null || !DIRECTORY_ID.test(match[3]!)) {
    throw new UsageError(`--initial-controllers ${text}: write it as ID@HOST:PORT:DIRECTORY-ID`);
  }
  const key = { id: Number(match[1]), directoryId: match[3] as Uuid };
  return { key, listeners: [{ name, host: address.host, port: address.port }], versions: KRAFT_VERSIONS };
}

/** Where other controllers reach this one. */
function ownListener(flag: string, config: BrokerConfig, hostName: string) {
  const [listener] = controllerEndpoints(config, hostName);
  if (listener === undefined) {
    const text = "name the listener of the controllers in controller.listener.names and listeners";
    throw new UsageError(`${flag}: ${text}`);
  }
  const { host, name, port } = listener;
  return { name, host, port };
}

/** Returns an empty list for a static quorum. */
export function votersInLog(controls: readonly ControlRecord[]): readonly Voter[] {
  return votersOf(controls, { version: 0, voters: [] }).voters;
}
