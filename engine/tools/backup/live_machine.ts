import type { MetadataImage } from "../../cluster/metadata/image.ts";
import { isSameData } from "../../core/base/same_data.ts";
import { DataDirectoryError, UsageError } from "../../core/model/errors.ts";
import { machineDirectories } from "../../storage/directory/machine_directory.ts";
import type { SlotDirectories } from "../../storage/directory/machine_directory.ts";
import { findMetadataDir } from "../salvage/directory_problems.ts";
import { missingBrokerTexts } from "../salvage/missing_brokers.ts";
import { LiveNode } from "./live_node.ts";

/** The brokers in a node's data directories, which may be running. Takes no lock, and changes nothing. */
export class LiveMachine {
  /** The first broker comes first. */
  readonly brokers: readonly { readonly slot: number; readonly node: LiveNode }[];
  readonly #first: LiveNode;
  readonly #slots: readonly SlotDirectories[];

  /** Throws UsageError, DataDirectoryError. */
  constructor(first: LiveNode) {
    this.#first = first;
    this.#slots = this.#list();
    this.brokers = this.#slots.map(({ dirs, slot }, at) => ({ slot, node: at === 0 ? first : this.#further(dirs) }));
  }

  get nodeIds(): number[] {
    return this.brokers.map(({ node }) => node.nodeId);
  }

  /** Throws UsageError or DataDirectoryError if the machine has replicas on a broker that is not among `brokers`. */
  requireAll(image: MetadataImage): void {
    if (!isSameData(this.#list(), this.#slots)) {
      throw new UsageError("No backup was made: the number of brokers changed meanwhile. Try again");
    }
    const [missing] = missingBrokerTexts(image, this.nodeIds);
    if (missing !== undefined) throw new DataDirectoryError("DAMAGED", `No backup was made: ${missing}`);
  }

  #list(): SlotDirectories[] {
    const { directories, disk } = this.#first;
    return machineDirectories(
      disk,
      directories.map(({ path }) => path),
    );
  }

  #further(dirs: readonly string[]): LiveNode {
    const { clusterId, disk } = this.#first;
    if (findMetadataDir(disk, dirs) === null) {
      throw new UsageError(`No backup was made: ${dirs[0]} has no metadata log. Try again when the machine is ready`);
    }
    const node = new LiveNode(disk, dirs);
    if (node.clusterId === clusterId) return node;
    const text = `${dirs[0]} belongs to cluster ${node.clusterId}, not to ${clusterId}: move it away`;
    throw new DataDirectoryError("FOREIGN", text);
  }
}
