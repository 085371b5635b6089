import { finishNow } from "../../../engine/core/base/steps.ts";
import { expect, test } from "bun:test";
import { encodeFrames, stampRaftBatch } from "../../../engine/cluster/raft/log/raft_batch.ts";
import { batchesOfSource } from "../../../engine/cluster/raft/snapshots/snapshot_file.ts";
import type { LeaderEpoch, Offset, TimestampMs } from "../../../engine/core/model/offsets.ts";
import { scans } from "../../../engine/io/scans.ts";
import { encodeEntry } from "../../../engine/zookeeper/quorum/entries.ts";
import { ZnodeState } from "../../../engine/zookeeper/quorum/znode_state.ts";
import { permits } from "../../../engine/zookeeper/tree/acl.ts";
import { JuteWriter } from "../../../engine/zookeeper/wire/jute.ts";
import { OPEN_ACL, Op } from "../../../engine/zookeeper/wire/protocol.ts";

const EPOCH = 1 as LeaderEpoch;
const NOW = 1_000 as TimestampMs;

function apply(state: ZnodeState, ...entries: Uint8Array[]): ZnodeState {
  state.apply([stampRaftBatch(encodeFrames(entries, NOW, scans().crc32c), state.zxid, EPOCH)]);
  return state;
}

const attach = (session: number, knownZxid: number) =>
  encodeEntry({ kind: "attach", ticket: 1, session, password: new Uint8Array(16), timeoutMs: 1, knownZxid });
const request = (number: number, body: JuteWriter, attachment = 1) =>
  encodeEntry({
    kind: "request",
    session: 1,
    attachment,
    number,
    allowsTtl: false,
    identities: [],
    bytes: body.take(),
  });
const create = (path: string, flags = 0) =>
  new JuteWriter().int(Op.CREATE).string(path).buffer(null).acl(OPEN_ACL).int(flags);
const names = ({ tree }: ZnodeState) =>
  [...tree.get("/")!.children!].map(({ path }) => path.slice(1)).filter((name) => name !== "zookeeper");

test("a write that is repeated, or overtakes an earlier one, is ignored", () => {
  const first = request(0, create("/a", 2));
  const second = request(1, create("/b", 2));
  expect(names(apply(new ZnodeState(), attach(0, 0), second, first, first, second, second))).toEqual([
    "a0000000000",
    "b0000000001",
  ]);
});

test("a late copy of a move does not take the session back, nor do the writes of its old connection count", () => {
  const state = apply(new ZnodeState(), attach(0, 0), attach(1, 1), attach(1, 2), attach(1, 1));
  expect(names(apply(state, request(0, create("/old"), 2), request(0, create("/new"), 3)))).toEqual(["new"]);
});

test("a damaged entry changes nothing; one of a later release is refused", () => {
  const state = apply(
    new ZnodeState(),
    attach(0, 0),
    Uint8Array.of(0),
    request(0, new JuteWriter().int(Op.CREATE)),
    request(1, create("/a")),
  );
  expect(names(state)).toEqual(["a"]);
  expect(() => apply(state, Uint8Array.of(0, 0, 0, 99))).toThrow("later release");
});

test("a snapshot holds the state of its beginning, whatever is applied while it is written", () => {
  const build = () => apply(new ZnodeState(), attach(0, 0), request(0, create("/a")), request(1, create("/own", 1)));
  const state = build();
  const loaded = new ZnodeState();
  const batches = batchesOfSource(state.source(), NOW, scans().crc32c);
  apply(state, request(2, create("/a/b")), encodeEntry({ kind: "expire", session: 1 }));
  finishNow(loaded.prepare(Buffer.concat([...batches]), { endOffset: 3 as Offset, epoch: EPOCH }))();
  const shown = ({ sessions, tree }: ZnodeState) => [
    sessions,
    [...tree.frozen()],
    tree.ephemeralsOf(1),
    tree.dataBytes,
  ];
  expect(shown(loaded)).toEqual(shown(build()));
});

test("a long ACL is gone through once for a client, however often it is asked about", () => {
  let looks = 0;
  const entry = {
    permissions: 1,
    id: "10.0.0.0/8",
    get scheme() {
      return (looks++, "ip");
    },
  };
  const acl = [entry];
  const identities = [{ scheme: "ip", id: "10.1.2.3" }];
  expect(permits(acl, 1, identities)).toBe(true);
  const once = looks;
  expect([permits(acl, 1, identities), permits(acl, 2, identities), looks]).toEqual([true, false, once]);
  expect(permits(acl, 1, [{ scheme: "ip", id: "11.1.2.3" }])).toBe(false);
});
