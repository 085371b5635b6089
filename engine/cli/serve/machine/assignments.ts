/** Builds what the supervisor hands each of its brokers at a start. */
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { BrokerConfig } from "../../../core/config/broker_config.ts";
import { formatHostAndPort } from "../../../core/config/listener.ts";
import { FIRST_SLOT } from "../../../core/config/machine_config.ts";
import type { HostAndPort } from "../../../core/config/member_config.ts";
import { UsageError } from "../../../core/model/errors.ts";
import type { Listener, Net } from "../../../io/net.ts";
import type { LocalRoute } from "../../../io/runtime/local_routes.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { releaseVersion } from "../../../io/system/version.ts";
import { configWith } from "../../../node/member_settings.ts";
import type { Properties } from "../../../node/member_state.ts";
import { slotDirectory } from "../../../storage/directory/machine_directory.ts";
import { directoriesOf, metaOf } from "../../../tools/shell/node_directory.ts";
import { isEmptyNode } from "../founders.ts";
import { LOG_FLAGS } from "../log_flags.ts";
import type { NodeLog } from "../node_log.ts";
import { FIRST_NODE_FLAG } from "../node_start.ts";
import type { NodePlan } from "../serve_node.ts";
import { checkNewDirectory, holdPorts, isNewBroker } from "./added_slots.ts";
import { configOf } from "./assigned_config.ts";
import type { MachinePlan } from "./machine_plan.ts";
import { machineRoutes } from "./machine_routes.ts";
import type { Assignment, FirstPlace } from "./messages.ts";
import { checkSlotPorts, firstAddress, furtherProperties } from "./slot_properties.ts";
import type { SupervisedBroker } from "./supervised_broker.ts";

const PORT_FLAGS = ["controller-port", "http-port", "page-port", "registry-port", "zookeeper-port"];

export interface MachineSettings {
  readonly machine: MachinePlan;
  /** The node as it would run alone, and the properties of its config. */
  readonly node: NodePlan;
  readonly properties: Properties;
  readonly log: NodeLog;
}

export class Assignments {
  readonly #settings: MachineSettings;
  /** Those of the service besides the brokers' listeners. */
  readonly #otherPorts: readonly number[];
  readonly #wasEmpty: boolean;

  /** Runs before the directories are formatted. */
  constructor(settings: MachineSettings, statusPorts: readonly HostAndPort[]) {
    const { config, flags } = settings.node;
    this.#settings = settings;
    const named = PORT_FLAGS.map((name) => Number(flags.text(name)?.split(":").at(-1)));
    this.#otherPorts = [...statusPorts.map(({ port }) => port), ...named];
    this.#wasEmpty = flags.has("founders") && isEmptyNode(config);
  }

  /** Throws UsageError if no further broker could start beside this first one. */
  check(place: FirstPlace): void {
    const { machine, node } = this.#settings;
    checkSlotPorts(node.config, place, machine.slots, this.#otherPorts);
    this.firstAddress(place);
    const orphan = machine.slots.find((slot) => slot > FIRST_SLOT && machine.files.nodeIdOf(slot) !== null);
    if (place.isMember || orphan === undefined) return;
    const advice = "restore all of the machine from one backup";
    throw new UsageError(`the first broker's data is from before broker ${orphan} was added: ${advice}`);
  }

  /**
   * For a slot without data: throws UsageError or DataDirectoryError if it cannot get a broker. Returns the ports that
   * it holds for it. `image` is the first broker's stored metadata.
   */
  reserve(slot: number, place: FirstPlace, image: MetadataImage | null, net: Net): Listener[] {
    const { files, replace, slots } = this.#settings.machine;
    const config = configOf(this.further(slot, place));
    if (image !== null && replace.added === undefined && !isNewBroker(image, config)) return [];
    const others = slots.filter((other) => other !== slot).flatMap((other) => files.dirsOf(other));
    for (const dir of files.dirsOf(slot)) checkNewDirectory(systemDisk({ readOnly: false }), dir, others);
    return holdPorts(net, config);
  }

  firstAddress(place: FirstPlace): HostAndPort {
    return firstAddress(this.#settings.node.config, place);
  }

  routes(place: FirstPlace): LocalRoute[] {
    return machineRoutes(this.#settings.node.config, place, this.#settings.machine.slots);
  }

  /** Has the credentials that the brokers use with each other. */
  clientConfig(place: FirstPlace): BrokerConfig {
    const { config } = this.#settings.node;
    if (config.isSet("security.inter.broker.protocol")) return config;
    return configWith(config, new Map([["inter.broker.listener.name", place.interBrokerListener]]));
  }

  first({ serving }: Pick<SupervisedBroker, "serving">): Assignment {
    const { log, machine, node, properties } = this.#settings;
    return {
      ...this.#common(FIRST_SLOT, []),
      flags: { ...node.flags.values, replace: machine.replace.first },
      properties,
      scramUsers: node.scramUsers,
      wasEmpty: this.#wasEmpty && serving === null,
      problems: log.settings.problems,
      ui: serving?.ui ?? null,
      routes: [],
    };
  }

  further(slot: number, place: FirstPlace): Assignment {
    const { machine, node, properties } = this.#settings;
    const { host, port } = this.firstAddress(place);
    // Its disk may have been mounted since the service started.
    machine.files.refuseFaults([slot]);
    const isNew = metaOf(slotDirectory(directoriesOf(node.config)[0], slot)) === null;
    const firstNodeId = machine.files.nodeIdOf(FIRST_SLOT)?.toString();
    return {
      ...this.#common(slot, [
        ["controller.quorum.auto.grow.enable", String(place.isGrowing)],
        ["machine.first.node.id", firstNodeId ?? "-1"],
      ]),
      flags: {
        ...Object.fromEntries(Object.keys(LOG_FLAGS).map((name) => [name, node.flags.values[name]])),
        join: formatHostAndPort(host, port),
        replace: isNew ? machine.replace.added : undefined,
        [FIRST_NODE_FLAG]: firstNodeId,
        "controller-port": "none",
        "page-port": "off",
      },
      properties: furtherProperties(properties, node.config, place, slot),
      scramUsers: null,
      problems: [],
      ui: null,
      routes: this.routes(place),
    };
  }

  #common(
    slot: number,
    overrides: readonly (readonly [string, string])[],
  ): Pick<Assignment, "version" | "slot" | "brokers" | "overrides" | "topics" | "hasStatus"> {
    const { machine, node } = this.#settings;
    return {
      version: releaseVersion(),
      slot,
      brokers: machine.count,
      overrides: new Map([["machine.brokers", String(machine.count)], ["machine.slot", String(slot)], ...overrides]),
      // The last broker starts last, so declared topics are spread over all.
      topics: slot === machine.count ? node.topics : [],
      hasStatus: node.hasStatus,
    };
  }
}
