import type { Broker } from "../../server/kafka/broker.ts";
import type { HttpResponse, HttpRequest } from "../../server/net/http.ts";
import { DESCRIBE_CLUSTER } from "../../server/security/needs.ts";
import { ConnectionLost } from "../../cluster/client/connection_lost.ts";
import type { Cancel } from "../../io/clock.ts";
import { CompressionError } from "../../core/model/compression.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError, UsageError, describeError } from "../../core/model/errors.ts";
import { ANONYMOUS, USER } from "../../core/model/principal.ts";
import { RecordsError } from "../../core/model/records.ts";
import type { Principal } from "../../core/model/principal.ts";
import type { RegistrySettings } from "../client/registry/registry_settings.ts";
import { RegistryClientError } from "../client/registry/transport.ts";
import { LOGIN } from "./access_routes.ts";
import type { Session } from "./browser/access_api.ts";
import type { Entrance } from "./entrance.ts";
import { UiFiles } from "./files.ts";
import { brokersOf } from "./nodes.ts";
import { Pulse } from "./pulse.ts";
import type { Host } from "./pulse.ts";
import { Refusal } from "./refusal.ts";
import { RegistryAccess } from "./registry_access.ts";
import { parsed } from "./request_body.ts";
import type { Kind, Route } from "./route.ts";
import { ROUTES } from "./routes.ts";
import { SAFE_HEADERS, checkCall, checkHost } from "./same_site.ts";
import { record } from "./shapes.ts";
import { may } from "./request_context.ts";
import { UserSessions, isWrongPassword } from "./user_sessions.ts";
import type { UserSession } from "./user_sessions.ts";

export interface UiOptions extends Host {
  readonly broker: Broker;
  readonly entrance: Entrance;
  readonly token: string;
  /** Names allowed in the Host header. */
  readonly names: readonly string[];
  readonly version: string;
  /** A schema registry to use instead of the built-in one. */
  readonly externalRegistry?: RegistrySettings | null;
}

const API = "/api/";
const BEAT_MS = 1_000;
/** Sampling for the charts continues for this long after the last request. */
const WATCHED_MS = 15 * 60_000;
const CALLS_MAX = { look: 32, records: 4, schemas: 8, change: 8, login: 4 } as const;
const LOGIN_BYTES_MAX = 16 * 1024;
/** The request fields logged for a change. Values are excluded because they may be secrets. */
const LOGGED_FIELDS = [
  "topic",
  "group",
  "queue",
  "kind",
  "name",
  "setting",
  "action",
  "type",
  "principal",
  "permission",
];
const REGISTRY_REFUSALS = { missing: "missing", invalid: "bad", denied: "forbidden", unavailable: "away" } as const;

/**
 * Page: the HTTP handler of the web UI.
 *
 *   request -> same_site -> user_sessions -> routes -> link -> brokers
 *
 * Owner: `serve`, from the first request on. Errors: none; each becomes an HTTP response.
 */
export class UiHandler {
  readonly #options: UiOptions;
  readonly #files = new UiFiles();
  readonly #sessions: UserSessions;
  readonly #pulse: Pulse;
  readonly #registries: RegistryAccess;
  readonly #calls = { look: 0, records: 0, schemas: 0, change: 0, login: 0 };
  readonly #cancelBeat: Cancel;
  #lastRequestAt = -Infinity;

  constructor(options: UiOptions) {
    const { broker, entrance, token } = options;
    const { clock } = broker;
    this.#options = options;
    this.#sessions = new UserSessions(broker, entrance, token);
    this.#pulse = new Pulse(broker, options);
    this.#registries = new RegistryAccess(broker, options.externalRegistry ?? null);
    this.#cancelBeat = clock.every(BEAT_MS, () => {
      this.#sessions.sweep(clock.monotonicMs());
      if (clock.monotonicMs() - this.#lastRequestAt < WATCHED_MS) void this.#pulse.beat();
      else this.#pulse.forget();
    });
  }

  stop(): void {
    this.#cancelBeat();
    this.#sessions.sweep(Infinity);
  }

  async respond(request: HttpRequest): Promise<HttpResponse> {
    const response = await this.#handle(request).catch((error: unknown) => {
      const { message, status } = this.#refusalOf(error);
      return jsonResponse(status, { error: message });
    });
    return { ...response, headers: { ...SAFE_HEADERS, ...response.headers } };
  }

  async #handle(request: HttpRequest): Promise<HttpResponse> {
    checkHost(request, this.#options.names);
    if (!request.path.startsWith(API)) return this.#files.respond(request);
    checkCall(request);
    return jsonResponse("200 OK", (await this.#call(request.path.slice(API.length), request)) ?? {});
  }

  async #call(name: string, request: HttpRequest): Promise<unknown> {
    const token = request.headers.get("authorization")?.replace(/^Bearer /, "") ?? "";
    const session = this.#sessions.find(token);
    if (name === "session") return this.#session(session, request);
    if (name === "logout") return this.#sessions.logOut(token);
    if (name === "login") return { token: await this.#logIn(request) };
    if (session === null) throw new Refusal("unauthenticated", "sign in first");
    if (!Object.hasOwn(ROUTES, name)) throw new Refusal("missing", "there is no such call");
    const route: Route = ROUTES[name as keyof typeof ROUTES];
    try {
      return await this.#counted(route.kind, () => this.#serve(name, route, session, request));
    } catch (error) {
      if (isWrongPassword(error)) this.#sessions.logOut(token);
      throw error;
    }
  }

  async #logIn({ body, remoteAddress: peer }: HttpRequest): Promise<string> {
    const params = LOGIN(parsed(body.subarray(0, LOGIN_BYTES_MAX)), "the request");
    try {
      return await this.#counted("login", () => this.#sessions.logIn(params));
    } catch (error) {
      // The listener sees only this node's address, but tools that block password guessing need the browser's.
      if (isWrongPassword(error)) this.#options.broker.logger.warn("a login to the web UI failed", { peer });
      throw error;
    }
  }

  async #serve(name: string, route: Route, session: UserSession, request: HttpRequest): Promise<unknown> {
    const { broker } = this.#options;
    const { clock, logger, store } = broker;
    const { link, mayChange, user } = session;
    if (route.kind === "change" && !mayChange) {
      throw new Refusal("unauthenticated", "a change needs the token that the broker printed at its start");
    }
    const params = record<object>(route.fields)(parsed(request.body), "the request");
    this.#lastRequestAt = clock.monotonicMs();
    const cluster = await link.cluster();
    await broker.access?.authorizer.catchUp(clock);
    const permissions = this.#permissionsOf(session, request);
    const peer = request.remoteAddress;
    const registry = this.#registries.forRequest(principalOf(session), peer);
    const context = {
      broker,
      clock,
      cluster,
      image: store.image,
      link,
      peer,
      pulse: this.#pulse,
      registry,
      permissions,
    };
    if (route.kind !== "change") return route.serve(context, params);
    const result = await Promise.try(() => route.serve(context, params)).catch(asUnknownOutcome);
    const about = Object.fromEntries(Object.entries(params).filter(([key]) => LOGGED_FIELDS.includes(key)));
    // The logger rate-limits by message text. Including the name keeps one kind of change from hiding another.
    logger.info(`a change was made in the web UI (${name})`, { ...about, user, peer });
    return result;
  }

  async #counted<Result>(kind: Kind | "login", work: () => Promise<Result>): Promise<Result> {
    if (this.#calls[kind] >= CALLS_MAX[kind]) throw new Refusal("busy", "the web UI is busy: try again");
    this.#calls[kind]++;
    try {
      return await work();
    } finally {
      this.#calls[kind]--;
    }
  }

  #permissionsOf(session: UserSession, { remoteAddress }: HttpRequest) {
    return this.#options.broker.access?.authorizer.permissionsOf(principalOf(session), remoteAddress) ?? null;
  }

  #session(session: UserSession | null, request: HttpRequest): Session {
    const {
      broker: { store },
      entrance: { entry, isOpen, mechanisms },
      version,
    } = this.#options;
    if (session === null) return { entry, isOpen, mechanisms, user: null, mayChange: false, node: null };
    const seesCluster = may({ permissions: this.#permissionsOf(session, request) }, DESCRIBE_CLUSTER);
    const node = {
      id: store.nodeId,
      version,
      brokers: brokersOf(store).map(({ id }) => id),
      seesCluster,
      hasRegistry: this.#registries.exists,
    };
    return { entry, isOpen, mechanisms, user: session.user, mayChange: session.mayChange, node };
  }

  #refusalOf(error: unknown): Pick<Refusal, "message" | "status"> {
    if (error instanceof Refusal) return error;
    if (error instanceof RegistryClientError) return new Refusal(REGISTRY_REFUSALS[error.fault], error.message);
    if (error instanceof KafkaError)
      return new Refusal(isWrongPassword(error) ? "unauthenticated" : "bad", error.message);
    if (error instanceof ConnectionLost || error instanceof UsageError) return new Refusal("away", error.message);
    if (error instanceof RecordsError || error instanceof CompressionError) {
      return new Refusal("bad", `the batch cannot be read: ${error.message}`);
    }
    this.#options.broker.logger.error(`the web UI failed: ${describeError(error)}`);
    return { status: "500 Internal Server Error", message: "the web UI failed: the broker's log says why" };
  }
}

/** A broker that has not responded in time may still have carried out the change. */
function asUnknownOutcome(error: unknown): never {
  const isLate = error instanceof KafkaError && error.errorCode === ErrorCode.REQUEST_TIMED_OUT;
  if (!isLate && !(error instanceof ConnectionLost)) throw error;
  throw new Refusal("away", `the change may have been made, so check before you repeat it: ${error.message}`);
}

function principalOf({ user }: UserSession): Principal {
  return user === null ? ANONYMOUS : { type: USER, name: user };
}

function jsonResponse(status: string, value: unknown): HttpResponse {
  return { status, headers: { "Content-Type": "application/json" }, body: JSON.stringify(value) };
}
