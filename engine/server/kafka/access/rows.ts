/** Builders for the common kinds of access rule. */
import type { ValueOf } from "../../../core/wire/schema.ts";
import type { Need, Permissions } from "../../security/authorizer.ts";
import type { AnswerOf } from "../call.ts";
import { eachAllowed, guard } from "./guard.ts";
import type { Guard } from "./guard.ts";
import { requestTurn } from "../turns.ts";

/** Allows or denies the whole request by one cluster permission. */
export function onCluster<Request, Response>(
  need: Need,
  refuse: (request: ValueOf<Request>) => AnswerOf<Response>,
): Guard {
  return guard<Request, Response>((request, { go, permissions }) =>
    permissions.allow(need) ? go(request) : refuse(request),
  );
}

type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;

export interface ItemRule<Item, Result> {
  readonly isAllowed: (item: Item, permissions: Permissions) => boolean;
  readonly refuse: (item: Item) => Result;
  /** Takes out of the handler's result what the client may not see. */
  readonly narrow?: (result: Result, permissions: Permissions) => Result;
}

/**
 * Authorizes each item of the request's list `requestKey`; the results go in the response's list `responseKey`. The
 * function is curried so that callers give the message types and the compiler infers the lists.
 */
export function onEach<Request, Response>() {
  return <RequestKey extends keyof ValueOf<Request>, ResponseKey extends keyof AnswerOf<Response>>(
    requestKey: RequestKey,
    responseKey: ResponseKey,
    rule: ItemRule<ItemOf<ValueOf<Request>[RequestKey]>, ItemOf<AnswerOf<Response>[ResponseKey]>>,
  ): Guard =>
    guard<Request, Response>(async (request, { call, go, permissions }) => {
      const { isAllowed, narrow = (result) => result, refuse } = rule;
      const items = request[requestKey] as Parameters<typeof refuse>[0][];
      const results = await eachAllowed(call.services, items, (item) => isAllowed(item, permissions), {
        go: async (allowed) => {
          const response = await go({ ...request, [requestKey]: allowed });
          const unchecked = response[responseKey] as ReturnType<typeof refuse>[];
          return requestTurn(call.services.clock).map(unchecked, (result) => narrow(result, permissions));
        },
        refuse,
      });
      return { [responseKey]: results } as AnswerOf<Response>;
    });
}
