/** Operation of an ensemble: resizing, slow and broken links, monitoring and logs. */
import { expect, test } from "bun:test";
import { DATA_DIR } from "../../support/log_harness.ts";
import { World } from "../world.ts";
import { Site } from "./site.ts";
import type { Voter } from "./site.ts";

const serverOf = (voter: Voter) => voter.node!.znodes!.service!.server;
const withMode = (site: Site, mode: string) =>
  site.voters.find((voter) => voter.isStarted && serverOf(voter).mode === mode)!;

function ensemble(settings = {}): Site {
  const site = new Site(new World(1), "znodes", "z", [1, 2, 3]);
  site.settings = settings;
  site.serve(1, 2, 3);
  site.world.time.advance(1_000);
  return site;
}

test("it shrinks to one server and grows again, one server at a time", () => {
  const site = ensemble();
  for (const ids of [[2, 3], [3], [1, 3], [1, 3, 4]]) {
    site.killAll();
    site.configure(ids);
    site.serve(...ids);
  }
  expect(site.at(4).names).toHaveLength(5);
});

test.each([1_250, 125])(
  "a server behind a link of %i KB/s catches up and writes, without an election",
  (bytesPerMs) => {
    const site = ensemble();
    const leader = withMode(site, "leader");
    const slow = withMode(site, "follower");
    slow.kill();
    for (let count = 0; count < 5; count++) expect(leader.write(`z-10${count}`, "x".repeat(1_000_000))).toBe(true);
    const { voter } = leader.node!.znodes!.service!;
    const { epoch } = voter;
    site.world.network.stateOf(slow.name).bytesPerMs = bytesPerMs;
    withMode(site, "follower").kill(); // the leader's majority now depends on the slow link
    void slow.start();
    site.until(() => withMode(site, "follower") === slow, "it does not catch up");
    // The value crosses the link three times: from the client, to the leader, and back in the log.
    expect(slow.write("z-200", "x".repeat(500_000), 1_000 + 1_500_000 / bytesPerMs)).toBe(true);
    expect([slow.names.length, voter.epoch]).toEqual([7, epoch]);
  },
);

test("a server that is cut off drops its clients within syncLimit, however long their sessions are", () => {
  const site = ensemble({ maxSessionTimeout: "180000", syncLimit: "4" });
  const { world } = site;
  const cut = withMode(site, "follower");
  const client = world.wait(cut.connect(180_000));
  for (const { name } of site.voters) world.network.cut(name, cut.name);
  world.time.advance(7_000);
  expect(world.wait(client.children("/"))).toContain("zookeeper");
  world.time.advance(1_300);
  expect(serverOf(cut).status().clients).toEqual([]);
});

test("mntr counts the followers, on the leader only", () => {
  const site = ensemble({ "4lw.commands.whitelist": "mntr" });
  const mntr = (mode: string) => serverOf(withMode(site, mode)).command("mntr")!;
  expect(mntr("leader")).toContain("zk_followers\t2\nzk_synced_followers\t2\n");
  expect(mntr("follower")).not.toContain("followers");
  withMode(site, "follower").kill();
  site.until(() => mntr("leader").includes("zk_synced_followers\t1\n"), "a dead follower counts");
});

test("the log tells of expired sessions, elections and a missing majority", () => {
  const site = ensemble();
  const logs = (text: string) =>
    site.until(() => site.lines.some((line) => line.includes(text)), `not logged: ${text}`);
  logs("a session has expired");
  expect(site.lines.join()).not.toContain("no leader");
  for (const mode of ["leader", "follower"]) withMode(site, mode).kill();
  for (const text of ["an election begins", "not serving", "most of its voters must run"]) logs(text);
  site.serve(1, 2, 3);
  logs("the quorum has a majority again");
});

test("with db.autocreate=false, empty servers found an ensemble only with the file initialize", () => {
  const site = new Site(new World(1), "znodes", "z", [1, 2, 3]);
  site.settings = { "db.autocreate": "false" };
  for (const id of [1, 2, 3]) void site.at(id).start();
  site.world.time.advance(20_000);
  expect(withMode(site, "leader")).toBeUndefined();
  site.killAll();
  for (const { disk } of site.voters) disk.install(`${DATA_DIR}/initialize`, new Uint8Array(0));
  site.serve(1, 2, 3);
  expect(site.at(1).disk.exists(`${DATA_DIR}/initialize`)).toBe(false);
});

test.each([
  [{}, { dataLogDir: "/log" }],
  [{ dataLogDir: "/log" }, {}],
])("a server that ran with %j refuses %j", (before, after) => {
  const site = new Site(new World(1), "znodes", "z", [1]);
  site.settings = before;
  site.serve(1);
  site.killAll();
  site.settings = after;
  site.world.wait(site.at(1).start(), 10_000);
  expect(site.at(1).refusal).toContain("restore the former dataLogDir");
});
