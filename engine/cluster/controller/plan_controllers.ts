import { ErrorCode } from "../../core/model/error_code.ts";
import type { ControllerImage, MetadataImage } from "../metadata/image.ts";
import { DONE, refused } from "../metadata/plans/plan.ts";
import type { Outcome, Plan, PlanContext } from "../metadata/plans/plan.ts";
import { allowsControllerRegistration, allowsControllerUnregistration } from "../metadata/record_versions.ts";
import type { MetadataRecord } from "../metadata/records.ts";
import { UPGRADE_COMMAND } from "../metadata/release_features.ts";

/** ControllerRegistration (70): where a controller listens, and which features it knows (KIP-919). */
export function registerController(image: MetadataImage, controller: ControllerImage): MetadataRecord[] {
  if (!allowsControllerRegistration(image.metadataVersion)) return [];
  const { endpoints, features, id, incarnationId, zkMigrationReady } = controller;
  if (image.controllers.get(id)?.incarnationId === incarnationId) return [];
  return [
    {
      kind: "registerController",
      version: 0,
      value: {
        controllerId: id,
        incarnationId,
        zkMigrationReady,
        endPoints: endpoints.map((endpoint) => ({ ...endpoint })),
        features: features.map((range) => ({ ...range })),
      },
    },
  ];
}

/** UnregisterController (94): forgets a controller that has left the quorum (KIP-1312). */
export function planUnregisterController(context: PlanContext, controllerId: number): Plan<Outcome> {
  const refusal = unregistrationRefusal(context, controllerId);
  if (refusal !== null) return { records: [], results: [refusal] };
  return { records: [{ kind: "unregisterController", version: 0, value: { controllerId } }], results: [DONE] };
}

function unregistrationRefusal({ config, image, isVoter }: PlanContext, id: number): Outcome | null {
  if (id === config.nodeId) {
    return refused(ErrorCode.INVALID_REQUEST, `Controller ${id} is the active one, and cannot unregister itself.`);
  }
  if (!allowsControllerUnregistration(image.metadataVersion)) {
    return refused(ErrorCode.UNSUPPORTED_VERSION, `This needs metadata.version 33: run \`${UPGRADE_COMMAND}\`.`);
  }
  if (!image.controllers.has(id)) {
    return refused(ErrorCode.CONTROLLER_ID_NOT_REGISTERED, `Controller ID ${id} is not currently registered.`);
  }
  // Without its registration, a feature could be raised to a level that this voter cannot read.
  if (isVoter?.(id) === true) {
    return refused(ErrorCode.INVALID_REQUEST, `Controller ${id} is a voter: remove it from the quorum first.`);
  }
  return null;
}
