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
import { checked, variable } from "./s3_values.ts";
import type { Environment } from "./s3_values.ts";
import { elementText } from "./s3_xml.ts";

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
}

const ATTEMPTS_MAX = 6;
const BACKOFF_MS_FIRST = 100;
const RETRIABLE_CODES = /^(RequestTimeout|SlowDown|InternalError|BadDigest|IncompleteBody|OperationAborted)$/;
const STALE = /^(ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidAccessKeyId|SignatureDoesNotMatch)$/;
const CLOSED: Failure = { text: "the store is closed", mayPass: false };
/** The cache holds one signing key per day and secret. */
const SIGNING_KEYS_MAX = 8;

/** S3Requests: signs requests to one bucket, and retries them with exponential backoff and full jitter. */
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
  #isClosed = false;

  /** Throws UsageError. */
  constructor(bucket: Bucket, env: Environment, clock: Clock, random: Random) {
    this.#bucket = bucket;
    this.#clock = clock;
    this.#random = random;
    this.#link = { silenceMsMax: bucket.attemptMsMax, bytesPerMs: 0 };
    const region = bucket.region ?? variable(env, "AWS_REGION") ?? variable(env, "AWS_DEFAULT_REGION");
    this.#region = checked("region", region ?? "us-east-1", /^[\w.:-]+$/);
    const url = bucket.endpoint ?? variable(env, "AWS_ENDPOINT_URL_S3") ?? variable(env, "AWS_ENDPOINT_URL");
    checked("bucket name", bucket.name, /^[\w.:/-]+$/);
    this.#base = baseUrl(bucket, url === undefined ? null : checked("endpoint", url), this.#region);
    this.#credentials = new RenewingCredentials(credentialSource(bucket, env, this.#region), clock);
  }

  /** Rejects with ObjectStoreError. */
  async send(request: S3Request): Promise<HttpResponse> {
    const md5 = request.md5 ?? (request.body && md5Of(request.body));
    const digest = md5 === undefined ? {} : { "content-md5": md5.toString("base64") };
    const whole = { ...request, headers: { ...request.headers, ...digest } };
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#attemptWithCredentials(whole);
      if ("status" in outcome) return outcome;
      if (!outcome.mayPass || attempt === ATTEMPTS_MAX || this.#isClosed) {
        const text = `${request.method} s3://${this.#bucket.name}/${request.key}: ${outcome.text}`;
        throw new ObjectStoreError(text, outcome.isMissing);
      }
      await new Promise<void>((resolve) => this.#abortAfter(this.#random.below(BACKOFF_MS_FIRST << attempt), resolve));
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
    // The signer's errors quote the headers.
    const signed = await this.#signed(request, credentials).catch(() => null);
    if (signed === null) return { text: "its URL or a header is not valid", mayPass: false };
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
    { headers = {}, key, method, query = {} }: S3Request,
    { accessKeyId, secretAccessKey, sessionToken }: Credentials,
  ): ReturnType<AwsV4Signer["sign"]> {
    if (this.#signingKeys.size > SIGNING_KEYS_MAX) this.#signingKeys.clear();
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
    const path = key.split("/").map(encodeURIComponent).join("/");
    return new (aws4fetch().AwsV4Signer)({
      method,
      headers,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken !== null && { sessionToken }),
      url: `${this.#base}/${path}${search.length === 0 ? "" : `?${search.join("&")}`}`,
      service: "s3",
      region: this.#region,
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
  const [{ method, root }, { body, headers, status }] = [request, response];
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
  const mayPass =
    isOk || status === 408 || status === 429 || (status >= 500 && status !== 501) || RETRIABLE_CODES.test(code);
  return {
    text: words.filter(Boolean).join(", "),
    mayPass,
    isMissing: status === 404 && meansMissing(request, code),
    // The response to a HEAD has no body, and so no code.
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
