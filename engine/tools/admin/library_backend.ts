import { Codec } from "../../core/model/compression.ts";
import { RemoteBackend } from "../../embed/database/remote/remote_backend.ts";
import { systemMachine } from "../../embed/machine.ts";
import { SYSTEM_DIALER } from "../../io/runtime/dialer.ts";
import type { Connection } from "../shell/connection_flags.ts";

const SILENCE_MS_MAX = 30_000;

/** For a command that runs the library's code. A Session on the result closes it. */
export function connectBackend({ security, servers }: Connection, timeoutMs = SILENCE_MS_MAX): Promise<RemoteBackend> {
  const settings = { clientId: "millrace-cli", codec: Codec.none, timeoutMs };
  return RemoteBackend.connect(systemMachine(undefined), { dialer: SYSTEM_DIALER, ...security, servers }, settings);
}
