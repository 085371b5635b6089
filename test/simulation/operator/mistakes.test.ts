/** Single mistakes of an operator, each with the outcome that the manual promises. */
import { describe, expect, test } from "bun:test";
import { World } from "../world.ts";
import { KINDS, Site } from "./site.ts";
import type { Voter } from "./site.ts";

/** Enough for many elections. */
const LONG_MS = 20_000;

function refusalOf(site: Site, voter: Voter): string {
  void voter.start();
  site.until(() => voter.refusal !== null, "it does not refuse");
  return voter.refusal!;
}

function expectNoService(site: Site, ...ids: number[]): void {
  for (const id of ids) void site.at(id).start();
  site.world.time.advance(LONG_MS);
  expect(site.voters.some((voter) => voter.write("probe"))).toBe(false);
}

const segmentOf = (voter: Voter) => `${voter.folder}/00000000000000000000.log`;
const flipIn = (voter: Voter, name: string) =>
  voter.disk.flip(segmentOf(voter), Buffer.from(voter.disk.readAll(segmentOf(voter))!).indexOf(name), 1);

describe.each([...KINDS])("%s", (kind) => {
  /** Returns a site that was killed after three writes. Voter 3, if configured, has missed two of them. */
  function stopped(...ids: number[]): Site {
    const site = new Site(new World(1), kind, "ours", ids);
    site.serve(...ids);
    site.at(3).kill();
    for (let count = 0; count < 2; count++) site.serve(...ids.slice(0, 2));
    site.killAll();
    return site;
  }

  test("a single node grows to three if it starts first", () => {
    const site = stopped(1);
    site.configure([1, 2, 3]);
    site.serve(1, 2, 3);
    site.at(1).kill();
    site.serve(2, 3);
    expect(site.at(3).names).toHaveLength(5);
  });

  test("a single node refuses the history of empty voters that started first, and still opens alone", () => {
    const site = stopped(1);
    site.configure([1, 2, 3]);
    for (const id of [2, 3]) void site.at(id).start();
    for (let count = 0; count < 30; count++)
      site.until(() => site.voters.some((voter) => voter.write(`theirs-${count}`)), "no leader");
    expect(refusalOf(site, site.at(1))).toContain("has a different history than its quorum");
    expect(site.at(2).names).toHaveLength(30);
    site.killAll();
    site.configure([1]);
    site.serve(1);
  });

  test.each([
    ["an empty disk", (site: Site) => site.at(2).wipe()],
    ["a flipped bit", (site: Site) => flipIn(site.at(2), site.acknowledged[1]!)],
    [
      "a copy of the lagging node's folder",
      (site: Site) => site.at(2).replaceFiles(site.at(3).files(site.at(3).folder), site.at(2).folder),
    ],
  ])("a voter with %s elects no lagging node, and votes again when it has copied", (_, mistake) => {
    const site = stopped(1, 2, 3);
    mistake(site);
    expectNoService(site, 2, 3);
    site.at(2).kill();
    expectNoService(site, 2);
    expect(site.lines.join()).toContain("ours2 this node has no vote before it has copied the log");
    site.serve(1, 2, 3);
    site.at(1).kill();
    site.serve(2, 3);
  });

  test("voters that cannot elect do not keep announcing their dead leader", () => {
    const site = new Site(new World(1), kind, "ours", [1, 2, 3]);
    site.serve(1, 2, 3);
    const announcements = () => site.lines.filter((line) => line.includes("the quorum has a leader"));
    const leaderId = Number(/"leaderId":(\d+)/.exec(announcements().at(-1)!)![1]);
    const emptyId = (leaderId % 3) + 1;
    site.at(emptyId).kill();
    site.at(emptyId).wipe();
    site.at(leaderId).kill();
    const before = announcements().length;
    expectNoService(site, emptyId);
    // The empty voter may hear of that leader once, from its peer.
    expect(announcements().length - before).toBeLessThanOrEqual(1);
  });

  test("an empty voter elects no lagging node when the list is shortened to them", () => {
    const site = stopped(1, 2, 3);
    site.at(2).wipe();
    site.configure([2, 3]);
    expectNoService(site, 2, 3);
  });

  test("two empty disks found nothing beside a voter that has data", () => {
    const site = stopped(1, 2, 3);
    for (const id of [2, 3]) site.at(id).wipe();
    expectNoService(site, 1, 2, 3);
  });

  test("a node keeps the committed records that a majority of old disks lacks", () => {
    const site = stopped(1, 2, 3);
    const old = site.at(2).files();
    site.serve(1, 2);
    site.killAll();
    const right = site.voters.map((voter) => voter.files());
    site.at(2).replaceFiles(old);
    for (const id of [2, 3]) void site.at(id).start();
    site.world.time.advance(LONG_MS);
    expect(refusalOf(site, site.at(1))).toContain("different history");
    site.killAll();
    for (const id of [2, 3]) site.at(id).replaceFiles(right[id - 1]!);
    site.serve(1, 2, 3);
  });

  test.each([
    ["the first write", 0, []],
    ["the last write", 2, []],
    ["a log of an earlier release", 1, ["committed-offset", "quorum-history"]],
  ])("the only copy is refused, unchanged, for a flipped bit in %s", (_, index, missing) => {
    const site = stopped(1);
    const node = site.at(1);
    for (const name of missing) node.disk.remove(`${node.folder}/${name}`);
    flipIn(node, site.acknowledged[index]!);
    const before = node.files(node.folder);
    expect(refusalOf(site, node)).toMatch(/is damaged at byte \d+ .*backup/);
    expect(node.files(node.folder)).toEqual(before);
  });

  test("a torn tail is set aside and logged", () => {
    const site = stopped(1);
    const node = site.at(1);
    node.disk.install(segmentOf(node), Buffer.concat([node.disk.readAll(segmentOf(node))!, Buffer.from("torn")]));
    site.serve(1);
    expect(
      Array.from(node.files(`${node.folder}/set-aside`).values(), (bytes) =>
        Buffer.from(bytes.subarray(-4)).toString(),
      ),
    ).toEqual(["torn"]);
    expect(site.lines.join()).toContain("a Raft log was truncated");
  });

  test("a lagging voter does not serve alone when the others' lines are lost", () => {
    const site = stopped(1, 2, 3);
    site.configure([3]);
    expect(refusalOf(site, site.at(3))).toContain("1, 2, 3");
  });
});
