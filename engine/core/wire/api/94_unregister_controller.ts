/**
 * UnregisterController (94): removes a controller's registration.
 *
 * Version 0, flexible.
 */
import { int16, int32, message, nullableString } from "../schema.ts";

export const unregisterControllerRequest = message({
  name: "UnregisterControllerRequest",
  apiKey: 94,
  type: "request",
  versions: "0",
  flexible: "0+",
  listeners: ["broker", "controller"],
  fields: () => ({ controllerId: int32() }),
});

export const unregisterControllerResponse = message({
  name: "UnregisterControllerResponse",
  apiKey: 94,
  type: "response",
  versions: "0",
  flexible: "0+",
  fields: () => ({ throttleTimeMs: int32(), errorCode: int16(), errorMessage: nullableString() }),
});
