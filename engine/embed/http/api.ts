/** The types of `streamHandler`. */

/** `append` includes closing a stream. */
export type StreamAction = "read" | "create" | "append" | "delete";

/** What a request asks for. */
export interface StreamAccess {
  readonly action: StreamAction;
  readonly topic: string;
  /** Null for a read of a whole partition, which has the records of all keys. */
  readonly key: string | null;
}

export interface StreamHandlerOptions {
  /**
   * Decides on each request that has no token: `true` allows it, a `Response` is sent as it is, and anything else is a
   * 403. Give this, `tokenSecret`, or both.
   */
  readonly authorize?: (request: Request, access: StreamAccess) => boolean | Response | Promise<boolean | Response>;
  /** Signs tokens. It has at least 32 characters, and is the same in all processes that accept them. */
  readonly tokenSecret?: string;
  /** The path before `/TOPIC/KEY` (default `/streams`). */
  readonly path?: string;
  /** Other sites whose pages may send requests, such as `https://app.example`. */
  readonly origins?: readonly string[];
  /** The host names by which browsers reach this server, besides `localhost` and IP addresses. */
  readonly hosts?: readonly string[];
  /** The largest request body (default 4 MiB). */
  readonly maxBodyBytes?: number;
  /** How many requests can be under way, including live reads (default 10,000). */
  readonly maxRequests?: number;
  /** How many milliseconds a long poll waits (default 7,000). Keep it below the idle timeout of your server. */
  readonly longPollTimeout?: number;
  /** After how many milliseconds of any other wait a request gets 503 (default 7,000). Keep it below that too. */
  readonly requestTimeout?: number;
}

/** Give `key` or `prefix`. */
export interface StreamTokenOptions {
  readonly topic: string;
  readonly key?: string;
  /** All streams whose key begins with this text. An empty one also allows reads of whole partitions. */
  readonly prefix?: string;
  /** Default: only `read`. */
  readonly actions?: readonly StreamAction[];
  /** For how many milliseconds it is valid (default 15 minutes, at most 12 hours). */
  readonly expiresIn?: number;
}

export interface StreamHandler {
  /** Serves one request of the Durable Streams protocol. It needs no `this`, and rejects only if `authorize` does. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** A token for a browser, which sends it as `?token=` or as a bearer token. Needs `tokenSecret`. */
  token(options: StreamTokenOptions): string;
  /** Ends the live reads and refuses new requests, so that the server can stop. Closing the database does that too. */
  close(): void;
}
