import { expect, test } from "bun:test";
import type { IssuedCredentials } from "../../../engine/io/objects/credential_sources.ts";
import { RenewingCredentials } from "../../../engine/io/objects/renewing_credentials.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const MINUTE = 60_000;

function world(lifeMs: number | null) {
  const clock = new ManualClock();
  const source = { lookups: 0, hangs: false };
  const credentials = new RenewingCredentials((): Promise<IssuedCredentials> => {
    const accessKeyId = `key${++source.lookups}`;
    const expiration = lifeMs === null ? undefined : new Date(clock.wallMs() + lifeMs);
    return source.hangs ? new Promise(() => {}) : Promise.resolve({ accessKeyId, secretAccessKey: "s", expiration });
  }, clock);
  const key = (): Promise<string> => credentials.current().then(({ accessKeyId }) => accessKeyId, String);
  return { clock, credentials, key, source };
}

test.each([
  [60 * MINUTE, 55 * MINUTE],
  [2 * MINUTE, MINUTE],
  [null, MINUTE],
  [-1, MINUTE],
])("credentials that last %p ms are renewed after %p ms, by one lookup", async (lifeMs, dueMs) => {
  const { clock, credentials, key, source } = world(lifeMs);
  expect(await Promise.all([key(), key()])).toEqual(["key1", "key1"]);
  clock.advance(dueMs - 1);
  expect([await key(), source.lookups]).toEqual(["key1", 1]);
  clock.advance(1);
  const meanwhile = key();
  expect(source.lookups).toBe(2);
  await credentials.renew();
  expect([await meanwhile, await key()]).toEqual(["key1", "key2"]);
});

test("a source that hangs fails no request until the credentials expire, and is asked again", async () => {
  const { clock, credentials, key, source } = world(60 * MINUTE);
  await key();
  source.hangs = true;
  clock.advance(59 * MINUTE);
  expect(await key()).toBe("key1");
  clock.advance(MINUTE);
  expect(await key()).toContain("no response in 30000 ms");
  const waiting = key();
  credentials.close();
  expect([await waiting, source.lookups]).toEqual(["Error: the store is closed", 3]);
});
