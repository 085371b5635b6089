import { createHash } from "node:crypto";
import type { AwsV4Signer } from "aws4fetch";
import type { Bucket, Credentials } from "../../core/config/remote_settings.ts";
import { UsageError } from "../../core/model/errors.ts";
import type { Clock } from "../clock.ts";
import { aws4fetch } from "../late_packages.ts";
import { ObjectStoreError } from "../object_store.ts";
import type { Random } from "../random.ts";
import { textOf } from "./s3_xml.ts";

export interface S3Request {
  readonly method: "GET" | "HEAD" | "PUT" | "POST" | "DELETE";
  /** Empty: the request is about the bucket. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The element that a response must end with. S3 may send status 200 before it knows the outcome. */
  readonly root?: string;
}

export interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array;
}

interface Failure {
  readonly text: string;
  readonly code: string;
  readonly mayPass: boolean;
}

export type Environment = Readonly<Record<string, string | undefined>>;

const ATTEMPTS_MAX = 6;
const BACKOFF_MS_FIRST = 100;
const PASSING = /^(RequestTimeout|SlowDown|InternalError|BadDigest|IncompleteBody|OperationAborted)$/;
const MISSING = /^NoSuch(Key|Upload)$/;

/** S3Requests: signs requests to one bucket, and repeats them with exponential backoff and full jitter. */
export class S3Requests {
  readonly #bucket: Bucket;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #base: string;
  readonly #region: string;
  readonly #credentials: Credentials;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  /** Each ends an attempt or a backoff. */
  readonly #aborts = new Set<() => void>();
  #isClosed = false;

  /** Throws UsageError. */
  constructor(bucket: Bucket, env: Environment, clock: Clock, random: Random) {
    this.#bucket = bucket;
    this.#clock = clock;
    this.#random = random;
    this.#region = bucket.region ?? (env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || "us-east-1");
    this.#credentials = bucket.credentials ?? credentialsIn(env);
    const endpoint = bucket.endpoint ?? (env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || null);
    this.#base = baseUrl(bucket, endpoint, this.#region);
  }

  /** Rejects with ObjectStoreError. */
  async send(request: S3Request): Promise<S3Response> {
    const digest = request.body === undefined ? {} : { "content-md5": md5Of(request.body) };
    const whole = { ...request, headers: { ...request.headers, ...digest } };
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#attempt(whole);
      if ("status" in outcome) return outcome;
      if (!outcome.mayPass || attempt === ATTEMPTS_MAX || this.#isClosed) {
        const text = `${request.method} s3://${this.#bucket.name}/${request.key}: ${outcome.text}`;
        throw new ObjectStoreError(text, MISSING.test(outcome.code));
      }
      await new Promise<void>((resolve) =>
        this.#abortAfter(this.#random.below(BACKOFF_MS_FIRST << attempt), resolve),
      );
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const abort of [...this.#aborts]) abort();
  }

  async #attempt(request: S3Request): Promise<S3Response | Failure> {
    const { headers, method, url } = await this.#signed(request);
    if (this.#isClosed) return { text: "the store is closed", code: "", mayPass: false };
    const control = new AbortController();
    const { attemptMsMax } = this.#bucket;
    const end = this.#abortAfter(attemptMsMax, () => control.abort());
    try {
      const body = (request.body ?? null) as Uint8Array<ArrayBuffer> | null;
      const sent = await fetch(url, { method, headers, body, signal: control.signal, redirect: "manual" });
      const response = {
        status: sent.status,
        headers: sent.headers,
        body: new Uint8Array(await sent.arrayBuffer()),
      };
      const failure = failureOf(request, response);
      if (failure !== null) control.abort(); // a server may refuse a body that is still being sent
      return failure ?? response;
    } catch (error) {
      const { cause, code, message } = error as NodeJS.ErrnoException & { cause?: NodeJS.ErrnoException };
      const why = control.signal.aborted
        ? `no response in ${attemptMsMax} ms`
        : (cause?.code ?? code ?? message);
      return { text: `${url.origin}: ${why}`, code: "", mayPass: true };
    } finally {
      end(false);
    }
  }

  #signed({ headers = {}, key, method, query = {} }: S3Request): ReturnType<AwsV4Signer["sign"]> {
    const { accessKeyId, secretAccessKey, sessionToken } = this.#credentials;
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

  /** Calls `abort` after `ms`, or at `close`. The result ends the wait at once. */
  #abortAfter(ms: number, abort: () => void): (isAborted?: boolean) => void {
    const end = (isAborted = true): void => {
      cancel();
      this.#aborts.delete(end);
      if (isAborted) abort();
    };
    const cancel = this.#clock.after(ms, () => end());
    this.#aborts.add(end);
    return end;
  }
}

function md5Of(bytes: Uint8Array): string {
  return createHash("md5").update(bytes).digest("base64");
}

/** An error's other elements may repeat the request, with its key id and session token. */
function failureOf({ root }: S3Request, { body, headers, status }: S3Response): Failure | null {
  const isOk = status >= 200 && status < 300;
  if (isOk && root === undefined) return null;
  const xml = new TextDecoder().decode(body);
  if (isOk && xml.trimEnd().endsWith(`</${root}>`)) return null;
  const code = textOf(xml, "Code") ?? "";
  const region = status < 500 ? headers.get("x-amz-bucket-region") : null;
  const words = [
    `status ${status}`,
    code,
    textOf(xml, "Message")?.slice(0, 200),
    region && `its region is ${region}`,
  ];
  const mayPass =
    isOk || status === 408 || status === 429 || (status >= 500 && status !== 501) || PASSING.test(code);
  return { text: words.filter(Boolean).join(", "), code, mayPass };
}

function credentialsIn(env: Environment): Credentials {
  const [accessKeyId, secretAccessKey] = [env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"]];
  if (!accessKeyId || !secretAccessKey) {
    throw new UsageError("S3 needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  return { accessKeyId, secretAccessKey, sessionToken: env["AWS_SESSION_TOKEN"] || null };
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
