import type { Bucket } from "../../core/config/remote_settings.ts";
import { ObjectStoreError, rangesOf } from "../object_store.ts";
import type { ByteRange, ByteSource, ListedObject, ObjectStore } from "../object_store.ts";
import type { S3Request, S3Requests } from "./s3_requests.ts";
import { elementsOf, escapeText, textOf } from "./s3_xml.ts";

const PARTS_AT_ONCE = 3;
const PARTIAL_CONTENT = 206;

/** S3Store: a bucket. Every body goes with its MD5, which S3 verifies before it stores anything. */
export class S3Store implements ObjectStore {
  readonly name: string;
  readonly #requests: S3Requests;
  readonly #partBytes: number;
  readonly #ofNewObjects: Readonly<Record<string, string>>;

  constructor({ name, partBytes, storageClass }: Bucket, requests: S3Requests) {
    this.name = `s3://${name}`;
    this.#requests = requests;
    this.#partBytes = partBytes;
    this.#ofNewObjects = storageClass === null ? {} : { "x-amz-storage-class": storageClass };
  }

  async put(key: string, source: ByteSource): Promise<void> {
    const headers = this.#ofNewObjects;
    if (source.sizeBytes <= this.#partBytes) {
      const body = await source.read({ position: 0, length: source.sizeBytes });
      return void (await this.#requests.send({ method: "PUT", key, headers, body }));
    }
    const root = "InitiateMultipartUploadResult";
    const begun = await this.#xml({ method: "POST", key, headers, query: { uploads: "" }, root });
    const uploadId = textOf(begun, "UploadId") ?? "";
    try {
      await this.#complete(key, uploadId, await this.#putParts(key, uploadId, source));
    } catch (error) {
      await this.#abort(key, uploadId).catch(ignore); // `removeUnfinished` finds it later
      throw error;
    }
    const stored = (await this.#requests.send({ method: "HEAD", key })).headers.get("content-length");
    if (Number(stored) === source.sizeBytes) return;
    throw new ObjectStoreError(`${this.name}/${key} has ${stored} bytes instead of ${source.sizeBytes}`);
  }

  /** Resolves to their ETags. */
  async #putParts(key: string, uploadId: string, source: ByteSource): Promise<string[]> {
    const parts: Promise<string>[] = [];
    const bodies: Uint8Array[] = [];
    try {
      for (const range of rangesOf(source.sizeBytes, this.#partBytes)) {
        await parts[parts.length - PARTS_AT_ONCE];
        const query = { partNumber: String(parts.length + 1), uploadId };
        const slot = parts.length % PARTS_AT_ONCE;
        const body = (bodies[slot] = await source.read(range, bodies[slot]));
        const sent = this.#requests.send({ method: "PUT", key, query, body });
        parts.push(sent.then(({ headers }) => headers.get("etag") ?? ""));
        parts.at(-1)!.catch(ignore); // it is awaited in its turn
      }
      return await Promise.all(parts);
    } finally {
      await Promise.allSettled(parts); // a part that arrives after the abort would stay
    }
  }

  async #complete(key: string, uploadId: string, etags: readonly string[]): Promise<void> {
    const parts = etags.map(
      (etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${escapeText(etag)}</ETag></Part>`,
    );
    const body = Buffer.from(`<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`);
    const root = "CompleteMultipartUploadResult";
    // An upload that is gone may have been completed by an attempt whose response was lost: `put` looks.
    await this.#requests.send({ method: "POST", key, query: { uploadId }, body, root }).catch(unlessMissing);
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
    await this.#requests.send({ method: "DELETE", key }).catch(unlessMissing);
  }

  async removeUnfinished(key: string): Promise<void> {
    const query = { uploads: "", prefix: key };
    const xml = await this.#xml({ method: "GET", key: "", query, root: "ListMultipartUploadsResult" });
    for (const upload of elementsOf(xml, "Upload").filter((each) => textOf(each, "Key") === key)) {
      await this.#abort(key, textOf(upload, "UploadId") ?? "");
    }
  }

  async *list(prefix: string): AsyncGenerator<ListedObject> {
    for (let page: Record<string, string> = {}; ;) {
      const query = { "list-type": "2", prefix, ...page };
      const xml = await this.#xml({ method: "GET", key: "", query, root: "ListBucketResult" });
      for (const entry of elementsOf(xml, "Contents")) {
        yield { key: textOf(entry, "Key") ?? "", sizeBytes: Number(textOf(entry, "Size")) };
      }
      if (textOf(xml, "IsTruncated") !== "true") return;
      const token = textOf(xml, "NextContinuationToken");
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

function unlessMissing(error: unknown): void {
  if (!(error instanceof ObjectStoreError && error.isMissing)) throw error;
}

function ignore(): void {}
