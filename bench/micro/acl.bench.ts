/**
 * Times individual authorizer decisions with 10,000 ACLs: an index lookup, as on the first request for a topic, and a
 * connection's repeated check of the topics that it uses.
 */
import { Authorizer } from "../../engine/server/security/authorizer.ts";
import { WRITE_TOPIC } from "../../engine/server/security/needs.ts";
import { SILENT_LOGGER } from "../../engine/io/logger.ts";
import { AclIndex } from "../../engine/server/security/acl_index.ts";
import { planAclCreation } from "../../engine/server/security/acls.ts";
import { EMPTY_IMAGE } from "../../engine/cluster/metadata/image.ts";
import type { Acl } from "../../engine/core/model/acl.ts";
import { planContext, replayed } from "../../test/support/images.ts";

const ACLS = 10_000;
const DECISIONS = 300_000;
const TEAMS = 500;

const ALLOW = 3;
const DENY = 2;

/** Every ten ACLs consist of six literal topics, three team prefixes and one denial. */
function aclAt(at: number): Acl {
  const team = at % TEAMS;
  const isPrefix = at % 10 >= 6 && at % 10 < 9;
  const isDenial = at % 10 === 9;
  return {
    resourceType: 2,
    resourceName: isPrefix ? `team-${team}.${at}.` : `team-${team}.${at}.events`,
    patternType: isPrefix ? 4 : 3,
    principal: `User:team-${team}`,
    host: "*",
    operation: isDenial ? 2 : 3 + (at % 2),
    permissionType: isDenial ? DENY : ALLOW,
  };
}

const { records } = planAclCreation(
  planContext(EMPTY_IMAGE),
  Array.from({ length: ACLS }, (_, at) => aclAt(at)),
);
const image = replayed(EMPTY_IMAGE, records);
const index = new AclIndex({ isAllowedWithoutAcl: false });
const startedNs = Bun.nanoseconds();
index.follow(image);
const followedMs = (Bun.nanoseconds() - startedNs) / 1e6;

const askers = Array.from({ length: TEAMS }, (_, team) => ({ principal: `User:team-${team}`, host: "10.0.0.1" }));
const names = Array.from({ length: ACLS }, (_, at) => `team-${at % TEAMS}.${at}.events`);

function measure(title: string, decide: (at: number) => unknown): void {
  const times = new Float64Array(DECISIONS);
  for (const isWarm of [false, true]) {
    for (let turn = 0; turn < DECISIONS; turn++) {
      const at = (turn * 7919) % ACLS;
      const began = Bun.nanoseconds();
      decide(at);
      if (isWarm) times[turn] = Bun.nanoseconds() - began;
    }
  }
  times.sort();
  const [median, p99, p999] = [0.5, 0.99, 0.999].map((share) => times[Math.floor(DECISIONS * share)]!.toFixed(0));
  console.log(`${title.padEnd(32)} median ${median} ns, p99 ${p99} ns, p99.9 ${p999} ns`);
}

const settings = { superUsers: new Set<string>(), isAllowedWithoutAcl: false };
const authorizer = new Authorizer(settings, () => image, SILENT_LOGGER);
const rights = authorizer.permissionsOf({ type: "User", name: "team-1" }, "10.0.0.1");
const own = names.filter((_, at) => at % TEAMS === 1);

console.log(`${records.length} ACLs taken up in ${followedMs.toFixed(1)} ms`);
measure("nothing", () => 0);
measure("by the ACLs", (at) => index.allowed(askers[at % TEAMS]!, 2, names[at]!));
measure("asked again by a connection", (at) => rights.has(WRITE_TOPIC, own[at % own.length]!));
