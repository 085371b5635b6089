/** Clients that never authenticate, for the SASL_SSL listener on 127.0.0.1 of a test's or benchmark's own broker. */
import { connect } from "node:net";
import type { Socket } from "node:net";
import { connect as connectTls, createSecureContext } from "node:tls";
import type { TLSSocket } from "node:tls";
import { certificateText } from "../certificates.ts";

/** Resolves when the client has written its data or was disconnected. The caller must close the socket. */
export type RawClient = (port: number) => Promise<Socket>;

const HOST = "127.0.0.1";
const secureContext = createSecureContext({ ca: certificateText("authority") });

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

function sized(...parts: readonly Uint8Array[]): Buffer {
  const body = Buffer.concat(parts);
  return Buffer.concat([int32(body.length), body]);
}

export function frame(key: number, version: number, body: Uint8Array = Buffer.alloc(0)): Buffer {
  return sized(Buffer.from([0, key, 0, version, 0, 0, 0, 1, 0, 0]), body);
}

export function login(mechanism: string, ...messages: readonly string[]): Buffer {
  const handshake = frame(17, 1, Buffer.from([0, mechanism.length, ...Buffer.from(mechanism)]));
  return Buffer.concat([handshake, ...messages.map((text) => frame(36, 1, sized(Buffer.from(text))))]);
}

function once<Kind extends Socket>(socket: Kind, event: string, act: (socket: Kind) => unknown): Promise<Socket> {
  return new Promise((resolve) => {
    socket
      .on("error", () => socket.destroy())
      .on("close", () => resolve(socket))
      .once(event, () => {
        act(socket);
        resolve(socket);
      });
  });
}

function plain(bytes: Uint8Array): RawClient {
  return (port) => once(connect(port, HOST), "connect", (socket) => socket.resume().write(bytes));
}

function encrypted(act: (socket: TLSSocket) => unknown): RawClient {
  return (port) => once(connectTls({ port, host: HOST, secureContext }), "secureConnect", act);
}

export function sending(bytes: Uint8Array): RawClient {
  return encrypted((socket) => socket.resume().write(bytes));
}

/** A ClientHello of 16,000 bytes in a truncated TLS record. */
const HALF_HELLO = Buffer.concat([Buffer.from([22, 3, 1, 0x3e, 0x84, 1, 0, 0x3e, 0x80]), Buffer.alloc(15_000)]);
const FORGED = [JSON.stringify({ alg: "RS256" }), JSON.stringify({ sub: "admin" }), "x".repeat(256)]
  .map((part) => Buffer.from(part).toString("base64url"))
  .join(".");
const QUESTIONS = Buffer.concat(Array.from({ length: 4_000 }, () => frame(18, 0)));

export const RAW_CLIENTS = {
  "says nothing": plain(Buffer.alloc(0)),
  "half a handshake": plain(HALF_HELLO),
  "a handshake alone": sending(Buffer.alloc(0)),
  "a frame that never ends": sending(Buffer.concat([int32(65_000), Buffer.alloc(64_000)])),
  "a token that never ends": sending(login("OAUTHBEARER", "x".repeat(32_000)).subarray(0, -1)),
  "a frame of 100 MB": sending(Buffer.concat([int32(100e6), Buffer.alloc(16_000)])),
  "asks and does not read": encrypted((socket) => socket.pause().write(QUESTIONS)),
  "a wrong password": sending(login("PLAIN", "\0alice\0wrong")),
  "a wrong token": sending(login("OAUTHBEARER", `n,,\x01auth=Bearer ${FORGED}\x01\x01`, "\x01")),
} as const satisfies Readonly<Record<string, RawClient>>;
