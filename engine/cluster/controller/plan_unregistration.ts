import { DONE, refused } from "../metadata/plans/plan.ts";
import type { Outcome, PlanContext, Steps } from "../metadata/plans/plan.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { ClusterView } from "./cluster_view.ts";
import { unregisterBroker } from "./membership.ts";

/** UnregisterBroker (64). The last broker cannot be removed: its partitions would have nobody. */
export function* planUnregisterBroker(context: PlanContext, brokerId: number): Steps<Outcome> {
  const { config, image } = context;
  if (!image.brokers.has(brokerId)) {
    const text = `Broker ID ${brokerId} is not currently registered`;
    yield { records: [], results: [refused(ErrorCode.BROKER_ID_NOT_REGISTERED, text)] };
  } else if (image.brokers.size === 1) {
    const text = `Broker ${brokerId} is the only one and cannot be unregistered`;
    yield { records: [], results: [refused(ErrorCode.INVALID_REQUEST, text)] };
  } else {
    yield* unregisterBroker(new ClusterView(image, config, context), brokerId);
    yield { records: [], results: [DONE] };
  }
}
