/** Processes with the IDs of a running cluster, on its network and beside its store and backups. */
import { mkdirSync, writeFileSync } from "node:fs";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { numberedId } from "../support/images.ts";
import { DATA_DIR } from "../support/log_harness.ts";
import { configFrom } from "./cluster.ts";
import type { WholeCluster } from "./whole_cluster.ts";
import { WholeNode } from "./whole_node.ts";

/** A second machine with a node's ID and configuration. A supervisor restarts it whenever it exits. */
export class Double extends WholeNode {
  /** Why its processes have exited. */
  readonly exits: string[];
  #isRetired = false;

  /** `keepsAddresses`: it advertises the original's addresses, as a cloned machine does. */
  constructor(cluster: WholeCluster, original: WholeNode, { keepsAddresses = false, more = {} } = {}) {
    const { brokerHost, controllerHost, id } = original.identity;
    const identity = { id, brokerHost: brokerHost && `x${id}`, controllerHost: controllerHost && `y${id}` };
    const theirs = cluster.propertiesOf(original.identity);
    const own = cluster.propertiesOf(identity);
    const properties = keepsAddresses
      ? { ...theirs, listeners: own["listeners"]!, "advertised.listeners": theirs["listeners"]! }
      : own;
    const exits: string[] = [];
    super(cluster.world, {
      identity,
      config: configFrom({ ...properties, ...more }),
      logger: () => SILENT_LOGGER,
      opened() {},
      gaveUp: (_, { message }) => exits.push(message),
    });
    this.exits = exits;
  }

  /** The first node of another cluster, which has the same cluster ID and node ID. */
  static outsider(cluster: WholeCluster, id: number): Double {
    const more = {
      "process.roles": "broker,controller",
      listeners: `PLAINTEXT://x${id}:9092,CONTROLLER://y${id}:9093`,
      "controller.quorum.voters": `${id}@y${id}:9093`,
      "controller.quorum.bootstrap.servers": "",
      "controller.quorum.auto.join.enable": "false",
    };
    const identity = { id, brokerHost: `x${id}`, controllerHost: `y${id}` };
    const outsider = new Double(cluster, { identity } as WholeNode, { more });
    outsider.format(numberedId(800));
    return outsider;
  }

  override start(): Promise<void> {
    return this.#isRetired ? Promise.resolve() : super.start();
  }

  retire(): void {
    this.#isRetired = true;
    this.kill();
  }
}

/** `millrace backup` reads only real files, so this writes the node's data directory to `dir`. */
export function exportFiles({ disk }: WholeNode, dir: string, from = DATA_DIR): string {
  mkdirSync(dir);
  for (const { isDirectory, name } of disk.listEntries(from)) {
    if (isDirectory) exportFiles({ disk } as WholeNode, `${dir}/${name}`, `${from}/${name}`);
    else writeFileSync(`${dir}/${name}`, disk.readAll(`${from}/${name}`)!);
  }
  return dir;
}
