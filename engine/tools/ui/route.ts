import type { Api, ApiRequest, ApiResponse } from "./browser/api.ts";
import type { RequestContext } from "./request_context.ts";
import { text, truth, whole } from "./shapes.ts";
import type { Fields } from "./shapes.ts";

/** Calls of one kind share a concurrency limit. A "change" needs the token or a login, and is logged. */
export type Kind = "look" | "records" | "schemas" | "change";

export interface Route<Given = unknown, Result = unknown> {
  readonly kind: Kind;
  readonly fields: Fields<Given>;
  serve(context: RequestContext, request: Given): Result | Promise<Result>;
}

export type Routes<Names extends keyof Api> = {
  readonly [Name in Names]: Route<ApiRequest<Name>, keyof ApiResponse<Name> extends never ? void : ApiResponse<Name>>;
};

/** The calls that are served without a session. */
export type SessionCall = "session" | "login" | "logout";

export const PARTITIONS_MAX = 100_000;
/** The longest string of Kafka's protocol. */
export const name = text(32_767);
export const topic = text(249);
export const partition = whole(0, 2 ** 31 - 1);
export const count = whole(0);
export const list = { filter: name, descending: truth, skip: count };
