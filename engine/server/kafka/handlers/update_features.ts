/**
 * UpdateFeatures (57), versions 0-2: finalizes levels of features that are served here (KIP-584). All or
 * nothing; a level or feature that is not served is INVALID_UPDATE_VERSION.
 *
 * Version 0 cannot ask for a downgrade: what it says about it is not looked at, as in Kafka. Up to version
 * 1 each feature has a result of its own, when all went well.
 */
import type { PlanContext } from "../../../cluster/metadata/plans/plan.ts";
import { planUpdateFeatures } from "../../../cluster/metadata/plans/plan_features.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { updateFeaturesRequest, updateFeaturesResponse } from "../../../core/wire/api/57_update_features.ts";
import { findApi } from "../../../core/wire/apis.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import { sharedApi } from "../call.ts";
import type { AnswerOf, NodeCall } from "../call.ts";

const RESULTS_UP_TO_VERSION = 1;

export const updateFeatures = sharedApi(
  findApi(updateFeaturesRequest.apiKey),
  updateFeaturesRequest,
  updateFeaturesResponse,
  answerUpdateFeatures,
);

export async function answerUpdateFeatures(
  { featureUpdates, validateOnly }: ValueOf<typeof updateFeaturesRequest>,
  { services: { store }, version }: NodeCall,
): Promise<AnswerOf<typeof updateFeaturesResponse>> {
  const plan = (context: PlanContext) => planUpdateFeatures(context, featureUpdates);
  const [outcome] = await store.change(plan, { validateOnly });
  const { errorCode, errorMessage } = outcome!;
  const hasResults = errorCode === ErrorCode.NONE && version <= RESULTS_UP_TO_VERSION;
  return {
    errorCode,
    errorMessage,
    results: hasResults
      ? featureUpdates.map(({ feature }) => ({ feature, errorCode, errorMessage: "NONE" }))
      : [],
  };
}
