/** S3, STS, and the credential services of containers and instances, on one loopback port. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Identity } from "../../../engine/io/pki/certificates.ts";
import { NO_CLOUD } from "../no_cloud.ts";

const PIECE_BYTES = 64 * 1024;
export const etagOf = (bytes: string | Uint8Array): string => `"${createHash("md5").update(bytes).digest("hex")}"`;

export class MockAws {
  /** Key ID and session token of each accepted S3 request. */
  readonly signers: string[] = [];
  readonly revoked = new Set<string>();
  onPut: () => void = () => {};
  bytesPerMs = Infinity;
  #issued = 0;
  readonly #objects = new Map<string, Buffer>();
  readonly #server: Server;
  readonly #scheme: string;

  constructor(tls?: Identity) {
    const serve: RequestListener = (request, response) =>
      void this.#serve(request, response).catch(() => response.destroy());
    this.#server = tls ? createTlsServer({ cert: tls.certificate, key: tls.key }, serve) : createServer(serve);
    this.#scheme = tls ? "https" : "http";
  }

  async start(): Promise<this> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return this;
  }

  get url(): string {
    return `${this.#scheme}://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get env(): Record<string, string> {
    const { url } = this;
    return {
      ...NO_CLOUD,
      AWS_ENDPOINT_URL: url,
      AWS_ENDPOINT_URL_STS: url,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
      NO_PROXY: "127.0.0.1",
    };
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
    const pieces: Buffer[] = [];
    for await (const piece of request as AsyncIterable<Buffer>) {
      pieces.push(piece);
      await Bun.sleep(piece.length / this.bytesPerMs);
    }
    const { headers, method, url = "" } = request;
    const body = Buffer.concat(pieces);
    const refuse = (status: number, code: string): unknown =>
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`);
    if (!url.startsWith("/logs/")) {
      const text = this.#credentials(request, new URLSearchParams(String(body)));
      return text === null ? refuse(403, "AccessDenied") : response.end(text);
    }
    const keyId = /Credential=([^/]*)/.exec(headers.authorization!)![1]!;
    if (this.revoked.has(keyId)) return refuse(400, "ExpiredToken");
    this.signers.push(`${keyId} ${headers["x-amz-security-token"] ?? "-"}`);
    if (method === "PUT") {
      if (headers["content-length"] === undefined) return refuse(411, "MissingContentLength");
      this.#objects.set(url, body);
      this.onPut();
      return response.writeHead(200, { etag: etagOf(body) }).end();
    }
    const object = this.#objects.get(url);
    if (object === undefined) return refuse(404, "NoSuchKey");
    response.setHeader("content-length", object.length);
    for (let at = 0; at < object.length; at += PIECE_BYTES) {
      response.write(object.subarray(at, at + PIECE_BYTES));
      await Bun.sleep(PIECE_BYTES / this.bytesPerMs);
    }
    return response.end();
  }

  #credentials({ headers, url }: IncomingMessage, form: URLSearchParams): string | null {
    if (url === "/latest/api/token") return "ticket";
    if (headers["x-aws-ec2-metadata-token"] === "ticket")
      return url!.endsWith("/") ? "role" : JSON.stringify(this.#issue("instance"));
    if (url === "/container" && headers.authorization === "proof") return JSON.stringify(this.#issue("container"));
    const action = form.get("Action");
    if (action !== "AssumeRole" && form.get("WebIdentityToken") !== "proof") return null;
    const fields = Object.entries(this.#issue("sts")).map(([name, value]) => `<${name}>${value}</${name}>`);
    const result = `<${action}Result><Credentials>${fields.join("")}</Credentials></${action}Result>`;
    return `<${action}Response>${result}</${action}Response>`;
  }

  #issue(source: string): Record<string, string> {
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    return {
      AccessKeyId: `${source}${++this.#issued}`,
      SecretAccessKey: "secret",
      Token: "token",
      SessionToken: "token",
      Expiration,
    };
  }

  [Symbol.dispose](): void {
    this.#server.closeAllConnections();
    this.#server.close();
  }
}
