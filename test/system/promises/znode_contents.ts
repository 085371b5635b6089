/** The znodes of the golden directories, written and read over the client protocol. */
import { OPEN_ACL, Op, Permission } from "../../../engine/zookeeper/wire/protocol.ts";
import type { Reply, ZooClient } from "../../support/zookeeper/client.ts";

export interface ZnodeInventory {
  /** By path: the responses to getData and getACL, which include the stat, in hex. */
  readonly tree: Record<string, string[]>;
  /** In hex. Each owns the ephemeral znode `${parent}/ephemeral`. */
  readonly sessions: readonly { parent: string; id: string; password: string }[];
}

const EPHEMERAL = 1;
const SEQUENTIAL = 2;
const CONTAINER = 4;
const WITH_TTL = 5;
/** The maximum TTL, about 34 years. */
const TTL_MS = 2 ** 40 - 1;

export async function succeeds(call: Promise<Reply>): Promise<Reply> {
  const reply = await call;
  if (reply.error !== 0) throw new Error(`ZooKeeper error ${reply.error}`);
  return reply;
}

function logIn(client: ZooClient): Promise<Reply> {
  return succeeds(client.call(Op.AUTH, (out) => out.int(0).string("digest").buffer(Buffer.from("owner:golden"))));
}

/** Creates every kind of znode and performs every kind of write below `parent`. */
export async function fillZnodes(client: ZooClient, parent: string): Promise<void> {
  await succeeds(client.create(parent, null));
  await logIn(client);
  await Promise.all(
    [
      client.create(`${parent}/ephemeral`, "held", EPHEMERAL),
      client.create(`${parent}/sequence-`, new Uint8Array([0, 255]), SEQUENTIAL),
      client.create(`${parent}/private`, "secret", 0, [{ permissions: Permission.ALL, scheme: "auth", id: "" }]),
      client.create(`${parent}/größe`, "first"),
      client.set(`${parent}/größe`, "second"),
      client.call(Op.SET_ACL, (out) =>
        out
          .string(`${parent}/größe`)
          .acl([{ permissions: Permission.READ, scheme: "ip", id: "127.0.0.0/8" }])
          .int(-1),
      ),
      client.call(Op.CREATE_CONTAINER, (out) =>
        out.string(`${parent}/container`).buffer(null).acl(OPEN_ACL).int(CONTAINER),
      ),
      client.create(`${parent}/container/child`),
      client.call(Op.CREATE_TTL, (out) =>
        out.string(`${parent}/ttl`).buffer(null).acl(OPEN_ACL).int(WITH_TTL).long(TTL_MS),
      ),
      client.create(`${parent}/deleted`),
      client.call(Op.MULTI, (out) => {
        out.int(Op.DELETE).bool(false).int(-1).string(`${parent}/deleted`).int(0);
        out.int(Op.CREATE).bool(false).int(-1).string(`${parent}/multi`).buffer(null).acl(OPEN_ACL).int(0);
        out.int(-1).bool(true).int(-1);
      }),
    ].map(succeeds),
  );
  // A refused write is logged too, and a replay has to refuse it again.
  if ((await client.set(`${parent}/größe`, "refused")).error === 0) throw new Error("a read-only znode was written");
}

export async function treeOf(client: ZooClient): Promise<ZnodeInventory["tree"]> {
  await logIn(client);
  await succeeds(client.sync());
  const tree: ZnodeInventory["tree"] = {};
  const paths = (await client.children("/")).filter((name) => name !== "zookeeper").map((name) => `/${name}`);
  for (const path of paths) {
    const replies = await Promise.all(
      [client.read(Op.GET_DATA, path), client.call(Op.GET_ACL, (out) => out.string(path))].map(succeeds),
    );
    tree[path] = replies.map(({ body }) => body.source.subarray(body.at, body.end).toHex());
    paths.push(...(await client.children(path)).map((name) => `${path}/${name}`));
  }
  return tree;
}
