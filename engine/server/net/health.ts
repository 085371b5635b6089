import { andThen } from "../../io/file_steps.ts";
import type { Listener, Net } from "../../io/net.ts";
import { isLoopback } from "../../core/config/listener.ts";
import { isForOwnHost, isFromBrowser, serveHttp, textResponse } from "./http.ts";
import type { HttpResponse, HttpBody, HttpRequest } from "./http.ts";

/** A request line and headers are shorter; whoever sends more is no health check. */
const REQUEST_BYTES_MAX = 8 * 1024;

/**
 * A check takes a moment, so whoever came before so many others has forgotten to ask, or to close. Without a
 * bound they would take the descriptors that files and clients need.
 */
export const HEALTH_CONNECTIONS_MAX = 16;

/** As Prometheus wants to hear it. */
const PLAIN_TEXT = "text/plain; version=0.0.4; charset=utf-8";

/** A page in plain text, by its path. Null: it is not available yet. */
export type TextPages = Readonly<Record<string, () => Promise<HttpBody> | null>>;

/** The checks behind /readyz. Each gives the reasons why the node is not ready, or none. */
export interface Readiness {
  serving(): readonly string[] | Promise<readonly string[]>;
  /** For /livez. Absent if a response is proof enough. */
  live?(): Promise<readonly string[]>;
  /** Absent if the node cannot tell whether another may stop. */
  strict?(): Promise<readonly string[]>;
}

/** What the port tells one client. */
export interface HealthView {
  readonly check: () => Health | Promise<Health>;
  readonly pages: TextPages;
  readonly readiness: Readiness;
}

/** Gives a request another view, or refuses it. Null leaves it the whole. */
export type Restriction = (request: HttpRequest) => HealthView | "refused" | null;

export interface Health {
  readonly ok: boolean;
  /** Anything that helps to see what is wrong; JSON. */
  readonly details: Readonly<Record<string, unknown>>;
}

/**
 * A tiny HTTP server for health checks: `GET /health` (or `/`) answers 200 or 503 with one JSON object, and so do
 * /livez and /readyz; the path of a page its text, any other 404.
 * One request a connection; `stop` closes those that have not asked
 * yet, too. Beyond HEALTH_CONNECTIONS_MAX the oldest connection makes room for a new one. `names` are
 * host names of this node, for the guard against DNS rebinding. Throws NetError.
 */
export function serveHealth(
  net: Net,
  host: string,
  port: number,
  check: () => Health | Promise<Health>,
  pages: TextPages = {},
  names: readonly string[] = [],
  readiness: Readiness = { serving: () => andThen(check(), ({ ok }) => (ok ? [] : ["see /health"])) },
  restrict: Restriction = () => null,
): Listener {
  const answer = (request: HttpRequest): HttpResponse | Promise<HttpResponse> => {
    const { method, path } = request;
    // Scrapers on other machines, and load balancers, use names that this node cannot know.
    const isChecked = isFromBrowser(request) || (isLoopback(host) && Object.hasOwn(pages, path));
    if (isChecked && request.headers.has("host") && !isForOwnHost(request, [host, ...names])) {
      return textResponse("403 Forbidden", "unknown Host: use the address, or allow it with --page-name");
    }
    const view = restrict(request) ?? { check, pages, readiness };
    if (view === "refused") return textResponse("401 Unauthorized", "the token is not MILLRACE_METRICS_TOKEN");
    const isRead = method === "GET" || method === "HEAD";
    if (isRead && Object.hasOwn(pages, path)) {
      return view.pages[path]!()?.then((body) =>
        ({ status: "200 OK", headers: { "Content-Type": PLAIN_TEXT }, body })) ??
        textResponse("503 Service Unavailable", "the node is starting");
    }
    if (isRead && path === "/livez") return andThen(view.readiness.live?.() ?? [], livenessResponse);
    if (isRead && path === "/readyz") return readinessResponse(view.readiness, request.query);
    const headers = { "Content-Type": "application/json" };
    const isCheck = isRead && (path === "/health" || path === "/");
    if (!isCheck) return { status: "404 Not Found", headers, body: "" };
    return andThen(view.check(), healthResponse);
  };
  const limits = { connectionsMax: HEALTH_CONNECTIONS_MAX, headBytesMax: REQUEST_BYTES_MAX, bodyBytesMax: 0 };
  return serveHttp(net, { host, port, respond: answer, ...limits });
}

function healthResponse({ details, ok }: Health): HttpResponse {
  const body = `${JSON.stringify({ status: ok ? "ok" : "failing", ...details })}\n`;
  return { status: ok ? "200 OK" : "503 Service Unavailable", headers: { "Content-Type": "application/json" }, body };
}

function livenessResponse(reasons: readonly string[]): HttpResponse {
  return healthResponse(reasons.length === 0 ? { ok: true, details: {} } : { ok: false, details: { reasons } });
}

/** A misspelt query is refused, because the weaker check would let a rolling update go on too early. */
function readinessResponse(readiness: Readiness, query: string): HttpResponse | Promise<HttpResponse> {
  const respond = (reasons: readonly string[]): HttpResponse =>
    healthResponse({ ok: reasons.length === 0, details: { reasons } });
  if (query === "") return andThen(readiness.serving(), respond);
  if (readiness.strict === undefined) return textResponse("400 Bad Request", "this server has only /readyz");
  if (/^strict(=(true|1)?)?$/.test(query)) return readiness.strict().then(respond);
  return textResponse("400 Bad Request", "use /readyz or /readyz?strict");
}
