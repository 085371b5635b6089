import { connectTcp } from "./dial.ts";
import type { Dialer } from "../tcp_stream.ts";

/** Plain TCP through the runtime's own sockets. */
export const SYSTEM_DIALER: Dialer = { connect: connectTcp };
