/** The remedy for an ACL with a CIDR range that the cluster's metadata.version does not allow. */
import { expect, test } from "bun:test";
import { commandIn } from "../../support/remedies/advice.ts";
import { Site } from "../../support/remedies/site.ts";

test("a CIDR range is accepted after the upgrade that its refusal names", async () => {
  await using site = new Site();
  const node = site.add();
  await node.start("--set", "authorizer=acl", "--set", "allow.everyone.if.no.acl.found=true");
  await node.says("topics --create --topic orders");
  const add = "millrace acls --add --allow-principal User:ANONYMOUS --topic orders --allow-host";
  await node.succeeds(commandIn(await node.fails(`${add} 10.0.0.0/8`), "features"));
  expect(await node.fails(`${add} 10.0.0.0/33`)).toContain("Invalid CIDR notation");
  await node.succeeds(`${add} 10.0.0.0/8`);
  expect(await node.says("topics --list")).not.toContain("orders");
  await node.succeeds(`${add} 127.0.0.0/8`);
  expect(await node.says("topics --list")).toContain("orders");
  await node.succeeds(`${add.replace("--add", "--remove --force")} 127.0.0.0/8`);
  expect(await node.says("topics --list")).not.toContain("orders");
}, 120_000);
