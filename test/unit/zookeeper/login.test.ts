import { expect, test } from "bun:test";
import { createHash } from "node:crypto";
import { SystemRandom } from "../../../engine/io/random.ts";
import { Login } from "../../../engine/zookeeper/server/login.ts";
import { permits, storedAcl } from "../../../engine/zookeeper/tree/acl.ts";
import { Permission } from "../../../engine/zookeeper/wire/protocol.ts";
import type { Acl, Identity } from "../../../engine/zookeeper/wire/protocol.ts";

const md5 = (data: string | Buffer): string => createHash("md5").update(data).digest("hex");
const readableBy = (scheme: string, id: string): Acl => [{ permissions: Permission.READ, scheme, id }];

function logIn(user: string, authzid = user): readonly Identity[] {
  const login = new Login(
    { passwords: new Map([[user, "pw"]]), superusers: [], requiresSasl: false },
    new SystemRandom(),
    "127.0.0.1",
    null,
  );
  const nonce = /nonce="([^"]*)"/.exec(Buffer.from(login.stepSasl(new Uint8Array(0))!).toString())![1]!;
  const session = md5(
    Buffer.concat([Buffer.from(md5(`${user}:zk-sasl-md5:pw`), "hex"), Buffer.from(`:${nonce}:c:${authzid}`)]),
  );
  const response = md5(`${session}:${nonce}:00000001:c:auth:${md5("AUTHENTICATE:uri")}`);
  login.stepSasl(
    Buffer.from(
      `username="${user}",realm="zk-sasl-md5",nonce="${nonce}",cnonce="c",nc=00000001,digest-uri="uri",authzid="${authzid}",response=${response}`,
    ),
  );
  return login.identities;
}

test("the SASL user super has the permissions of every sasl entry, and no others", () => {
  const identities = logIn("super");
  expect(permits(readableBy("sasl", "app"), Permission.READ, identities)).toBe(true);
  expect(permits(readableBy("sasl", "app"), Permission.WRITE, identities)).toBe(false);
  expect(permits(readableBy("digest", "app:x"), Permission.READ, identities)).toBe(false);
  expect(storedAcl(readableBy("auth", ""), identities)).toEqual(readableBy("sasl", "super"));
});

test("a logged request that has only the name super is still refused at replay", () => {
  expect(permits(readableBy("sasl", "app"), Permission.READ, [{ scheme: "sasl", id: "super" }])).toBe(false);
});

test("an authorization id does not change who the client is", () => {
  expect(logIn("app", "super").slice(1)).toEqual([{ scheme: "sasl", id: "app" }]);
});
