import { describe, expect, test } from "bun:test";
import { createHash, randomBytes } from "node:crypto";
import { defaultBucket } from "../../../engine/core/config/remote_settings.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { bytesSource } from "../../../engine/io/object_store.ts";
import { FolderStore } from "../../../engine/io/objects/folder_store.ts";
import { S3Requests } from "../../../engine/io/objects/s3_requests.ts";
import { S3Store } from "../../../engine/io/objects/s3_store.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { SimulatedBucket } from "../../../engine/io/simulated/objects_simulated.ts";
import { newPaths } from "../../support/backup/world.ts";
import { failureOf, objectContract } from "../../support/objects/contract.ts";

const path = newPaths();

describe("a folder", () => objectContract(() => new FolderStore(path(), new SystemRandom())));
describe("the simulated bucket", () => objectContract(() => new SimulatedBucket().clientOf("test", new SystemClock())));

describe("an S3 server that misbehaves", () => {
  const credentials = { accessKeyId: "the-id", secretAccessKey: "the-secret", sessionToken: "the-token" };
  const refusal = (status: number, code: string) =>
    new Response(`<Error><Code>${code}</Code><Message>no &amp; no</Message><Token>the-token</Token></Error>`, { status });

  /** Gives these responses in turn, and never one where it has null. */
  function scripted(responses: (Response | null)[], settings = {}) {
    const asked: string[] = [];
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const [{ pathname, search }, body] = [new URL(request.url), await request.bytes()];
        asked.push(`${request.method} ${pathname}${search}`);
        if (body.length > 0) expect(request.headers.get("content-md5")).toBe(createHash("md5").update(body).digest("base64"));
        return responses.shift() ?? new Promise<never>(() => {});
      },
    });
    const bucket = { ...defaultBucket("b"), endpoint: `http://127.0.0.1:${server.port}`, credentials, partBytes: 4, ...settings };
    const store = new S3Store(bucket, new S3Requests(bucket, {}, new SystemClock(), { below: () => 0, uuid: () => new SystemRandom().uuid() }));
    return { asked, store, [Symbol.dispose]: () => void server.stop(true) };
  }

  test("is asked again after throttling and errors of its own, but not for ever", async () => {
    using s3 = scripted([refusal(503, "SlowDown"), refusal(429, ""), refusal(400, "RequestTimeout"), new Response("here"), ...Array.from({ length: 6 }, () => refusal(500, "InternalError"))]);
    expect(Buffer.from(await s3.store.get("k")).toString()).toBe("here");
    expect((await failureOf(s3.store.get("k")))!.message).toBe("GET s3://b/k: status 500, InternalError, no & no");
    expect(s3.asked).toHaveLength(10);
  });

  test.each([[403, "AccessDenied"], [404, "NoSuchBucket"], [301, "PermanentRedirect"]])("is believed at once when it says %d %s", async (status, code) => {
    using s3 = scripted([refusal(status, code)]);
    expect(await failureOf(s3.store.remove("k"))).toMatchObject({ message: `DELETE s3://b/k: status ${status}, ${code}, no & no`, isMissing: false });
  });

  test("is given up when it does not respond", async () => {
    using s3 = scripted([], { attemptMsMax: 20 });
    expect((await failureOf(s3.store.get("k")))!.message).toContain("no response in 20 ms");
  });

  const begun = () => new Response("<InitiateMultipartUploadResult><UploadId>u&amp;1</UploadId></InitiateMultipartUploadResult>");
  const parts = () => [begun(), new Response("", { headers: { etag: '"1"' } }), new Response("", { headers: { etag: '"2"' } })];
  const completed = () => new Response("<CompleteMultipartUploadResult></CompleteMultipartUploadResult>\n");

  test("may fail inside a response with status 200, or break it off", async () => {
    using s3 = scripted([...parts(), refusal(200, "InternalError"), new Response("<?xml?>  "), completed(), new Response("sixsix")]);
    await s3.store.put("k", bytesSource(Buffer.from("sixsix")));
    expect(s3.asked.slice(3)).toEqual([...Array<string>(3).fill("POST /b/k?uploadId=u%261"), "HEAD /b/k"]);
  });

  test("has not stored an object whose size differs, and loses the parts of an upload that fails", async () => {
    using s3 = scripted([...parts(), completed(), new Response("four"), ...parts(), refusal(400, "InvalidPart"), new Response(null, { status: 204 })]);
    expect((await failureOf(s3.store.put("k", bytesSource(Buffer.from("sixsix")))))!.message).toContain("has 4 bytes instead of 6");
    expect((await failureOf(s3.store.put("k", bytesSource(Buffer.from("sixsix")))))!.message).toContain("InvalidPart");
    expect(s3.asked.at(-1)).toBe("DELETE /b/k?uploadId=u%261");
  });

  test("lists in pages, of which one may be empty", async () => {
    const page = (entries: string, token = "") =>
      new Response(`<ListBucketResult xmlns="x">${entries}<IsTruncated>${token !== ""}</IsTruncated><NextContinuationToken>${token}</NextContinuationToken></ListBucketResult>`);
    const entry = (key: string) => `<Contents><Key>${key}</Key><Size>7</Size></Contents>`;
    using s3 = scripted([page(entry("p/a") + entry("p/&#x62;"), "t+1"), page("", "t2"), page(entry("p/c"))]);
    expect((await Array.fromAsync(s3.store.list("p/"))).map(({ key }) => key)).toEqual(["p/a", "p/b", "p/c"]);
    expect(s3.asked[1]).toBe("GET /b/?list-type=2&prefix=p%2F&continuation-token=t%2B1");
  });

  test("may refuse a large body before it has read it, and then gets all of it with its length", async () => {
    const [body, lengths] = [randomBytes(6 << 20), [] as unknown[]];
    let stored = Buffer.alloc(0);
    using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (lengths.push(request.headers.get("content-length")) === 1) return refusal(503, "SlowDown");
        stored = Buffer.from(await request.arrayBuffer());
        return new Response("");
      },
    });
    const bucket = { ...defaultBucket("b"), endpoint: `http://127.0.0.1:${server.port}`, credentials };
    await new S3Store(bucket, new S3Requests(bucket, {}, new SystemClock(), new SystemRandom())).put("k", bytesSource(body));
    expect(new Set(lengths)).toEqual(new Set([String(body.length)]));
    expect(stored.equals(body)).toBe(true);
  });

  test("may ignore a range", async () => {
    using s3 = scripted([new Response("0123456789")]);
    expect(Buffer.from(await s3.store.get("k", { position: 3, length: 2 })).toString()).toBe("34");
  });
});
