/**
 * `serve --founders`. A majority of empty controllers would found a new cluster while the nodes that have the data are
 * late, which happens where an orchestrator replaces volumes and chooses the order of starts.
 */
import { hasMetadataFiles, topicsWithoutMetadata } from "../../cluster/store/lost_metadata.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../core/config/listener.ts";
import { parseAddress } from "../../core/config/member_config.ts";
import type { HostAndPort } from "../../core/config/member_config.ts";
import { UsageError } from "../../core/model/errors.ts";
import { ignore, sleep, within } from "../../io/async/wait.ts";
import type { Logger } from "../../io/logger.ts";
import type { Platform } from "../../io/platform.ts";
import { systemDisk } from "../../io/system/disk_system.ts";
import { METADATA_LOG_DIRECTORY } from "../../storage/log/directory_names.ts";
import { directoriesOf } from "../../tools/shell/node_directory.ts";
import type { Flags } from "../../tools/shell/command.ts";

type FounderState = "has a quorum" | "is empty" | "has data" | "does not respond";

export interface FounderWait {
  readonly founders: readonly HostAndPort[];
  readonly platform: Platform;
  readonly logger: Logger;
  /** Receives the current reason for waiting. */
  readonly waiting: (reason: string) => void;
  readonly signalled: Promise<string>;
}

const WAITING = "this controller is empty, and waits until a quorum exists or every node is empty";
const POLL_MS = 250;
const RESPONSE_MS_MAX = 2_000;
const RESPONSE_BYTES_MAX = 1 << 20;

/** Throws UsageError. */
export function parseFounders(flags: Flags): HostAndPort[] {
  if (!flags.has("health-port") && !flags.has("metrics-port")) {
    throw new UsageError("--founders: the other nodes must be able to ask this one: add --health-port");
  }
  if (flags.has("join")) throw new UsageError("--founders: a node with --join founds no cluster: leave one out");
  return flags
    .text("founders")!
    .split(",")
    .map((text) => parseAddress(text.trim()) ?? refuse(text));
}

function refuse(text: string): never {
  throw new UsageError(`--founders ${text}: list the health port of every node as HOST:PORT, separated by commas`);
}

export function isEmptyNode(config: BrokerConfig): boolean {
  const disk = systemDisk({ readOnly: true });
  const [dir] = directoriesOf(config);
  return !hasMetadataFiles(disk, `${dir}/${METADATA_LOG_DIRECTORY}`) && topicsWithoutMetadata(disk, dir).length === 0;
}

/** Resolves when there is a quorum to copy from, or no node has any data. Rejects with UsageError on a signal. */
export async function waitForFounders({ founders, logger, platform, signalled, waiting }: FounderWait): Promise<void> {
  let signal: string | null = null;
  void signalled.then((name) => (signal = name));
  for (let told = ""; ; await sleep(platform.clock, POLL_MS)) {
    const states = await Promise.all(founders.map((address) => stateOf(platform, address)));
    if (signal !== null) throw new UsageError(`ended by ${String(signal)} before this node had joined a cluster`);
    if (states.includes("has a quorum") || states.every((state) => state === "is empty")) return;
    const obstacles = founders.flatMap(({ host, port }, at) =>
      states[at] === "is empty" ? [] : `${formatHostAndPort(host, port)} ${states[at]}`,
    );
    const reason = `${WAITING}: ${obstacles.join(", ")}`;
    if (reason !== told) logger.info(reason);
    waiting((told = reason));
  }
}

async function stateOf(platform: Platform, address: HostAndPort): Promise<FounderState> {
  try {
    const text = await getHealth(platform, address);
    const health = JSON.parse(text.slice(text.indexOf("\r\n\r\n"))) as { empty?: boolean; hasLeader?: boolean };
    return health.hasLeader === true ? "has a quorum" : health.empty === true ? "is empty" : "has data";
  } catch {
    return "does not respond"; // whatever went wrong, the node has not shown that it is empty
  }
}

/** Not with `fetch`, which would use the environment's proxy and cache the address of a replaced node. */
async function getHealth(platform: Platform, { host, port }: HostAndPort): Promise<string> {
  const ended = Promise.withResolvers<unknown>();
  let text = "";
  const onData = (bytes: Uint8Array): void => {
    if (text.length < RESPONSE_BYTES_MAX) text += Buffer.from(bytes).toString("latin1");
  };
  const connecting = platform.dialerOf("controller").connect(host, port, { onData, onEnd: ended.resolve });
  const exchange = connecting.then((stream) => {
    stream.write(Buffer.from("GET /health HTTP/1.0\r\n\r\n"));
    return ended.promise;
  });
  await within(platform.clock, RESPONSE_MS_MAX, exchange);
  connecting.then((stream) => stream.close(), ignore);
  return text;
}
