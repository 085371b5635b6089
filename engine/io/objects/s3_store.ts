import { ignore } from "../async/wait.ts";
import type { Bucket } from "../../core/config/remote_settings.ts";
import { ObjectStoreError, rangesOf } from "../object_store.ts";
import type { ByteRange, ByteSource, ListedObject, ObjectStore } from "../object_store.ts";
import { hasEtag, md5Of } from "./s3_requests.ts";
import type { S3Request, S3Requests } from "./s3_requests.ts";
import { elementsOf, escapeText, elementText } from "./s3_xml.ts";

const PARTS_AT_ONCE = 3;
const MEASURED_BYTES_MAX = 1024 * 1024;
const NO_CONTENT = 204;
const PARTIAL_CONTENT = 206;
/** The cold classes bill a smaller object as this size, and charge more for each request and each overwrite. */
const CLASSED_BYTES_MIN = 128 * 1024;

/** A part, or a whole object, that the store has accepted. */
interface Sent {
  readonly range: ByteRange;
  readonly md5: Buffer;
  /** The response headers. */
  readonly headers: Headers;
}

/**
 * S3Store: a bucket. Every body goes with its MD5, which S3 verifies before it stores anything. A gateway
 * can send status 200 too, so an object is read back unless the response shows that its MD5 was verified.
 */
export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #requests: S3Requests;
  readonly #partBytes: number;
  readonly #uploadHeaders: Readonly<Record<string, string>>;

  constructor({ name, partBytes, storageClass }: Bucket, requests: S3Requests) {
    this.name = `s3://${name}`;
    this.#requests = requests;
    this.#partBytes = partBytes;
    this.#uploadHeaders = storageClass === null ? {} : { "x-amz-storage-class": storageClass };
  }

  async put(key: string, source: ByteSource): Promise<void> {
    const headers = source.sizeBytes < CLASSED_BYTES_MIN ? {} : this.#uploadHeaders;
    if (source.sizeBytes <= this.#partBytes) {
      const range = { position: 0, length: source.sizeBytes };
      const sent = await this.#putBody({ key, headers }, range, await source.read(range));
      if (hasEtag(sent.headers, sent.md5)) return;
      return this.#confirm(key, source.sizeBytes, isVerified(sent) ? [] : [sent]);
    }
    const root = "InitiateMultipartUploadResult";
    const begun = await this.#xml({ method: "POST", key, headers, query: { uploads: "" }, root });
    const uploadId = elementText(begun, "UploadId") ?? "";
    let unverified: Sent[];
    try {
      const parts = await this.#putParts(key, uploadId, source);
      const etags = parts.map((part) => part.headers.get("etag") ?? "");
      const isComplete = await this.#complete(key, uploadId, etags);
      unverified = parts.filter((part) => !isComplete || !isVerified(part));
    } catch (error) {
      await this.#abort(key, uploadId).catch(ignore); // `removeUnfinished` finds it later
      throw error;
    }
    await this.#confirm(key, source.sizeBytes, unverified);
  }

  async #putBody(request: Omit<S3Request, "method">, range: ByteRange, body: Uint8Array): Promise<Sent> {
    const md5 = md5Of(body);
    const { headers } = await this.#requests.send({ ...request, method: "PUT", body, md5 });
    return { range, md5, headers };
  }

  async #confirm(key: string, sizeBytes: number, unverified: readonly Sent[]): Promise<void> {
    const length = (await this.#requests.send({ method: "HEAD", key })).headers.get("content-length");
    const stored = length === null ? await this.#measure(key, sizeBytes) : Number(length);
    if (stored !== sizeBytes) {
      throw new ObjectStoreError(`${this.name}/${key} has ${stored} bytes instead of ${sizeBytes}`);
    }
    for (const { md5, range } of unverified) {
      const bytes = await this.get(key, range.length === sizeBytes ? undefined : range).catch(unlessMissing);
      if (bytes && md5Of(bytes).equals(md5)) continue;
      throw new ObjectStoreError(`${this.name}/${key} does not have the bytes that were uploaded`);
    }
  }

  /** HTTP lets a server omit the length from the response to a HEAD. This reads from the expected last byte on. */
  async #measure(key: string, expectedBytes: number): Promise<number> {
    const position = Math.max(0, expectedBytes - 1);
    const headers = position === 0 ? {} : { range: `bytes=${position}-${position + MEASURED_BYTES_MAX}` };
    const { body, status } = await this.#requests.send({ method: "GET", key, headers });
    return body.length + (status === PARTIAL_CONTENT ? position : 0);
  }

  async #putParts(key: string, uploadId: string, source: ByteSource): Promise<Sent[]> {
    const parts: Promise<Sent>[] = [];
    const bodies: Uint8Array[] = [];
    try {
      for (const range of rangesOf(source.sizeBytes, this.#partBytes)) {
        await parts[parts.length - PARTS_AT_ONCE];
        const query = { partNumber: String(parts.length + 1), uploadId };
        const slot = parts.length % PARTS_AT_ONCE;
        const body = (bodies[slot] = await source.read(range, bodies[slot]));
        parts.push(this.#putBody({ key, query }, range, body));
        parts.at(-1)!.catch(ignore); // awaited later
      }
      return await Promise.all(parts);
    } finally {
      await Promise.allSettled(parts); // a part that arrives after the abort would leak
    }
  }

  async #complete(key: string, uploadId: string, etags: readonly string[]): Promise<boolean> {
    const parts = etags.map(
      (etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${escapeText(etag)}</ETag></Part>`,
    );
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    const root = "CompleteMultipartUploadResult";
    // A missing upload may have been completed by an attempt whose response was lost, so `put` verifies the object.
    const sent = this.#requests.send({ method: "POST", key, query: { uploadId }, body, root });
    return (await sent.catch(unlessMissing)) !== undefined;
  }

  async #abort(key: string, uploadId: string): Promise<void> {
    await this.#requests.send({ method: "DELETE", key, query: { uploadId } }).catch(unlessMissing);
  }

  async get(key: string, range?: ByteRange): Promise<Uint8Array> {
    if (range === undefined) return (await this.#requests.send({ method: "GET", key })).body;
    const { length, position } = range;
    const headers = { range: `bytes=${position}-${position + length - 1}` };
    const { body, status } = await this.#requests.send({ method: "GET", key, headers });
    // HTTP lets a server ignore the range.
    const bytes = status === PARTIAL_CONTENT ? body : body.subarray(position, position + length);
    if (bytes.length === length) return bytes;
    throw new ObjectStoreError(`${this.name}/${key} has ${bytes.length} bytes at ${position}, not ${length}`);
  }

  async remove(key: string): Promise<void> {
    const response = await this.#requests.send({ method: "DELETE", key }).catch(unlessMissing);
    if (response === undefined || response.status === NO_CONTENT) return;
    // Some stores return 200, but so do gateways. Only a GET distinguishes a missing key from other 404s.
    const look = this.#requests.send({ method: "GET", key, headers: { range: "bytes=0-0" } });
    if ((await look.catch(unlessMissing)) === undefined) return;
    throw new ObjectStoreError(`${this.name} has not confirmed that ${key} is deleted`);
  }

  async removeUnfinished(key: string): Promise<void> {
    const query = { uploads: "", prefix: key };
    const xml = await this.#xml({ method: "GET", key: "", query, root: "ListMultipartUploadsResult" });
    for (const upload of elementsOf(xml, "Upload").filter((each) => elementText(each, "Key") === key)) {
      await this.#abort(key, elementText(upload, "UploadId") ?? "");
    }
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    for (let page: Record<string, string> = {}; ;) {
      const query = { "list-type": "2", prefix, ...page };
      const xml = await this.#xml({ method: "GET", key: "", query, root: "ListBucketResult" });
      for (const entry of elementsOf(xml, "Contents")) {
        yield { key: elementText(entry, "Key") ?? "", sizeBytes: Number(elementText(entry, "Size")) };
      }
      if (elementText(xml, "IsTruncated") !== "true") return;
      const token = elementText(xml, "NextContinuationToken");
      if (token === null || token === page["continuation-token"]) {
        throw new ObjectStoreError(`${this.name} does not continue its list of ${prefix}`);
      }
      page = { "continuation-token": token };
    }
  }

  close(): void {
    this.#requests.close();
  }

  async #xml(request: S3Request): Promise<string> {
    return new TextDecoder().decode((await this.#requests.send(request)).body);
  }
}

/** With SSE-KMS and SSE-C the ETag is no MD5, but a store that has them verifies `Content-MD5`. */
function isVerified({ headers, md5 }: Sent): boolean {
  const isEncrypted =
    headers.get("x-amz-server-side-encryption")?.startsWith("aws:kms") === true ||
    headers.has("x-amz-server-side-encryption-customer-algorithm");
  return hasEtag(headers, md5) || (isEncrypted && headers.has("etag"));
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof ObjectStoreError && error.isMissing)) throw error;
}
