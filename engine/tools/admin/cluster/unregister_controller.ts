import type { Cluster } from "../../../cluster/client/cluster.ts";
import { refuseError } from "../../../cluster/client/coordinators.ts";
import {
  unregisterControllerRequest,
  unregisterControllerResponse,
} from "../../../core/wire/api/94_unregister_controller.ts";

/** Rejects with KafkaError. */
export async function unregisterController(cluster: Cluster, controllerId: number): Promise<void> {
  const call = { request: unregisterControllerRequest, response: unregisterControllerResponse };
  const { errorCode, errorMessage } = await cluster.any(call, { controllerId });
  refuseError(errorCode, `controller ${controllerId}`, errorMessage);
}
