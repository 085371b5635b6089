/** Starts on the data of Apache ZooKeeper: a transaction log without a snapshot, as version 3.4 leaves it. */
import { expect, test } from "bun:test";
import { deflateSync } from "node:zlib";
import { JuteWriter } from "../../../engine/zookeeper/wire/jute.ts";
import { OPEN_ACL, Op } from "../../../engine/zookeeper/wire/protocol.ts";
import { DATA_DIR, NOW } from "../../support/log_harness.ts";
import { World } from "../world.ts";
import { Site } from "./site.ts";
import type { Voter } from "./site.ts";

const LOG = `${DATA_DIR}/version-2/log.1`;
const namesUpTo = (count: number) => Array.from({ length: count }, (_, at) => `z-${1001 + at}`);
const importedOn = (voter: Voter) => voter.names.filter((name) => /\d{4}/.test(name)).toSorted();

/** Writes a ZooKeeper transaction log that creates `count` znodes. */
function runZooKeeper(voter: Voter, count: number, epoch = 0): void {
  const records = namesUpTo(count).flatMap((name, at) => {
    const header = new JuteWriter()
      .long(1)
      .int(at)
      .long(epoch * 2 ** 32 + at + 1)
      .long(NOW)
      .int(Op.CREATE);
    const body = header
      .string(`/${name}`)
      .buffer(null)
      .acl(OPEN_ACL)
      .bool(false)
      .int(at + 1)
      .take();
    const adler32 = deflateSync(body).subarray(-4).readUInt32BE();
    return [new JuteWriter().long(adler32).buffer(body).take(), Buffer.from("B")];
  });
  voter.disk.install(
    LOG,
    Buffer.concat([Buffer.from("ZKLG"), new JuteWriter().int(2).long(0).take(), ...records, Buffer.alloc(100)]),
  );
}

function siteWith(...counts: number[]): Site {
  const site = new Site(
    new World(1),
    "znodes",
    "z",
    counts.map((_, at) => at + 1),
  );
  for (const [at, count] of counts.entries()) if (count > 0) runZooKeeper(site.at(at + 1), count);
  return site;
}

function refusalOf(site: Site, id = 1): string | null {
  site.at(id).kill();
  site.world.wait(site.at(id).start(), 60_000);
  return site.at(id).refusal;
}

test("a log without a snapshot imports, and version-2 may be removed afterwards", () => {
  const site = siteWith(5);
  site.serve(1);
  site.killAll();
  site.at(1).disk.remove(LOG);
  site.serve(1);
  expect(importedOn(site.at(1))).toEqual(namesUpTo(5));
});

test("a damaged length does not end the import early", () => {
  const site = siteWith(5);
  site.at(1).disk.flip(LOG, 16 + 11, 2);
  expect(refusalOf(site)).toContain("is damaged at byte");
});

test.each([true, false])("ZooKeeper has run since the import: the start is refused (with a note: %p)", (hasNote) => {
  const site = siteWith(5);
  site.serve(1);
  runZooKeeper(site.at(1), 6);
  if (!hasNote) site.at(1).disk.remove(`${DATA_DIR}/millrace.properties`);
  expect(refusalOf(site)).toContain("ZooKeeper has run since");
  site.at(1).disk.removeTree(`${DATA_DIR}/millrace`);
  site.acknowledged.length = 0;
  site.serve(1);
  expect(importedOn(site.at(1))).toEqual(namesUpTo(6));
});

test("an import that was never served is made again", () => {
  const site = siteWith(5, 5, 5);
  void site.at(1).start();
  site.world.time.advance(5_000);
  site.killAll();
  runZooKeeper(site.at(1), 9);
  site.serve(1, 2);
  expect(importedOn(site.at(2))).toEqual(namesUpTo(9));
});

test("an old import does not come back on a single server", () => {
  const site = siteWith(5);
  site.serve(1);
  site.killAll();
  site.at(1).disk.removeTree(`${DATA_DIR}/millrace`);
  expect(refusalOf(site)).toContain("has lost its znodes");
});

test("nor on a majority of an ensemble", () => {
  const site = siteWith(5, 5, 5);
  site.serve(1, 2, 3);
  site.killAll();
  for (const id of [1, 2]) {
    site.at(id).disk.removeTree(`${DATA_DIR}/millrace`);
    void site.at(id).start();
  }
  site.world.time.advance(20_000);
  expect(site.voters.some((voter) => voter.write("probe"))).toBe(false);
});

test.each([
  [5, 5, 6, 5],
  [5, 5, 500, 5],
  [4, 5, 3, 5],
  [5, 0, 5, 5],
])("of %i and %i writes, and %i on a late server, all serve %i", (first, second, late, served) => {
  const site = siteWith(first, second, late);
  site.serve(1, 2);
  site.serve(1, 2, 3);
  site.killAll();
  site.serve(2, 3);
  for (const id of [2, 3]) expect(importedOn(site.at(id))).toEqual(namesUpTo(served));
});

test("an empty server does not elect the import of an ensemble's lagging server", () => {
  const site = siteWith(0, 0, 0);
  runZooKeeper(site.at(1), 9, 1);
  runZooKeeper(site.at(3), 5, 1);
  for (const id of [2, 3]) void site.at(id).start();
  site.world.time.advance(20_000);
  site.serve(1, 2, 3);
  expect(importedOn(site.at(3))).toEqual(namesUpTo(9));
});

test("a single server does not start empty when the folder of its log is gone", () => {
  const site = siteWith(0);
  site.serve(1);
  site.killAll();
  site.at(1).disk.removeTree(site.at(1).folder);
  expect(refusalOf(site)).toContain("has lost its znodes");
});

test("an import does not give way to an ensemble that began empty", () => {
  const site = siteWith(0, 0, 5);
  site.serve(1, 2);
  expect(refusalOf(site, 3)).toContain("different history");
});
