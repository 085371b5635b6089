/** The file that persists a node's cluster membership in its data directory. */
import { MEMBER_STATE_FILE } from "../storage/log/directory_names.ts";
import { DataDirectoryError } from "../core/model/errors.ts";
import { formatHostAndPort } from "../core/config/listener.ts";
import { parseAddress } from "../core/config/member_config.ts";
import { formatProperties, parseProperties } from "../core/config/properties.ts";
import type { Disk } from "../io/disk.ts";
import type { MemberState } from "./member_state.ts";

export function writeMemberState(disk: Disk, dir: string, state: MemberState): void {
  const { address, controllerPort, firstNodeId, servers } = state;
  const text = formatProperties([
    ["address", formatHostAndPort(address.host, address.port)],
    ["controller.port", String(controllerPort ?? "none")],
    ["joined", servers.map(({ host, port }) => formatHostAndPort(host, port)).join(",")],
    ...(firstNodeId === undefined ? [] : [["first.node.id", String(firstNodeId)] as const]),
  ]);
  disk.replaceFile(`${dir}/${MEMBER_STATE_FILE}`, new TextEncoder().encode(text));
}

/** Null: there is none. Throws DataDirectoryError. */
export function readMemberState(disk: Disk, dir: string): MemberState | null {
  const path = `${dir}/${MEMBER_STATE_FILE}`;
  const bytes = disk.readAll(path);
  if (bytes === null) return null;
  const texts = parseProperties(new TextDecoder().decode(bytes));
  const address = parseAddress(texts.get("address") ?? "");
  const port = texts.get("controller.port") ?? "";
  const joined = texts.get("joined");
  if (address === null || joined === undefined || !/^(none|\d+)$/.test(port)) {
    const advice = "delete it, and start with --controller-port and, unless this is the first node, --join";
    throw new DataDirectoryError("DAMAGED", `${path} is damaged: ${advice}`);
  }
  const servers = joined.split(",").flatMap((text) => parseAddress(text) ?? []);
  const first = texts.get("first.node.id");
  const ofMachine = first === undefined ? {} : { firstNodeId: Number(first) };
  return { address, controllerPort: port === "none" ? null : Number(port), servers, ...ofMachine };
}
