/** Seeded random calls, and their responses in a form that does not depend on the server. */
import { createHash } from "node:crypto";
import type { JuteReader, JuteWriter } from "../../../../engine/zookeeper/wire/jute.ts";
import { OPEN_ACL, Op } from "../../../../engine/zookeeper/wire/protocol.ts";
import type { Acl } from "../../../../engine/zookeeper/wire/protocol.ts";
import type { SeededRandom } from "../../../support/programs/seeded_random.ts";

/** Turns a server's zxids into the numbers of the calls that made them. */
export type Named = (zxid: number) => number;

export interface RandomCall {
  readonly op: number;
  readonly text: string;
  write(out: JuteWriter): unknown;
  read(body: JuteReader, named: Named): unknown;
}

export const USERS = ["ann:one", "bob:two"];
const digestOf = (user: string) => `${user.split(":")[0]}:${createHash("sha1").update(user).digest("base64")}`;
const entry = (permissions: number, scheme: string, id: string) => ({ permissions, scheme, id });
const ODD_PATHS = [
  "/",
  "/zookeeper",
  "/zookeeper/quota",
  "/a/",
  "/a//b",
  "//a",
  "a",
  "/a/.",
  "/a/..",
  "/a/...",
  "/\u0001",
  "/안녕",
  "/a/\u0000",
  "/\ue000",
];

export function readStat(body: JuteReader, named: Named) {
  const czxid = body.long();
  const mzxid = body.long();
  const ctime = body.long();
  const mtime = body.long();
  const versions = [body.int(), body.int(), body.int()];
  const isEphemeral = body.long() !== 0;
  const length = body.int();
  const children = body.int();
  const pzxid = body.long();
  return {
    zxids: [czxid, mzxid, pzxid].map(named),
    hasTime: ctime > 0 && mtime >= ctime,
    versions,
    isEphemeral,
    length,
    children,
  };
}

export class RandomCalls {
  readonly #random: SeededRandom;
  /** Paths of the sequential znodes created so far, so that deletes can target them. */
  readonly made: string[] = [];

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  next(): RandomCall {
    const path = this.#path();
    const kind = this.#random.between(0, 99);
    if (kind < 45) return this.#change(this.#pick(["create", "create", "delete", "delete", "setData"]));
    if (kind < 55)
      return several(
        Op.MULTI,
        this.#some(() => this.#change(this.#pick(["create", "delete", "setData", "check"]), true)),
      );
    if (kind < 58)
      return several(
        Op.MULTI_READ,
        this.#some(() => this.#read(this.#pick([Op.GET_DATA, Op.GET_CHILDREN]), false)),
      );
    if (kind < 83)
      return this.#read(
        this.#pick([Op.EXISTS, Op.GET_DATA, Op.GET_CHILDREN, Op.GET_CHILDREN2]),
        this.#pick([true, false]),
      );
    const acl = this.#acl();
    const version = this.#version();
    const type = this.#random.between(1, 5);
    const call = (op: number, write: (out: JuteWriter) => unknown, read: RandomCall["read"] = () => null) => ({
      op,
      text: JSON.stringify({ op, path, acl, version, type }),
      write: (out: JuteWriter) => write(out.string(path)),
      read,
    });
    const nothing = () => {};
    if (kind < 87 && !/^\/(zookeeper.*)?$/.test(path))
      return call(Op.SET_ACL, (out) => out.acl(acl).int(version), readStat);
    if (kind < 90)
      return call(Op.GET_ACL, nothing, (body, named) => [
        body
          .acl()
          .map((each) => JSON.stringify(each))
          .sort(),
        readStat(body, named),
      ]);
    // For the calls below, ZooKeeper fails on paths without a leading slash.
    if (!path.startsWith("/")) return call(Op.SYNC, nothing, (body) => body.string());
    if (kind < 92) return call(Op.GET_ALL_CHILDREN_NUMBER, nothing, (body) => body.int());
    if (kind < 94) return call(Op.GET_EPHEMERALS, nothing, (body) => body.strings().sort());
    if (kind < 96)
      return call(
        Op.ADD_WATCH,
        (out) => out.int(type % 2),
        (body) => body.int(),
      );
    return call(kind < 97 ? Op.CHECK_WATCHES : Op.REMOVE_WATCHES, (out) => out.int(type));
  }

  #change(kind: string, isInMulti = false): RandomCall {
    const path = this.#path();
    const data = this.#pick([null, Buffer.alloc(0), Buffer.from(String(this.#random.between(0, 99_999)))]);
    const version = this.#version();
    const acl = this.#acl();
    const [createOp, flags] = this.#pick([
      [Op.CREATE, 0],
      [Op.CREATE2, 0],
      [Op.CREATE2, 0],
      [Op.CREATE, 1],
      [Op.CREATE2, 3],
      [Op.CREATE, 2],
      [Op.CREATE_CONTAINER, 4],
      [Op.CREATE_TTL, 5],
      [Op.CREATE_TTL, 6],
      [Op.CREATE, 9],
      // Within a multi, ZooKeeper takes the operation from the flags.
      [Op.CREATE, isInMulti ? 0 : 5],
    ] as const);
    const text = JSON.stringify({ kind, path, version, acl, createOp, flags });
    if (kind === "create") {
      const write = (out: JuteWriter) => (
        out.string(path).buffer(data).acl(acl).int(flags),
        createOp === Op.CREATE_TTL && out.long(10 ** 9)
      );
      const read = (body: JuteReader, named: Named) => {
        const made = body.string();
        if (made !== path && this.made.at(-1) !== made) this.made.push(made);
        return [made, createOp === Op.CREATE || readStat(body, named)];
      };
      return { op: createOp, text, write, read };
    }
    if (kind === "setData")
      return { op: Op.SET_DATA, text, write: (out) => out.string(path).buffer(data).int(version), read: readStat };
    const target = kind === "delete" && this.#pick([true, false]) ? (this.made.pop() ?? path) : path;
    return {
      op: kind === "check" ? Op.CHECK : Op.DELETE,
      text: text + target,
      write: (out) => out.string(target).int(version),
      read: () => null,
    };
  }

  #read(op: number, watches: boolean): RandomCall {
    const path = this.#path();
    const read = (body: JuteReader, named: Named) => [
      op === Op.GET_DATA ? body.buffer()?.join() : op === Op.EXISTS || body.strings().sort(),
      op === Op.GET_CHILDREN || readStat(body, named),
    ];
    return { op, text: JSON.stringify({ op, path, watches }), write: (out) => out.string(path).bool(watches), read };
  }

  #path(): string {
    if (this.#random.between(0, 19) === 0) return this.#pick(ODD_PATHS);
    return Array.from({ length: this.#pick([1, 2, 2, 3]) }, () => `/${this.#pick(["a", "b", "c"])}`).join("");
  }

  #version(): number {
    return this.#pick([-1, -1, -1, 0, 1]);
  }

  /** Every valid ACL gives Ann full permissions, so she can always change it again. */
  #acl(): Acl {
    if (this.#random.between(0, 2) > 0) return OPEN_ACL;
    const other = () => {
      const permissions = this.#random.between(0, 31);
      return this.#pick([
        entry(permissions, "world", "anyone"),
        entry(permissions, "digest", digestOf(USERS[1]!)),
        entry(permissions, "auth", ""),
        entry(
          permissions,
          "ip",
          this.#pick(["127.0.0.1", "127.0.0.0/9", "127.128.0.0/9", "10.0.0.0/0", "1.2.3", "1.2.3.4/33"]),
        ),
        entry(permissions, this.#pick(["world", "digest", "other"]), "x"),
      ]);
    };
    return this.#random.between(0, 19) === 0 ? [] : [entry(31, "digest", digestOf(USERS[0]!)), ...this.#some(other)];
  }

  #some<Item>(make: () => Item): Item[] {
    return Array.from({ length: this.#random.between(1, 3) }, make);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.between(0, items.length - 1)]!;
  }
}

function several(op: number, parts: readonly RandomCall[]): RandomCall {
  return {
    op,
    text: `${op}: ${parts.map(({ text }) => text).join()}`,
    write(out) {
      for (const part of parts) part.write(out.int(part.op).bool(false).int(-1));
      out.int(-1).bool(true).int(-1);
    },
    read: (body, named) =>
      [...parts, null].map((part) => {
        const header = [body.int(), body.bool(), body.int()];
        return [header, part === null ? null : header[0] === Op.ERROR ? body.int() : part.read(body, named)];
      }),
  };
}
