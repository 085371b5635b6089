import { expect, test } from "bun:test";
import { freePort } from "../../support/programs/process.ts";
import { Site } from "../../support/remedies/site.ts";

test("a broker that is no super user registers once its controller has loaded the ACLs", async () => {
  await using site = new Site();
  const settings = ["authorizer=acl", "allow.everyone.if.no.acl.found=true"];
  const node = site.add(...settings.flatMap((setting) => ["--set", setting]));
  await node.start("--controller-port", String(freePort()));
  await site.create("orders", "1");
  expect(await node.succeeds("millrace topics --list")).toContain("orders");
});
