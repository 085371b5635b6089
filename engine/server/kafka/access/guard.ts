import { ErrorCode } from "../../../core/model/error_code.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Permissions } from "../../security/authorizer.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { requestTurn } from "../turns.ts";

/** A guard's context. `go` calls the handler with the authorized part of the request. */
export interface Guarded<Request, Response> {
  readonly call: NodeCall;
  readonly permissions: Permissions;
  readonly go: (request: Request) => Promise<Response>;
}

/** Runs before an API's handler and builds the error response for whatever is not authorized. */
export type Guard = (request: unknown, guarded: Guarded<unknown, unknown>) => Promise<unknown>;

/** Creates a guard that is typed by its API's messages. */
export function guard<Request, Response>(
  check: (
    request: ValueOf<Request>,
    guarded: Guarded<ValueOf<Request>, AnswerOf<Response>>,
  ) => Promise<AnswerOf<Response>> | AnswerOf<Response>,
): Guard {
  return async (request, guarded) =>
    check(request as ValueOf<Request>, guarded as unknown as Guarded<ValueOf<Request>, AnswerOf<Response>>);
}

/** The API requires no permission. */
export const FREE: Guard = (request, { go }) => go(request);

/** The handler authorizes the request, because a guard would be too slow or lack the necessary information. */
export const IN_HANDLER: Guard = (request, { go }) => go(request);

export const CLUSTER_DENIED = {
  errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  errorMessage: "Cluster authorization failed.",
} as const;
export const TOPIC_DENIED = {
  errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  errorMessage: "Topic authorization failed.",
} as const;
export const GROUP_DENIED = {
  errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  errorMessage: "Group authorization failed.",
} as const;
export const ID_DENIED = {
  errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  errorMessage: "Transactional Id authorization failed.",
} as const;

export interface PermissionSplit<Item> {
  readonly allowed: Item[];
  readonly refused: Item[];
}

/** Splits items into allowed and refused. It yields to the event loop, since a request may have thousands. */
export async function splitByPermission<Item>(
  { clock }: NodeCall["services"],
  items: Iterable<Item>,
  isAllowed: (item: Item) => boolean,
): Promise<PermissionSplit<Item>> {
  const split: PermissionSplit<Item> = { allowed: [], refused: [] };
  await requestTurn(clock).each(items, (item) => {
    (isAllowed(item) ? split.allowed : split.refused).push(item);
  });
  return split;
}

/** Passes the allowed items to the handler in one call, then appends error results for the rest. */
export async function eachAllowed<Item, Response>(
  services: NodeCall["services"],
  items: readonly Item[],
  isAllowed: (item: Item) => boolean,
  {
    go,
    refuse,
  }: { readonly go: (allowed: Item[]) => Promise<readonly Response[]>; readonly refuse: (item: Item) => Response },
): Promise<Response[]> {
  const { allowed, refused } = await splitByPermission(services, items, isAllowed);
  // Many APIs treat an empty list as "all", so the handler is skipped if every item was refused.
  const responses = allowed.length === 0 && refused.length > 0 ? [] : await go(allowed);
  return [...responses, ...(await requestTurn(services.clock).map(refused, refuse))];
}

/** Filters a possibly long list, yielding to the event loop. */
export async function filterInTurns<Item>(
  services: NodeCall["services"],
  items: Iterable<Item>,
  isKept: (item: Item) => boolean,
): Promise<Item[]> {
  return (await splitByPermission(services, items, isKept)).allowed;
}
