import { expect, test } from "bun:test";
import { Backoff, askedPauseMs, correctedSkewMs, redirectOf } from "../../../engine/io/objects/s3_retries.ts";

const response = (status: number, headers: Record<string, string>, text = "") => ({
  status,
  headers: new Headers(headers),
  body: Buffer.from(text),
});

test.each([0.3, 0.5, 0.99])("throttling is waited out for two minutes, in pauses of at most 20 s (%d)", (share) => {
  const backoff = new Backoff({ below: (bound) => Math.floor(bound * share) });
  let waitedMs = 0;
  for (let ms; (ms = backoff.afterThrottling(0)) !== null; waitedMs += ms) expect(ms).toBeLessThanOrEqual(20_000);
  expect(waitedMs).toBeWithin(120_000, 140_000);
});

test.each<[Record<string, string>, number]>([
  [{}, 0],
  [{ "retry-after": "3" }, 3000],
  [{ "retry-after": "86400" }, 20_000],
  [{ "retry-after": "Wed, 06 Jan 2027 10:00:07 GMT", date: "Wed, 06 Jan 2027 10:00:00 GMT" }, 7000],
  [{ "retry-after": "soon" }, 0],
  [{ "x-amz-retry-after": "1500" }, 1500],
])("the headers %j give a pause of %d ms", (headers, ms) => {
  expect(new Backoff({ below: () => 0 }).afterThrottling(askedPauseMs(new Headers(headers)))).toBe(ms);
});

test("the store's own time counts before a proxy's, and a refusal without a time corrects nothing", () => {
  const date = new Date(0).toUTCString();
  expect(correctedSkewMs(response(403, { date }, "<ServerTime>1970-01-01T01:00:00Z</ServerTime>"), 0, 0)).toBe(3.6e6);
  expect(correctedSkewMs(response(403, { date }), 60_000, 0)).toBeNull();
  expect(correctedSkewMs(response(403, {}), 0, 3.6e6)).toBeNull();
});

test("a redirect keeps the query and never leaves TLS", () => {
  const from = { url: new URL("https://one.invalid/b/k?uploadId=u"), region: "r" };
  const to = (location: string) => redirectOf(response(307, { location }), from, "k")?.url.href;
  expect(to("https://two.invalid/k")).toBe("https://two.invalid/k?uploadId=u");
  expect(to("http://two.invalid/k")).toBeUndefined();
});
