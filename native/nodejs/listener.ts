/** Listening sockets for the reactor. node:net binds asynchronously and hides the descriptor. */
import { addressOfBytes } from "../../engine/core/base/ip_address.ts";
import { NativeError } from "../errno.ts";
import { addon, shim, terminated } from "./addon.ts";

const AF_INET = 2;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const IPPROTO_IPV6 = 41;
const IPV6_V6ONLY = 26;
const BACKLOG = 512;
const ADDRESS_BYTES = 32;

/** A struct sockaddr. Throws an error with the code ENOTFOUND. */
function socketAddress(host: string): Uint8Array {
  const address = new Uint8Array(ADDRESS_BYTES);
  const length = addon().resolve(terminated(host), address);
  if (length === 0) throw Object.assign(new Error(`${host} has no address`), { code: "ENOTFOUND" });
  return address.subarray(0, length);
}

/** Waits for the system's resolver. Throws an error with a `code`. */
export function resolveNow(host: string): string {
  const address = socketAddress(host);
  return addressOfBytes(address[0] === AF_INET ? address.subarray(4, 8) : address.subarray(8, 24));
}

/** The caller closes the descriptor. Throws an error with a `code`. */
export function listenAt(host: string, port: number): { readonly fd: number; readonly port: number } {
  const c = shim();
  const address = socketAddress(host);
  address.set([port >> 8, port & 0xff], 2);
  const fd = c.mr_tcp_socket(address[0]!);
  if (fd < 0) throw new NativeError("socket", fd);
  c.mr_set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  if (address[0] !== AF_INET) c.mr_set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
  const result = c.mr_bind(fd, address, address.length) || c.mr_listen(fd, BACKLOG);
  if (result === 0) return { fd, port: (address[2]! << 8) | address[3]! };
  c.mr_close(fd);
  throw new NativeError("bind", result);
}
