/** The network backends that are available on this machine. */
import { SystemNet } from "../../engine/io/runtime/net_system.ts";
import { loadNative } from "../../native/native.ts";
import { BUILDS } from "./native/builds.ts";

const best = loadNative();
const tinycc = BUILDS.find(({ name }) => name === "tcc")?.native ?? null;

export const REACTOR_NETS: readonly (readonly [string, SystemNet])[] =
  best.build === "off"
    ? []
    : [
        ["the reactor", new SystemNet(best, { mode: "load" })],
        ["the reactor without threads", new SystemNet(best, { mode: "inline" })],
        ["the reactor on threads", new SystemNet(best, { mode: "threads" })],
        ...(tinycc === null ? [] : [["the reactor of TinyCC", new SystemNet(tinycc)] as const]),
      ];

export const NETS: readonly (readonly [string, SystemNet])[] = [
  ...REACTOR_NETS,
  ["the runtime's sockets", new SystemNet(loadNative("off"))],
];
