/** Runs one node in this process, from its place in the cluster to its shutdown. */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type { TopicRequest } from "../../cluster/metadata/plans/plan_topics.ts";
import type { BrokerConfig } from "../../core/config/broker_config.ts";
import { FIRST_SLOT } from "../../core/config/machine_config.ts";
import { clusterRole, isMember } from "../../core/config/member_config.ts";
import { isSecured } from "../../core/config/secured.ts";
import { UsageError } from "../../core/model/errors.ts";
import { Lifetime } from "../../io/async/lifetime.ts";
import { sleep, within } from "../../io/async/wait.ts";
import type { Cancel } from "../../io/clock.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import type { Logger } from "../../io/logger.ts";
import type { Platform } from "../../io/platform.ts";
import type { Properties } from "../../node/member_state.ts";
import type { Node, NodeEvents, NodeOptions } from "../../node/node.ts";
import { startNode } from "../../node/start_node.ts";
import type * as AdoptedTopics from "../../server/kafka/adopted_topics.ts";
import { Broker } from "../../server/kafka/broker.ts";
import { DEFAULT_DIRECTORY, MEMBER_STATE_FILE } from "../../storage/log/directory_names.ts";
import type { ScramUser } from "../../tools/images/bitnami_security.ts";
import type * as StoredUsers from "../../tools/images/stored_users.ts";
import type * as ZooSources from "../../tools/images/zoo_sources.ts";
import type { Flags } from "../../tools/shell/command.ts";
import type { ZooService } from "../../zookeeper/zoo_cfg.ts";
import { noteLinks, refuseSharedLinks } from "../../tools/inspect/shared_links.ts";
import type * as ClusterFlags from "./cluster_flags.ts";
import { warnOfMissingCodecs } from "./codec_check.ts";
import type * as DeclaredTopics from "./declared_topics.ts";
import type * as Founders from "./founders.ts";
import type { KeptWarnings } from "./kept_warnings.ts";
import { watchLoop } from "./loop_watch.ts";
import type * as MissingSlots from "./machine/missing_slots.ts";
import { isUnused, tellOfController, tellOfStore } from "./node_log.ts";
import type { NodeLog } from "./node_log.ts";
import type { NodeStart } from "./node_start.ts";
import { NodeStatus } from "./node_status.ts";
import { controllerLine, readyLines } from "./ready_lines.ts";
import type * as RegistryFlags from "./registry_flags.ts";
import { markSecured } from "./secured_directory.ts";
import type { Host } from "../../tools/ui/pulse.ts";
import { planUi, serveUi } from "./serve_ui.ts";
import type { UiAddress } from "./serve_ui.ts";
import type * as StreamPorts from "./streams/stream_port.ts";
import { tellUnheard } from "./unheard.ts";
import type * as ZooKeeperPort from "./zookeeper_port.ts";

/** Who waits for a longer stop is told why: some supervisors kill after ten seconds. */
const LONG_STOP_MS = 5_000;

/** Others take over what a broker leads within a second or two, if there is any other. */
const HAND_OVER_MS_MAX = 30_000;
const REMOVED = "removed from the cluster";

/** The ready line waits this long for declared topics. Those that need more brokers are created later. */
const DECLARED_TOPICS_WAIT_MS = 15_000;

export interface NodePlan {
  readonly flags: Flags;
  readonly config: BrokerConfig;
  readonly topics: readonly TopicRequest[];
  /** Null unless Bitnami's variables are in use. */
  readonly scramUsers: readonly ScramUser[] | null;
  /** Somebody may ask for health and metrics. */
  readonly hasStatus: boolean;
  /** The directory was empty before somebody else formatted it for this start. */
  readonly wasEmpty?: boolean;
}

export interface ReadyNode {
  readonly node: Node;
  /** For standard output. */
  readonly text: string;
  readonly ui: UiAddress | null;
}

/** Whom the node answers to: the user, or the supervisor of a machine's brokers. */
export interface NodeOwner {
  serveStatus(status: NodeStatus): { stop(): void };
  /** Checks and formats the data directories. */
  prepare?(): void;
  /** Adds the properties of the node's place in its cluster. */
  configWith(place: Properties): BrokerConfig;
  /** From this call on, a signal stops the node cleanly. Resolves to its name. */
  listenForStop(): Promise<string>;
  /** The node is about to start with this config. A single node starts again when it grows into a cluster. */
  placed?(config: BrokerConfig): void;
  ready(node: ReadyNode): void;
  /** The cluster has unregistered the node, which now stops. */
  removed?(node: Node): void;
  /** Asks the other brokers of the machine for the web UI. */
  readonly neighbours?: Host["neighbours"];
}

/** Resolves to the exit code. */
export async function serveNode(plan: NodePlan, platform: Platform, log: NodeLog, owner: NodeOwner): Promise<number> {
  const { config, flags, scramUsers, topics } = plan;
  const { lines, logger, settings } = log;
  for (const dir of [config.dataDirectory ?? DEFAULT_DIRECTORY, ...config.dataDirectories.slice(1)]) {
    refuseSharedLinks(resolve(dir));
  }
  const start = { flags, config, logger, net: platform.netOf("broker") };
  const hasZnodes = flags.has("zookeeper-port") || flags.has("zookeeper-config");
  const zoo = hasZnodes ? loadZooKeeperPort().planZnodes(flags, config, platform, lines) : null;
  if (hasZnodes) loadZooSources().checkHostedSources(flags.text("zookeeper-config"));
  const hasRegistry = flags.has("registry-port") || flags.has("registry-listener");
  const registry = hasRegistry ? loadRegistryFlags().planRegistry(flags, config.listeners, start.net) : undefined;
  const hasStreams = flags.has("http-port") || flags.has("http-origin");
  const streams = hasStreams ? loadStreamPort().planStreams(flags, config, start.net) : null;
  const founders = flags.has("founders") ? loadFounders().parseFounders(flags) : null;
  const isEmpty = founders !== null && (plan.wasEmpty === true || loadFounders().isEmptyNode(config));
  const status = new NodeStatus(platform.clock, isEmpty, plan.hasStatus);
  // Probes are answered from here on, however long the node waits for its cluster.
  const http = owner.serveStatus(status);
  try {
    owner.prepare?.();
    const place = mayHavePlace(start) ? await loadClusterFlags().placeOf(start) : null;
    const signalled = owner.listenForStop();
    if (isEmpty && config.listeners.controllers.length > 0) {
      const waiting = (reason: string): void => status.waiting(reason);
      await keepingAlive(loadFounders().waitForFounders({ founders, platform, logger, waiting, signalled }));
    }
    const services = { topics, scramUsers, registry, streams, zoo };
    const run = { start, platform, logger, settings, owner, signalled, status, ...services, cancelSlowStop() {} };
    return await serveAs(place === null ? config : owner.configWith(place), run);
  } finally {
    http.stop();
  }
}

function mayHavePlace({ config, flags }: NodeStart): boolean {
  return (
    ["join", "controller-port", "replace"].some((flag) => flags.has(flag)) ||
    config.listeners.controllers.length > 0 ||
    existsSync(join(config.dataDirectory ?? DEFAULT_DIRECTORY, MEMBER_STATE_FILE))
  );
}

/** What stays when a node that was alone becomes one of several. */
interface Run extends Pick<NodePlan, "topics" | "scramUsers"> {
  readonly start: NodeStart;
  readonly platform: Platform;
  readonly logger: Logger;
  readonly settings: KeptWarnings;
  readonly owner: NodeOwner;
  /** Resolves to the name of the signal that stops the node. */
  readonly signalled: Promise<string>;
  readonly status: NodeStatus;
  readonly zoo: ZooService | null;
  registry: NodeOptions["registry"];
  streams: StreamPorts.StreamPlan | null;
  /** Of the warning about a slow stop. */
  cancelSlowStop: Cancel;
}

/** Resolves to the exit code. After a signal, a broker has `joinGraceMs` to finish joining its cluster. */
async function serveAs(config: BrokerConfig, run: Run, joinGraceMs = 0): Promise<number> {
  const {
    logger,
    owner,
    platform,
    signalled,
    start: { flags, net: probe },
    status,
  } = run;
  const [first = DEFAULT_DIRECTORY, ...others] = config.dataDirectories;
  const dirs = [resolve(first), ...others.map((other) => resolve(other))] as const;
  // Before anything is made: a port in use should not leave a new directory behind.
  Broker.checkAddresses(probe, config.listeners, !isMember(config) && !isUnused(dirs[0]));
  const uiPlan = planUi(flags, probe);
  owner.placed?.(config);
  const options = { ...nodeOptions(config, dirs, run, joinGraceMs), ...status.starting(config) };
  const node = await startNode(platform, run.zoo === null ? options : { ...options, znodes: run.zoo });
  if (isSecured(run.start.config)) markSecured(dirs[0], (text) => logger.warn(text));
  for (const dir of dirs) noteLinks(dir, (text) => logger.warn(text));
  const znodes = run.zoo === null ? null : loadZooKeeperPort().reportOn(node.znodes!, run.zoo);
  const { broker, registry } = node;
  // A node that reopens its store for a second one keeps the URL that it printed.
  if (registry !== undefined) run.registry = { ...run.registry!, port: registry.port };
  status.started(node, znodes?.status);
  const serving = new Lifetime(platform.clock);
  let streams: StreamPorts.StreamPort | null = null;
  try {
    await Promise.race([node.ready.then(() => createTopics(broker, run, serving)), signalled]);
    if (run.streams !== null) {
      streams = loadStreamPort().serveStreams(run.streams, broker, probe);
      run.streams = { ...run.streams, port: streams.port };
    }
  } catch (error) {
    serving.stop();
    await keepingAlive(node.stop());
    throw error;
  }
  if (broker !== null && run.scramUsers !== null) {
    const { storedUserWarnings } = require("../../tools/images/stored_users.ts") as typeof StoredUsers;
    for (const text of storedUserWarnings(broker.store.image, run.scramUsers)) run.settings.warn(text);
  }
  if (node.member !== null && config.number("machine.slot") <= FIRST_SLOT) {
    (require("./machine/missing_slots.ts") as typeof MissingSlots).watchMissingSlots(broker!.store, dirs, logger);
  }
  status.inService();
  const ui = uiPlan === null || broker === null ? null : serveUi(uiPlan, broker, probe, owner.neighbours);
  const stopTelling = tellUnheard(logger);
  const firstLines = broker === null ? controllerLine(config, dirs[0]) : readyLines(broker, config, dirs);
  const services = [znodes?.line, registry && `registry: ${registry.url}\n`, streams?.line, ui?.line];
  owner.ready({ node, text: firstLines + services.join(""), ui: ui?.address ?? null });
  if (broker !== null) watchLoop(serving, platform.clock, logger);
  if (broker !== null) warnOfMissingCodecs((text) => run.settings.warn(text));
  const end = await Promise.race([signalled, node.ended]);
  serving.stop();
  const excluded = typeof end !== "string" && "error" in end ? end.error : null;
  const grown = typeof end !== "string" && end.kind === "growing" ? end.config : null;
  if (grown !== null) logger.info("another node is joining: this one reopens its data as a cluster member");
  else logger.info("stopping", typeof end === "string" ? { signal: end } : { reason: excluded?.message ?? REMOVED });
  if (typeof end !== "string" && end.kind === "removed") owner.removed?.(node);
  status.stopping();
  ui?.stop();
  if (streams !== null) await keepingAlive(streams.stop());
  const isWhole = await keepingAlive(node.stop(HAND_OVER_MS_MAX));
  run.cancelSlowStop();
  stopTelling();
  // The node has been in service, so a signal must stop it cleanly. A cancelled join would not.
  if (grown !== null && isWhole) return serveAs(grown, run, HAND_OVER_MS_MAX);
  logger.info("stopped");
  if (excluded !== null && broker === null) throw excluded; // the last line says why
  return isWhole && excluded === null ? 0 : 1;
}

async function createTopics(broker: Broker | null, { platform, settings, topics }: Run, life: Lifetime): Promise<void> {
  if (topics.length === 0) return;
  if (broker === null) return settings.warn("a controller does not create declared topics: declare them on a broker");
  const creation = loadDeclaredTopics().createDeclaredTopics(broker.store, topics, life, settings);
  await within(platform.clock, DECLARED_TOPICS_WAIT_MS, creation);
}

/** What the command line adds to a node: its log lines, and a start that a signal ends. */
function nodeOptions(config: BrokerConfig, dirs: NodeOptions["dirs"], run: Run, joinGraceMs: number): NodeOptions {
  const {
    logger,
    platform: { clock },
    settings,
    signalled,
    start: { flags },
  } = run;
  const isAdopting = flags.switch("adopt");
  if (isAdopting && isMember(config)) {
    throw new UsageError("--adopt: in a cluster only the controllers create topics; leave it out");
  }
  const wasUnused = isUnused(dirs[0]) && !isAdopting;
  const beganMs = clock.monotonicMs();
  const cancelled = signalled.then(async (name): Promise<never> => {
    if (joinGraceMs > 0) await sleep(clock, joinGraceMs);
    throw new UsageError(`ended by ${name} before this broker had joined the cluster`);
  });
  cancelled.catch(() => {}); // also when it comes later
  const events: NodeEvents = {
    controllerOpened(controller) {
      if (clusterRole(config) === "controller") tellOfController(controller, config, dirs[0], logger, clock);
    },
    storeOpened(store) {
      tellOfStore(store, logger, Math.round(clock.monotonicMs() - beganMs), wasUnused);
      store.problems.add(() => settings.problems);
    },
    storeClosing() {
      // It ends when the disk has taken everything: leaving sooner would only cost the next start a recovery.
      run.cancelSlowStop = clock.after(LONG_STOP_MS, () => {
        const choice = "a second signal exits without them, and the next start recovers";
        logger.warn(`waiting for the disk to finish the last writes: ${choice}`);
      });
    },
  };
  const adopt = isAdopting ? { adopt: loadAdopted().adoptFolders } : {};
  return { config, dirs, logger, cancelled, events, mayGrow: true, registry: run.registry, ...adopt };
}

function loadFounders(): typeof Founders {
  return require("./founders.ts") as typeof Founders;
}

function loadZooKeeperPort(): typeof ZooKeeperPort {
  return require("./zookeeper_port.ts") as typeof ZooKeeperPort;
}

function loadStreamPort(): typeof StreamPorts {
  return require("./streams/stream_port.ts") as typeof StreamPorts;
}

function loadRegistryFlags(): typeof RegistryFlags {
  return require("./registry_flags.ts") as typeof RegistryFlags;
}

function loadDeclaredTopics(): typeof DeclaredTopics {
  return require("./declared_topics.ts") as typeof DeclaredTopics;
}

function loadZooSources(): typeof ZooSources {
  return require("../../tools/images/zoo_sources.ts") as typeof ZooSources;
}

function loadClusterFlags(): typeof ClusterFlags {
  return require("./cluster_flags.ts") as typeof ClusterFlags;
}

/** One start in thousands needs it. */
function loadAdopted(): typeof AdoptedTopics {
  return require("../../server/kafka/adopted_topics.ts") as typeof AdoptedTopics;
}
