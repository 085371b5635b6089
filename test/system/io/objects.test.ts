import { describe, expect, test } from "bun:test";
import { createHash, randomBytes } from "node:crypto";
import { defaultBucket } from "../../../engine/core/config/remote_settings.ts";
import { SystemClock } from "../../../engine/io/clock.ts";
import { bytesSource } from "../../../engine/io/object_store.ts";
import { FolderStore } from "../../../engine/io/objects/folder_store.ts";
import { S3Requests } from "../../../engine/io/objects/s3_requests.ts";
import { S3Store } from "../../../engine/io/objects/s3_store.ts";
import { SystemRandom } from "../../../engine/io/random.ts";
import { SimulatedBucket } from "../../support/simulated/objects_simulated.ts";
import { newPaths } from "../../support/backup/world.ts";
import { failureOf, objectContract } from "../../support/objects/contract.ts";
import { MockAws, etagOf } from "../../support/objects/mock_aws.ts";

const path = newPaths();

describe("a folder", () => objectContract(() => new FolderStore(path(), new SystemRandom())));
describe("the simulated bucket", () => objectContract(() => new SimulatedBucket().clientOf("test", new SystemClock())));

test("a folder is written and listed while other keys in it come and go", async () => {
  const store = new FolderStore(path(), new SystemRandom());
  const source = bytesSource(new Uint8Array(1));
  await store.put("stays", source);
  const repeat = async (step: () => Promise<void>) => {
    for (let round = 0; round < 150; round++) await step();
  };
  await Promise.all([
    ...["a/b/c/1", "a/b/c/2", "a/b/3"].map((key) => repeat(() => store.put(key, source).then(() => store.remove(key)))),
    repeat(async () => expect(await Array.fromAsync(store.list(""))).toContainEqual({ key: "stays", sizeBytes: 1 })),
  ]);
});

describe("an S3 server that misbehaves", () => {
  const credentials = { accessKeyId: "the-id", secretAccessKey: "the-secret", sessionToken: "the-token" };
  const refusal = (status: number, code: string) =>
    new Response(`<Error><Code>${code}</Code><Message>no &amp; no</Message><Token>the-token</Token></Error>`, {
      status,
    });

  type Responder = (body: Uint8Array, request: Request) => Response;

  /** Starts a server that sends these responses in order. For null it never responds. */
  function scripted(responses: (Response | Responder | null)[], settings = {}) {
    const asked: string[] = [];
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        const { pathname, search } = new URL(request.url);
        const body = await request.bytes();
        asked.push(`${request.method} ${pathname}${search}`);
        if (body.length > 0)
          expect(request.headers.get("content-md5")).toBe(createHash("md5").update(body).digest("base64"));
        const next = responses.shift();
        return typeof next === "function" ? next(body, request) : (next ?? new Promise<never>(() => {}));
      },
    });
    const bucket = {
      ...defaultBucket("b"),
      endpoint: `http://127.0.0.1:${server.port}`,
      credentials,
      partBytes: 4,
      ...settings,
    };
    const store = new S3Store(
      bucket,
      new S3Requests(bucket, {}, new SystemClock(), { below: () => 0, uuid: () => new SystemRandom().uuid() }),
    );
    return { asked, store, url: bucket.endpoint, [Symbol.dispose]: () => void server.stop(true) };
  }

  test("is asked again after throttling and errors of its own, but not for ever", async () => {
    using s3 = scripted([
      refusal(503, "SlowDown"),
      refusal(429, ""),
      refusal(400, "RequestTimeout"),
      new Response("here"),
      ...Array.from({ length: 6 }, () => refusal(500, "InternalError")),
    ]);
    expect(Buffer.from(await s3.store.get("k")).toString()).toBe("here");
    expect((await failureOf(s3.store.get("k")))!.message).toBe("GET s3://b/k: status 500, InternalError, no & no");
    expect(s3.asked).toHaveLength(10);
  });

  test.each([
    [403, "AccessDenied"],
    [404, "NoSuchBucket"],
    [301, "PermanentRedirect"],
  ])("is believed at once when it says %d %s", async (status, code) => {
    using s3 = scripted([refusal(status, code)]);
    expect(await failureOf(s3.store.remove("k"))).toMatchObject({
      message: `DELETE s3://b/k: status ${status}, ${code}, no & no`,
      isMissing: false,
    });
  });

  test("is given up when it does not respond", async () => {
    using s3 = scripted([], { attemptMsMax: 20 });
    expect((await failureOf(s3.store.get("k")))!.message).toContain("no response in 20 ms");
  });

  const begun = () =>
    new Response("<InitiateMultipartUploadResult><UploadId>u&amp;1</UploadId></InitiateMultipartUploadResult>");
  const accepted = (body: Uint8Array) => new Response("", { headers: { etag: etagOf(body) } });
  const parts = () => [begun(), accepted, accepted];
  const completed = () => new Response("<CompleteMultipartUploadResult></CompleteMultipartUploadResult>\n");

  test("may fail inside a response with status 200, or break it off", async () => {
    using s3 = scripted([
      ...parts(),
      refusal(200, "InternalError"),
      new Response("<?xml?>  "),
      completed(),
      new Response("sixsix"),
    ]);
    await s3.store.put("k", bytesSource(Buffer.from("sixsix")));
    expect(s3.asked.slice(3)).toEqual([...Array<string>(3).fill("POST /b/k?uploadId=u%261"), "HEAD /b/k"]);
  });

  test("has not stored an object whose size differs, and loses the parts of an upload that fails", async () => {
    using s3 = scripted([
      ...parts(),
      completed(),
      new Response("four"),
      ...parts(),
      refusal(400, "InvalidPart"),
      new Response(null, { status: 204 }),
    ]);
    expect((await failureOf(s3.store.put("k", bytesSource(Buffer.from("sixsix")))))!.message).toContain(
      "has 4 bytes instead of 6",
    );
    expect((await failureOf(s3.store.put("k", bytesSource(Buffer.from("sixsix")))))!.message).toContain("InvalidPart");
    expect(s3.asked.at(-1)).toBe("DELETE /b/k?uploadId=u%261");
  });

  const four = bytesSource(Buffer.from("four"));
  const six = bytesSource(Buffer.from("sixsix"));
  const always = (response: Responder) => Array.from({ length: 100 }, () => response);

  test.each([
    ["a maintenance page", () => new Response("<hr>", { headers: { "content-type": "text/html" } })],
    [
      "a maintenance page that has an ETag",
      () => new Response("<hr>", { headers: { "content-type": "text/html", etag: '"5f-4"' } }),
    ],
    ["a gateway's 404", () => new Response("<html>Not found</html>", { status: 404 })],
    ["NoSuchBucket", () => refusal(404, "NoSuchBucket")],
    ["NoSuchKey in a 503", () => refusal(503, "NoSuchKey")],
  ])("has done nothing, and misses nothing, if it sends %s", async (_, response) => {
    using s3 = scripted(always(response));
    const { store } = s3;
    const calls = [
      store.put("k", four),
      store.put("k", six),
      store.get("k"),
      store.get("k", { position: 0, length: 2 }),
      store.remove("k"),
      store.removeUnfinished("k"),
      Array.fromAsync(store.list("")),
    ];
    expect(await Promise.all(calls.map(failureOf))).toMatchObject(calls.map(() => ({ isMissing: false })));
  });

  test("has neither stored nor deleted by an empty 200, unless a second look says so", async () => {
    using s3 = scripted([new Response(""), refusal(404, "NoSuchKey"), ...always(() => new Response(""))]);
    await s3.store.remove("k");
    expect((await failureOf(s3.store.remove("k")))!.message).toContain("has not confirmed");
    expect((await failureOf(s3.store.put("k", four)))!.message).toContain("has 0 bytes instead of 4");
  });

  test.each([
    [{ etag: etagOf("four").toUpperCase() }, "PUT"],
    [{ etag: etagOf("x"), "x-amz-server-side-encryption": "aws:kms" }, "PUT HEAD"],
    [{ etag: etagOf("x"), "x-amz-server-side-encryption-customer-algorithm": "AES256" }, "PUT HEAD"],
    [{ etag: '"opaque"' }, "PUT HEAD GET"],
  ])("that responds with %j confirms an upload in %s", async (headers, methods) => {
    using s3 = scripted([new Response("", { headers }), ...always(() => new Response("four"))]);
    await s3.store.put("k", four);
    expect(s3.asked.map((line) => line.split(" ")[0]).join(" ")).toBe(methods);
  });

  const opaque = () => new Response("", { headers: { etag: etagOf("other") } });
  test.each([
    ["an object", four, [opaque], "FOUR"],
    ["a part", six, [begun, opaque, opaque, completed], "sixsiX"],
    ["an older object, and has forgotten the upload", six, [...parts(), refusal(404, "NoSuchUpload")], "SIXSIX"],
  ])("is found out if it has other bytes in %s", async (_, source, responses, held) => {
    using s3 = scripted([...responses, ...always(() => new Response(held))]);
    expect((await failureOf(s3.store.put("k", source)))!.message).toContain("does not have the bytes");
  });

  test("is given up when it falls silent within a response, or after a large body", async () => {
    const stalled = () => new Response(new ReadableStream({ start: (stream) => stream.enqueue(new Uint8Array(1)) }));
    using s3 = scripted(always(stalled).slice(0, 6), { attemptMsMax: 20, partBytes: 1 << 20 });
    expect((await failureOf(s3.store.get("k")))!.message).toContain("no response in 20 ms");
    using deaf = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
    using other = scripted([], { attemptMsMax: 20, partBytes: 1 << 20, endpoint: `http://127.0.0.1:${deaf.port}` });
    expect((await failureOf(other.store.put("k", bytesSource(new Uint8Array(1 << 20)))))!.message).toContain(
      "no response in",
    );
  });

  test("may turn slow after it was fast, which costs a download one attempt at most", async () => {
    using aws = await new MockAws().start();
    using s3 = scripted([], { name: "logs", endpoint: aws.url, attemptMsMax: 2000, partBytes: 8 << 20 });
    const bytes = randomBytes(512 << 10);
    await s3.store.put("k", bytesSource(bytes));
    await s3.store.get("k");
    aws.bytesPerMs = bytes.length / 3000;
    expect(bytes.equals(await s3.store.get("k"))).toBe(true);
    expect(aws.signers.length).toBeLessThanOrEqual(4);
  });

  test("lists in pages, of which one may be empty", async () => {
    const page = (entries: string, token = "") =>
      new Response(
        `<ListBucketResult xmlns="x">${entries}<IsTruncated>${token !== ""}</IsTruncated><NextContinuationToken>${token}</NextContinuationToken></ListBucketResult>`,
      );
    const entry = (key: string) => `<Contents><Key>${key}</Key><Size>7</Size></Contents>`;
    using s3 = scripted([page(entry("p/a") + entry("p/&#x62;"), "t+1"), page("", "t2"), page(entry("p/c"))]);
    expect((await Array.fromAsync(s3.store.list("p/"))).map(({ key }) => key)).toEqual(["p/a", "p/b", "p/c"]);
    expect(s3.asked[1]).toBe("GET /b/?list-type=2&prefix=p%2F&continuation-token=t%2B1");
  });

  test("may refuse a large body before it has read it, and then gets all of it with its length", async () => {
    const body = randomBytes(6 << 20);
    const lengths = [] as unknown[];
    let stored = Buffer.alloc(0);
    using server = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (lengths.push(request.headers.get("content-length")) === 1) return refusal(503, "SlowDown");
        stored = Buffer.from(await request.arrayBuffer());
        return accepted(stored);
      },
    });
    const bucket = { ...defaultBucket("b"), endpoint: `http://127.0.0.1:${server.port}`, credentials };
    await new S3Store(bucket, new S3Requests(bucket, {}, new SystemClock(), new SystemRandom())).put(
      "k",
      bytesSource(body),
    );
    expect(new Set(lengths)).toEqual(new Set([String(body.length)]));
    expect(stored.equals(body)).toBe(true);
  });

  test("may throttle for much longer than it may fail", async () => {
    using s3 = scripted([...always(() => refusal(503, "SlowDown")).slice(0, 20), new Response("here")]);
    expect(Buffer.from(await s3.store.get("k")).toString()).toBe("here");
    using endless = scripted(always(() => refusal(503, "SlowDown")));
    expect((await failureOf(endless.store.get("k")))!.message).toContain("SlowDown");
  });

  test.each([
    ["ahead", 1_200_000, "RequestTimeTooSkewed"],
    ["behind", -86_400_000, "AccessDenied"],
  ])("may have a clock that is %s, and is asked in its own time from then on", async (_, skewMs, code) => {
    let aheadMs = skewMs;
    using s3 = scripted(
      always((_body, { headers }) => {
        const signed = headers.get("x-amz-date")!.replace(/(....)(..)(..)T(..)(..)/, "$1-$2-$3T$4:$5:");
        const now = new Date(Date.now() + aheadMs);
        const response = Math.abs(Date.parse(signed) - +now) > 900_000 ? refusal(403, code) : new Response("here");
        response.headers.set("date", now.toUTCString());
        return response;
      }),
    );
    await Promise.all([s3.store.get("k"), s3.store.get("k")]);
    const { length } = s3.asked;
    await s3.store.get("k");
    expect(s3.asked).toHaveLength(length + 1);
    aheadMs = 0;
    await s3.store.get("k");
    expect(s3.asked).toHaveLength(length + 3);
  });

  const redirect = (location: string) =>
    new Response("", { status: 307, headers: { location, "x-amz-bucket-region": "eu-west-1" } });

  test("may redirect an upload for once, which is signed again for its new place", async () => {
    let authorization = "";
    using other = scripted([(body, { headers }) => ((authorization = headers.get("authorization")!), accepted(body))]);
    using s3 = scripted([redirect(`${other.url}/k%281%29`), new Response("here")]);
    await s3.store.put("k(1)", four);
    await s3.store.get("k");
    expect([other.asked, s3.asked]).toEqual([["PUT /k%281%29"], ["PUT /b/k(1)", "GET /b/k"]]);
    expect(authorization).toContain("/eu-west-1/s3/");
  });

  test.each([
    ["in a circle", "/b/k", 5],
    ["to another object", "/login", 1],
  ])("is not followed if it redirects %s", async (_, location, requests) => {
    using s3 = scripted(always(() => redirect(location)));
    expect((await failureOf(s3.store.remove("k")))!.message).toContain("status 307");
    expect(s3.asked).toHaveLength(requests);
  });

  test.each([
    ["x", undefined],
    ["xyz", "s3://b/k has 8 bytes instead of 6"],
  ])("may omit the length from a HEAD, and is then asked for the object's end: %s", async (end, failure) => {
    const chunked = () => new Response(new ReadableStream());
    using s3 = scripted([...parts(), completed, chunked, new Response(end, { status: 206 })]);
    expect((await failureOf(s3.store.put("k", six)))?.message).toBe(failure);
    expect(s3.asked.slice(-2)).toEqual(["HEAD /b/k", "GET /b/k"]);
  });

  test("gets only large objects in the configured storage class", async () => {
    const classes: (string | null)[] = [];
    using s3 = scripted(
      always((body, { headers }) => (classes.push(headers.get("x-amz-storage-class")), accepted(body))),
      { storageClass: "GLACIER_IR", partBytes: 1 << 20 },
    );
    for (const size of [300, 128 << 10]) await s3.store.put("k", bytesSource(new Uint8Array(size)));
    expect(classes).toEqual([null, "GLACIER_IR"]);
  });

  test("may ignore a range", async () => {
    using s3 = scripted([new Response("0123456789")]);
    expect(Buffer.from(await s3.store.get("k", { position: 3, length: 2 })).toString()).toBe("34");
  });
});
