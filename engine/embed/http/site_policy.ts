/** Keeps other web sites away from the streams, and stored content from running as a page. */
import { UsageError } from "../../core/model/errors.ts";
import { isForOwnHost, isFromBrowser } from "../../server/net/http.ts";
import { HttpRefusal } from "./reply.ts";
import type { Reply } from "./reply.ts";

const PRODUCER = "producer-epoch, producer-seq";
const LIFE = "stream-closed, stream-ttl, stream-expires-at";
const ALLOWED =
  "authorization, cache-control, content-type, if-none-match, last-event-id, " +
  `stream-seq, producer-id, ${PRODUCER}, ${LIFE}`;
const EXPOSED =
  "etag, location, retry-after, stream-next-offset, stream-cursor, stream-up-to-date, stream-sse-data-encoding, " +
  `producer-expected-seq, producer-received-seq, ${PRODUCER}, ${LIFE}`;
export const METHODS = "GET, HEAD, PUT, POST, DELETE, OPTIONS";
/** A script, a worker or a style sheet would run with our origin, whatever its own headers say. */
const PASSIVE_DESTINATIONS: ReadonlySet<string> = new Set(["empty", "document", "image", "audio", "video"]);

export class SitePolicy {
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: readonly string[];
  readonly #settingNames: { readonly origins: string; readonly hosts: string };

  /** Throws UsageError. */
  constructor(origins: readonly string[], hosts: readonly string[], settingNames: { origins: string; hosts: string }) {
    this.#origins = new Set(originsOf(origins, settingNames.origins));
    this.#hosts = hosts;
    this.#settingNames = settingNames;
  }

  /** Browsers send a simple POST without asking first, so the lack of CORS headers alone would not stop a write. */
  check(request: Request): void {
    if (!isFromBrowser(request)) return;
    const { headers } = request;
    // HTTP/2 has no such header.
    const host = headers.get("host") ?? URL.parse(request.url)?.host;
    if (!isForOwnHost({ headers: new Map([["host", host]]) }, this.#hosts)) {
      throw new HttpRefusal(403, `unknown host name: use the address, or allow it with ${this.#settingNames.hosts}`);
    }
    const site = headers.get("sec-fetch-site");
    const origin = headers.get("origin");
    const isOwn =
      site === null ? origin === null || URL.parse(origin)?.host === host : site === "same-origin" || site === "none";
    if (!isOwn && !this.#origins.has(origin ?? "")) {
      const from = origin ?? "another site";
      throw new HttpRefusal(403, `the request is from ${from}: allow it with ${this.#settingNames.origins}`);
    }
    if (!PASSIVE_DESTINATIONS.has(headers.get("sec-fetch-dest") ?? "empty")) {
      throw new HttpRefusal(403, "a stream cannot be a script, a style sheet or a frame: read it with fetch");
    }
  }

  /** It grants nothing unless `respond` adds the origin. */
  preflight(): Reply {
    const allowed = { "access-control-allow-methods": METHODS, "access-control-allow-headers": ALLOWED };
    return { status: 204, headers: { ...allowed, "access-control-max-age": "600" } };
  }

  respond(request: Request, { body, headers, status }: Reply): Response {
    const { method } = request;
    headers["x-content-type-options"] = "nosniff";
    // A successful append has no content, and each header costs it time.
    if (method !== "POST" || body !== undefined) {
      // No cache may keep what can be erased.
      headers["cache-control"] ??= "no-store";
      headers["content-security-policy"] = "default-src 'none'; sandbox";
      headers["cross-origin-resource-policy"] = "same-origin";
    }
    const origin = this.#origins.size === 0 ? null : request.headers.get("origin");
    if (origin !== null && this.#origins.has(origin)) {
      headers["access-control-allow-origin"] = origin;
      headers["access-control-allow-credentials"] = "true";
      headers["access-control-expose-headers"] = EXPOSED;
      headers["vary"] = "origin";
    }
    return new Response(method === "HEAD" ? null : (body as Uint8Array<ArrayBuffer> | undefined), { status, headers });
  }
}

/** As browsers send them. Throws UsageError. */
export function originsOf(sites: readonly string[], settingName: string): string[] {
  const origins = sites.map((site) => site.replace(/\/$/, ""));
  const wrong = origins.find((origin) => URL.parse(origin)?.origin !== origin);
  if (wrong === undefined) return origins;
  throw new UsageError(`${settingName} ${wrong}: name each site, without a path, as in https://app.example`);
}
