/** The routes under /message-indexes, which Confluent's registry does not have. */
import { MAP_ENTRIES } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";
import { idsAtRisk, planMapEntries } from "../state/message_indexes.ts";
import { isPositiveInt } from "../state/model.ts";
import { jsonBody } from "./call.ts";
import type { ApiCall } from "./call.ts";

export function listIdsAtRisk(call: ApiCall): Promise<number[]> {
  call.permissions.requireAdministrator();
  return idsAtRisk(call);
}

export function putMapEntries(call: ApiCall): Promise<readonly number[]> {
  call.permissions.requireAdministrator();
  const body = jsonBody(call);
  const mapEntries = MAP_ENTRIES.find((each) => each === body["mapEntries"]);
  const ids = body["ids"];
  if (mapEntries === undefined || !(ids === "all" || (Array.isArray(ids) && ids.every(isPositiveInt)))) {
    const expected = '"mapEntries" must be "declared" or "last", and "ids" a list of ids or "all"';
    throw new RegistryError(RegistryCode.UNPROCESSABLE, expected);
  }
  return call.change(async () => planMapEntries(call, ids === "all" ? await idsAtRisk(call) : ids, mapEntries));
}
