import { describeError } from "../../core/model/errors.ts";
import type { Machine } from "../../database/machine.ts";
import type { Soon } from "../../io/disk.ts";
import type { StreamAccess, StreamAction } from "./api.ts";
import { Bodies } from "./bodies.ts";
import { Deadlines } from "./deadline.ts";
import type { Deadline } from "./deadline.ts";
import { LiveReaders } from "./live_readers.ts";
import { describe, read, reconnectLater } from "./reads.ts";
import { HttpRefusal, failureOf, refusalOf } from "./reply.ts";
import type { Reply } from "./reply.ts";
import { nameOf } from "./request_parts.ts";
import { METHODS } from "./site_policy.ts";
import type { SitePolicy } from "./site_policy.ts";
import type { Streams } from "./streams.ts";
import { tokenIn } from "./tokens.ts";
import { append, create, remove } from "./writes.ts";

export interface HandlerSettings {
  /** Ends with a slash. */
  readonly path: string;
  readonly site: SitePolicy;
  readonly maxBodyBytes: number;
  readonly maxRequests: number;
  readonly longPollTimeout: number;
  readonly requestTimeout: number;
}

export interface Admission {
  /** The streams as this client sees them. */
  readonly streams: Streams;
  /** False once the client's login or token has ended. A follower is checked before it gets more. */
  readonly isValid: () => boolean;
}

/** Decides who may do what. Its methods throw HttpRefusal. */
export interface Gatekeeper {
  admit(request: Request, access: StreamAccess, token: string | null): Soon<Admission | Response>;
  /** Serves `POST /tokens`. */
  issueToken?(request: Request, body: Uint8Array): Promise<Reply>;
}

/** Carries an error of the program's own code past the handler, whose server should see it. */
export class ProgramError extends Error {}

/** The protocol's client sends a batch once it has reached 1 MiB, and its last message and the commas come on top. */
export const DEFAULT_LIMITS = {
  maxBodyBytes: 4 << 20,
  maxRequests: 10_000,
  longPollTimeout: 7_000,
  requestTimeout: 7_000,
};
const ACTIONS: ReadonlyMap<string, StreamAction> = new Map([
  ["GET", "read"],
  ["HEAD", "read"],
  ["PUT", "create"],
  ["POST", "append"],
  ["DELETE", "delete"],
]);

/** Handler: takes a request through the site policy, the limits and the gatekeeper to its operation. */
export class Handler {
  readonly #machine: Machine;
  readonly #settings: HandlerSettings;
  readonly #gatekeeper: Gatekeeper;
  readonly #bodies: Bodies;
  readonly #deadlines: Deadlines;
  readonly #readers: LiveReaders;
  #pendingCount = 0;
  #isClosed = false;

  constructor(machine: Machine, settings: HandlerSettings, gatekeeper: Gatekeeper) {
    this.#machine = machine;
    this.#settings = settings;
    this.#gatekeeper = gatekeeper;
    this.#bodies = new Bodies(machine.clock, settings.maxBodyBytes);
    this.#deadlines = new Deadlines(machine.clock, settings.requestTimeout);
    this.#readers = new LiveReaders(machine, (error) => void this.#refusalOf(error));
  }

  readonly fetch = async (request: Request): Promise<Response> => {
    let reply: Reply | Response;
    this.#pendingCount++;
    try {
      reply = await this.#route(request);
    } catch (error) {
      if (error instanceof ProgramError) throw error.cause;
      const refusal = this.#refusalOf(error);
      const isPassing = refusal.headers["retry-after"] !== undefined && isFromEventSource(request);
      reply = isPassing ? reconnectLater() : refusal.reply;
    } finally {
      this.#pendingCount--;
    }
    return reply instanceof Response ? reply : this.#settings.site.respond(request, reply);
  };

  close(): void {
    this.#isClosed = true;
    this.#readers.close();
  }

  #route(request: Request): Soon<Reply | Response> {
    const { maxRequests, path: base, site } = this.#settings;
    const { method, url } = request;
    const deadlines = this.#deadlines;
    if (method === "OPTIONS") return site.preflight();
    site.check(request);
    if (this.#isClosed) throw stopping();
    // Followers stay, so they must leave room for the writes that they wait for.
    const reserved = method === "GET" && url.includes("live=") ? Math.floor(maxRequests / 10) : 0;
    if (this.#pendingCount + this.#readers.eventStreamCount > maxRequests - reserved) {
      throw new HttpRefusal(429, "too many requests are under way: retry in a moment");
    }
    // Parsing the whole URL would take a good part of an append's time.
    const mark = url.indexOf("?");
    const path = url.slice(url.indexOf("/", url.indexOf("//") + 2), mark < 0 ? url.length : mark);
    const query = mark < 0 ? null : new URLSearchParams(url.slice(mark + 1));
    if (!path.startsWith(base)) {
      const gatekeeper = this.#gatekeeper;
      if (path !== "/tokens" || method !== "POST" || gatekeeper.issueToken === undefined) {
        throw new HttpRefusal(404, `write the path of a stream as ${base}TOPIC/KEY`);
      }
      return this.#bodies.use(request, (body) => deadlines.run(() => gatekeeper.issueToken!(request, body)));
    }
    const name = nameOf(path.slice(base.length), query);
    const action = ACTIONS.get(method);
    if (action === undefined) throw new HttpRefusal(405, `use one of ${METHODS}`, { allow: METHODS });
    if (name.key === null && action !== "read") {
      throw new HttpRefusal(405, `a partition can only be read: write to ${base}TOPIC/KEY`, { allow: "GET, HEAD" });
    }
    const serve = (admission: Admission | Response): Soon<Reply | Response> => {
      if (!("streams" in admission)) return admission;
      const { isValid, streams } = admission;
      if (method === "HEAD") return deadlines.run(() => describe(streams, name));
      if (method === "DELETE") return deadlines.run((deadline) => remove(streams, name, deadline));
      if (method === "GET") {
        const readers = this.#readers;
        const longPollMs = this.#settings.longPollTimeout;
        return deadlines.run((deadline) =>
          read(streams, name, { request, query, readers, longPollMs, deadlines, deadline, isValid }),
        );
      }
      if ((request.headers.get("content-encoding") ?? "identity") !== "identity") {
        throw new HttpRefusal(415, "send the body without a Content-Encoding");
      }
      const write = method === "PUT" ? create : append;
      // An upload has its own time limit, and the body counts as held until the work has really ended.
      const work = (deadline: Deadline): Promise<Reply> =>
        this.#bodies.use(request, (body) => {
          deadlines.start(deadline);
          return write(streams, name, { request, body, deadline });
        });
      return deadlines.run(work, true);
    };
    const access = { action, topic: name.topic, key: name.key };
    const admitted = this.#gatekeeper.admit(request, access, tokenIn(request, query));
    return admitted instanceof Promise ? deadlines.run(() => admitted).then(serve) : serve(admitted);
  }

  #refusalOf(error: unknown): HttpRefusal {
    const refusal = refusalOf(error) ?? (this.#isClosed ? stopping() : null);
    if (refusal === null) this.#machine.logger.warn("a request for a stream failed", { reason: describeError(error) });
    return refusal ?? failureOf(error);
  }
}

/** The protocol's own client sends neither header, and needs the status to back off. */
function isFromEventSource({ headers, method }: Request): boolean {
  return method === "GET" && (headers.has("last-event-id") || headers.get("accept") === "text/event-stream");
}

function stopping(): HttpRefusal {
  return new HttpRefusal(503, "the server is stopping: retry, or use another node");
}
