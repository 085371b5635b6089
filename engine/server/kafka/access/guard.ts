import { ErrorCode } from "../../../core/model/error_code.ts";
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Rights } from "../../security/authorizer.ts";
import type { AnswerOf, NodeCall } from "../call.ts";
import { mapInTurns } from "../turns.ts";

/** What a guard works with. `go` is the handler: it is given what is allowed of the request. */
export interface Guarded<Request, Answer> {
  readonly call: NodeCall;
  readonly rights: Rights;
  readonly go: (request: Request) => Promise<Answer>;
}

/** Stands before the handler of one API, and answers in its place what is not allowed. */
export type Guard = (request: unknown, guarded: Guarded<unknown, unknown>) => Promise<unknown>;

/** A guard in the types of its API's messages. */
export function guard<Request, Response>(
  check: (
    request: ValueOf<Request>,
    guarded: Guarded<ValueOf<Request>, AnswerOf<Response>>,
  ) => Promise<AnswerOf<Response>> | AnswerOf<Response>,
): Guard {
  return async (request, guarded) =>
    check(request as ValueOf<Request>, guarded as unknown as Guarded<ValueOf<Request>, AnswerOf<Response>>);
}

/** Nothing is asked for: what anybody may do who has a connection. */
export const FREE: Guard = (request, { go }) => go(request);

/**
 * The handler asks by itself: a guard would cost it too much, or its decisions need what it alone finds out.
 */
export const IN_HANDLER: Guard = FREE;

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

export interface Judged<Item> {
  readonly allowed: Item[];
  readonly refused: Item[];
}

/** Requests may name thousands of things: others have their turn meanwhile. */
export async function judge<Item>(
  { clock }: NodeCall["services"],
  items: Iterable<Item>,
  isAllowed: (item: Item) => boolean,
): Promise<Judged<Item>> {
  const judged: Judged<Item> = { allowed: [], refused: [] };
  await mapInTurns(clock, items, (item) => {
    (isAllowed(item) ? judged.allowed : judged.refused).push(item);
  });
  return judged;
}

/** What is allowed of a request goes on together, if anything is; the rest is answered behind it. */
export async function eachAllowed<Item, Answer>(
  services: NodeCall["services"],
  items: readonly Item[],
  isAllowed: (item: Item) => boolean,
  {
    go,
    refuse,
  }: {
    readonly go: (allowed: Item[]) => Promise<readonly Answer[]>;
    readonly refuse: (item: Item) => Answer;
  },
): Promise<Answer[]> {
  const { allowed, refused } = await judge(services, items, isAllowed);
  // Many a request asks for everything when it names nothing.
  const answers = allowed.length === 0 && refused.length > 0 ? [] : await go(allowed);
  return [...answers, ...(await mapInTurns(services.clock, refused, refuse))];
}

/** Of lists that may be long, too. */
export async function inTurns<Item>(
  services: NodeCall["services"],
  items: Iterable<Item>,
  isKept: (item: Item) => boolean,
): Promise<Item[]> {
  return (await judge(services, items, isKept)).allowed;
}
