/** When a request to S3 is sent again, and where to. Pure. */
import type { Random } from "../random.ts";
import type { HttpResponse } from "./http_exchange.ts";
import { elementText } from "./s3_xml.ts";

/** Where a request goes, and the region that it is signed for. */
export interface Target {
  readonly url: URL;
  readonly region: string;
}

export const REGION_NAME = /^[\w.:-]+$/;

const ATTEMPTS_MAX = 6;
const BACKOFF_MS_FIRST = 100;
/** S3 sends SlowDown for as long as it takes to split a busy prefix. */
const THROTTLED = { attemptsMax: 40, backoffMsFirst: 500, backoffMsMax: 20_000, waitedMsMax: 120_000 };
/** As in Amazon's SDK for Java. S3 itself tolerates 15 minutes. */
const SKEW_MS_MAX = 240_000;
const TEMPORARY_REDIRECT = 307;

/** Backoff: the pauses between the attempts of one request, exponential and with full jitter. */
export class Backoff {
  readonly #random: Pick<Random, "below">;
  #failures = 0;
  #throttles = 0;
  #throttledMs = 0;

  constructor(random: Pick<Random, "below">) {
    this.#random = random;
  }

  /** Null: give up. */
  afterFailure(): number | null {
    return ++this.#failures === ATTEMPTS_MAX ? null : this.#random.below(BACKOFF_MS_FIRST << this.#failures);
  }

  /** Null: give up. `askedMs` is the pause that the server has asked for. */
  afterThrottling(askedMs: number): number | null {
    const { attemptsMax, backoffMsFirst, backoffMsMax, waitedMsMax } = THROTTLED;
    if (++this.#throttles === attemptsMax || this.#throttledMs >= waitedMsMax) return null;
    const drawnMs = this.#random.below(Math.min(backoffMsFirst * 2 ** this.#throttles, backoffMsMax));
    const waitMs = Math.max(drawnMs, Math.min(askedMs, backoffMsMax));
    this.#throttledMs += waitMs;
    return waitMs;
  }
}

/** 0 if the server does not say. */
export function askedPauseMs(headers: Headers): number {
  const text = headers.get("retry-after") ?? "";
  const untilMs = /^\d+$/.test(text) ? 1000 * Number(text) : Date.parse(text) - Date.parse(headers.get("date") ?? "");
  return Number(headers.get("x-amz-retry-after")) || untilMs || 0;
}

/**
 * How far the store's clock is ahead of `nowMs`, if that may be why it has refused a request that was signed with
 * `usedSkewMs`; otherwise null. The error code cannot decide: servers differ, and a response to a HEAD has none.
 */
export function correctedSkewMs(refusal: HttpResponse, nowMs: number, usedSkewMs: number): number | null {
  const { body, headers, status } = refusal;
  if (status !== 400 && status !== 401 && status !== 403) return null;
  // A proxy may have put its own time into the header.
  const time = elementText(new TextDecoder().decode(body), "ServerTime") ?? headers.get("date") ?? "";
  const skewMs = Date.parse(time) - nowMs;
  return Math.abs(skewMs - usedSkewMs) > SKEW_MS_MAX ? skewMs : null;
}

/**
 * Where a 307 sends the request, as S3 does while the name of a new bucket spreads. Null if the response is no such
 * redirect, or if it leaves TLS or names another object: a gateway's login page must not stand in for the store.
 */
export function redirectOf({ headers, status }: HttpResponse, from: Target, keyPath: string): Target | null {
  const location = status === TEMPORARY_REDIRECT ? headers.get("location") : null;
  const url = location === null ? null : URL.parse(location, from.url.href);
  if (url === null || url.username !== "" || (url.protocol !== "https:" && url.protocol !== from.url.protocol)) {
    return null;
  }
  if (keyPath !== "" && !unescaped(url.pathname).endsWith(`/${unescaped(keyPath)}`)) return null;
  url.search = from.url.search;
  const region = headers.get("x-amz-bucket-region") ?? "";
  return { url, region: REGION_NAME.test(region) ? region : from.region };
}

/** Servers differ in which characters they escape. */
function unescaped(path: string): string {
  return path.replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
}
