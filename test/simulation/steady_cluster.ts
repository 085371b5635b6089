/** Brokers and one controller whose machine no fault hits, so that all faults go to replication. */
import type { Controller } from "../../engine/cluster/controller/controller.ts";
import { MEMBER_SETTINGS } from "./cluster.ts";
import type { ClusterOptions } from "./cluster.ts";
import { WholeCluster } from "./whole_cluster.ts";
import type { WholeClusterOptions } from "./whole_cluster.ts";
import type { World } from "./world.ts";

type Listeners = Partial<Pick<WholeClusterOptions, "failed" | "gaveUp">>;

/** Requests to the controller time out quickly, and large batches fill a fetch response. */
const PROPERTIES = {
  "controller.socket.timeout.ms": "700",
  "replica.fetch.response.max.bytes": String(MEMBER_SETTINGS.responseBytesMax),
  "replica.fetch.max.bytes": String(MEMBER_SETTINGS.partitionBytesMax),
};

export class SteadyCluster extends WholeCluster {
  constructor(world: World, options: ClusterOptions & Listeners) {
    const failed = (error: Error) =>
      void world.time.after(0, () => {
        throw error;
      });
    super(world, {
      failed,
      gaveUp: (_, error) => failed(error),
      ...options,
      controllers: 1,
      isApart: true,
      sparesController: true,
      properties: { ...PROPERTIES, ...options.properties },
    });
  }

  get controller(): Controller {
    return this.controllers[0]!.controller!.role.require();
  }
}
