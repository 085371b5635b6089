/** UnregisterController (94), version 0. A voter stays registered: INVALID_REQUEST. */
import { planUnregisterController } from "../../../cluster/controller/plan_controllers.ts";
import {
  unregisterControllerRequest,
  unregisterControllerResponse,
} from "../../../core/wire/api/94_unregister_controller.ts";
import { findApi } from "../../../core/wire/apis.ts";
import { sharedApi } from "../call.ts";

export const unregisterController = sharedApi(
  findApi(unregisterControllerRequest.apiKey),
  unregisterControllerRequest,
  unregisterControllerResponse,
  async ({ controllerId }, { services: { store } }) => {
    const [outcome] = await store.change((context) => planUnregisterController(context, controllerId));
    return outcome!;
  },
);
