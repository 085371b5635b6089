import { createHash } from "node:crypto";
import type { AwsV4Signer } from "aws4fetch";
import type { Bucket, Credentials } from "../../core/config/remote_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Clock } from "../clock.ts";
import { aws4fetch } from "../late_packages.ts";
import { ObjectStoreError } from "../object_store.ts";
import type { Random } from "../random.ts";
import { credentialSource } from "./credential_sources.ts";
import { exchange } from "./http_exchange.ts";
import type { HttpResponse, Link } from "./http_exchange.ts";
import { RenewingCredentials } from "./renewing_credentials.ts";
import { Backoff, REGION_NAME, askedPauseMs, correctedSkewMs, redirectOf } from "./s3_retries.ts";
import type { Target } from "./s3_retries.ts";
import { checked, variable } from "./s3_values.ts";
import type { Environment } from "./s3_values.ts";
import { elementText } from "./s3_xml.ts";
import { trustedFetch } from "./trusted_fetch.ts";

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Empty: the request is about the bucket. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The element that a response must end with. S3 may send status 200 before it knows the outcome. */
  readonly root?: string;
  /** Of `body`, if the caller has it. */
  readonly md5?: Buffer;
}

interface Failure {
  readonly text: string;
  readonly mayPass: boolean;
  readonly isMissing?: boolean;
  readonly blamesCredentials?: boolean;
  /** Present if the store throttles: the pause that it asks for. */
  readonly pauseMs?: number;
  readonly response?: HttpResponse;
}

/** Redirects and corrections of the time, within one attempt. */
const CORRECTIONS_MAX = 4;
const THROTTLING_CODES = /^(SlowDown\w*|Throttl\w+|RequestThrottled|RequestLimitExceeded|TooManyRequests\w*)$/;
const RETRIABLE_CODES = /^(RequestTimeout|InternalError|BadDigest|IncompleteBody|OperationAborted)$/;
const STALE = /^(ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidAccessKeyId|SignatureDoesNotMatch)$/;
const INVALID: Failure = { text: "its URL or a header is not valid", mayPass: false };
const CLOSED: Failure = { text: "the store is closed", mayPass: false };
/** The cache holds one signing key per day and secret. */
const SIGNING_KEYS_MAX = 8;

/** S3Requests: signs requests to one bucket, in the store's time, and retries them. */
export class S3Requests {
  readonly #bucket: Bucket;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #link: Link;
  readonly #base: string;
  readonly #region: string;
  readonly #credentials: RenewingCredentials;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  /** Each ends an attempt or a backoff. */
  readonly #aborts = new Set<() => void>();
  /** How far the store's clock is ahead of this machine's. */
  #skewMs = 0;
  #isClosed = false;

  /** Throws UsageError. */
  constructor(bucket: Bucket, env: Environment, clock: Clock, random: Random, ca: string[] | null = null) {
    this.#bucket = bucket;
    this.#clock = clock;
    this.#random = random;
    this.#link = { fetch: trustedFetch(ca), silenceMsMax: bucket.attemptMsMax, bytesPerMs: 0 };
    const region = bucket.region ?? variable(env, "AWS_REGION") ?? variable(env, "AWS_DEFAULT_REGION");
    this.#region = checked("region", region ?? "us-east-1", REGION_NAME);
    const url = bucket.endpoint ?? variable(env, "AWS_ENDPOINT_URL_S3") ?? variable(env, "AWS_ENDPOINT_URL");
    checked("bucket name", bucket.name, /^[\w.:/-]+$/);
    this.#base = baseUrl(bucket, url === undefined ? null : checked("endpoint", url), this.#region);
    this.#credentials = new RenewingCredentials(credentialSource(bucket, env, { region: this.#region, ca }), clock);
  }

  /** Rejects with ObjectStoreError. */
  async send(request: S3Request): Promise<HttpResponse> {
    const md5 = request.md5 ?? (request.body && md5Of(request.body));
    const digest = md5 === undefined ? {} : { "content-md5": md5.toString("base64") };
    const whole = { ...request, headers: { ...request.headers, ...digest } };
    for (const backoff = new Backoff(this.#random); ;) {
      const outcome = await this.#attemptWithCredentials(whole);
      if ("status" in outcome) return outcome;
      const { mayPass, pauseMs } = outcome;
      const waitMs = pauseMs === undefined ? backoff.afterFailure() : backoff.afterThrottling(pauseMs);
      if (!mayPass || waitMs === null || this.#isClosed) {
        const text = `${request.method} s3://${this.#bucket.name}/${request.key}: ${outcome.text}`;
        throw new ObjectStoreError(text, outcome.isMissing);
      }
      await new Promise<void>((resolve) => this.#abortAfter(waitMs, resolve));
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#credentials.close();
    for (const abort of [...this.#aborts]) abort();
  }

  async #attemptWithCredentials(request: S3Request): Promise<HttpResponse | Failure> {
    if (this.#isClosed) return CLOSED;
    try {
      const used = await this.#credentials.current();
      const outcome = await this.#attempt(request, used);
      if ("status" in outcome || !outcome.blamesCredentials || this.#isClosed) return outcome;
      const renewed = await this.#credentials.renew();
      return JSON.stringify(renewed) === JSON.stringify(used) ? outcome : await this.#attempt(request, renewed);
    } catch (error) {
      return { text: `S3 needs credentials: ${(error as Error).message}`, mayPass: false };
    }
  }

  /** Never rejects. */
  async #attempt(request: S3Request, credentials: Credentials): Promise<HttpResponse | Failure> {
    let target = this.#targetOf(request);
    if (target === null) return INVALID;
    for (let corrections = 0; ; corrections++) {
      const usedSkewMs = this.#skewMs;
      const outcome = await this.#exchange(request, target, credentials);
      if ("status" in outcome || outcome.response === undefined || corrections === CORRECTIONS_MAX) return outcome;
      const skewMs = correctedSkewMs(outcome.response, this.#clock.wallMs(), usedSkewMs);
      const redirect: Target | null = redirectOf(outcome.response, target, pathOf(request.key));
      if (skewMs !== null) this.#skewMs = skewMs;
      else if (redirect !== null) target = redirect;
      else return outcome;
    }
  }

  #targetOf({ key, query = {} }: S3Request): Target | null {
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value.toWellFormed())}`);
    const text = key.isWellFormed() ? `${this.#base}/${pathOf(key)}` : "";
    const url = URL.parse(search.length === 0 ? text : `${text}?${search.join("&")}`);
    return url && { url, region: this.#region };
  }

  /** Never rejects. */
  async #exchange(request: S3Request, target: Target, credentials: Credentials): Promise<HttpResponse | Failure> {
    // The signer's errors quote the headers.
    const signed = await this.#signed(request, target, credentials).catch(() => null);
    if (signed === null) return INVALID;
    if (this.#isClosed) return CLOSED;
    const control = new AbortController();
    const abort = (): void => control.abort(new Error(CLOSED.text));
    this.#aborts.add(abort);
    try {
      const sent = { ...signed, body: request.body };
      const response = await exchange(sent, control, this.#clock, this.#link);
      const failure = failureOf(request, response);
      if (failure !== null) control.abort(); // a server may refuse a body that is still being sent
      return failure ?? response;
    } catch (error) {
      const { cause, code, message } = (control.signal.reason ?? error) as NodeJS.ErrnoException;
      const why = (cause as NodeJS.ErrnoException | undefined)?.code ?? code ?? message;
      return { text: `${signed.url.origin}: ${why}`, mayPass: true };
    } finally {
      this.#aborts.delete(abort);
    }
  }

  async #signed(
    { headers = {}, method }: S3Request,
    { region, url }: Target,
    { accessKeyId, secretAccessKey, sessionToken }: Credentials,
  ): ReturnType<AwsV4Signer["sign"]> {
    if (this.#signingKeys.size > SIGNING_KEYS_MAX) this.#signingKeys.clear();
    return new (aws4fetch().AwsV4Signer)({
      method,
      headers,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken !== null && { sessionToken }),
      url: url.href,
      service: "s3",
      region,
      datetime: new Date(this.#clock.wallMs() + this.#skewMs).toISOString().replace(/[:-]|\.\d+/g, ""),
      cache: this.#signingKeys,
    }).sign();
  }

  /** Calls `abort` after `ms`, or at `close`. */
  #abortAfter(ms: number, abort: () => void): void {
    const end = (): void => {
      cancel();
      this.#aborts.delete(end);
      abort();
    };
    const cancel = this.#clock.after(ms, end);
    this.#aborts.add(end);
  }
}

function pathOf(key: string): string {
  return key.split("/").map(encodeURIComponent).join("/");
}

export function md5Of(bytes: Uint8Array): Buffer {
  return createHash("md5").update(bytes).digest();
}

export function hasEtag(headers: Headers, md5: Buffer): boolean {
  return (
    headers
      .get("etag")
      ?.replace(/^W\/|"/g, "")
      .toLowerCase() === md5.toString("hex")
  );
}

/** Whether a successful response is a page that a gateway has sent in the store's place. */
function isGatewayPage({ method }: S3Request, { body, headers, status }: HttpResponse): boolean {
  if (method === "PUT" || method === "DELETE") return body.length > 0 && !headers.has("etag");
  if (status !== 200) return status !== 206;
  // A store may have guessed this type from an object's first bytes.
  const isHtml = /html/i.test(headers.get("content-type") ?? "");
  return isHtml && !headers.has("x-amz-request-id") && !hasEtag(headers, md5Of(body));
}

function meansMissing({ key, method, query = {} }: S3Request, code: string): boolean {
  if (key === "" || method === "PUT") return false;
  if ("uploadId" in query) return code === "NoSuchUpload" || code === "NoSuchKey";
  return method !== "POST" && code === "NoSuchKey";
}

/** Reports only Code and Message from the body, because other elements may echo the key ID and session token. */
function failureOf(request: S3Request, response: HttpResponse): Failure | null {
  const { method, root } = request;
  const { body, headers, status } = response;
  const isOk = status >= 200 && status < 300;
  if (isOk && root === undefined && !isGatewayPage(request, response)) return null;
  const xml = new TextDecoder().decode(body);
  if (isOk && xml.trimEnd().endsWith(`</${root}>`)) return null;
  const code = elementText(xml, "Code") ?? "";
  const region = status < 500 ? headers.get("x-amz-bucket-region") : null;
  const words = [
    `status ${status}`,
    isOk && code === "" ? "but not a response of S3" : code,
    elementText(xml, "Message")?.slice(0, 200),
    region && `its region is ${region}`,
  ];
  // The response to a HEAD has no body, and so no code.
  const isThrottled = status === 429 || THROTTLING_CODES.test(code) || (method === "HEAD" && status === 503);
  const mayPass =
    isOk || isThrottled || status === 408 || (status >= 500 && status !== 501) || RETRIABLE_CODES.test(code);
  return {
    text: words.filter(Boolean).join(", "),
    mayPass,
    response,
    ...(isThrottled && { pauseMs: askedPauseMs(headers) }),
    isMissing: status === 404 && meansMissing(request, code),
    blamesCredentials: STALE.test(code) || (method === "HEAD" && (status === 400 || status === 403)),
  };
}

function baseUrl({ isPathStyle, name }: Bucket, endpoint: string | null, region: string): string {
  const domain = region.startsWith("cn-") ? "amazonaws.com.cn" : "amazonaws.com";
  const url = URL.parse(endpoint ?? `https://s3.${region}.${domain}`);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username !== "") {
    throw new UsageError("the S3 endpoint must be a URL without credentials, such as https://s3.example.com");
  }
  const path = url.pathname.replace(/\/+$/, "");
  // Other servers seldom have a host name for each bucket, and no wildcard certificate fits a name with dots.
  const inPath = isPathStyle ?? (endpoint !== null || name.includes("."));
  return inPath ? `${url.origin}${path}/${name}` : `${url.protocol}//${name}.${url.host}${path}`;
}
