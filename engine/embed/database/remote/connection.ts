/** Opens a Connection. */
import { parseCodec } from "../../../core/model/compression.ts";
import { ConnectionLost } from "../../../cluster/client/connection_lost.ts";
import { ErrorCode } from "../../../core/model/error_code.ts";
import { KafkaError, UsageError } from "../../../core/model/errors.ts";
import type { Machine } from "../../../database/machine.ts";
import { configTexts, requireKnown } from "../../../database/options.ts";
import { ignore, untilAborted } from "../../../io/async/wait.ts";
import type { Clock } from "../../../io/clock.ts";
import { keepingAlive } from "../../../io/keep_alive.ts";
import { prepareRuntime } from "../../../io/runtime/prepare.ts";
import { systemMachine } from "../../machine.ts";
import type { ConnectOptions, Connection } from "../api.ts";
import { requireCount, requireDirectory } from "../arguments.ts";
import { handleOf } from "../database_handle.ts";
import { liveSignal } from "../session.ts";
import { DEFAULT_SETTINGS, RemoteBackend } from "./remote_backend.ts";
import type { RemoteSettings } from "./remote_backend.ts";
import { isServerUrl, serverOf } from "./server_url.ts";
import { SharedDirectory } from "./shared_directory.ts";

const OPTIONS = { timeout: null, compression: null, properties: null, logger: null, signal: null };
/** A mistyped URL, or the addresses that other Kafka clients take. They must not become a local directory. */
const ADDRESS = /kafka(?:\+tls)?:|^[^/\\]*:\d+(?:[,?/"'\s]|$)/i;
/** It does not quote the target, which may have a password. */
const NO_PATH = "this looks like a server: write kafka://HOST:PORT, without quotes or spaces. A path can begin with ./";

/** The test kit gives the `clock` of its brokers. */
export async function open(target: string, options: ConnectOptions, clock?: Clock): Promise<Connection> {
  requireKnown(options, OPTIONS);
  const { compression = "none", logger, properties, timeout: timeoutMs = DEFAULT_SETTINGS.timeoutMs } = options;
  if (timeoutMs !== Infinity) requireCount("timeout", timeoutMs, 1);
  const codec = parseCodec(compression);
  if (codec === null) throw new UsageError('compression: give "none", "gzip", "snappy", "lz4" or "zstd"');
  const signal = liveSignal(options.signal);
  const machine = { ...systemMachine(logger), ...(clock && { clock }) };
  const settings = { ...DEFAULT_SETTINGS, codec, timeoutMs };
  const isUrl = typeof target === "string" && isServerUrl(target);
  if (!isUrl && properties !== undefined) {
    throw new UsageError("properties are for a URL: every process that shares a directory has the same settings");
  }
  if (!isUrl && ADDRESS.test(target) && !/^\.?\//.test(target)) throw new UsageError(NO_PATH);
  const opening = keepingAlive(
    isUrl
      ? openServer(target, configTexts(properties ?? {}), machine, settings)
      : openDirectory(target, machine, settings, signal),
  ).then(handleOf);
  return untilAborted(opening, signal, () => {
    opening.then((late) => late.close()).catch(ignore);
    return signal!.reason;
  });
}

async function openServer(url: string, properties: Record<string, string>, machine: Machine, settings: RemoteSettings) {
  prepareRuntime({ writes: null, listens: true, isClient: true });
  const server = serverOf(url, properties);
  let backend: RemoteBackend | undefined;
  try {
    backend = await RemoteBackend.connect(machine, server, { ...settings, clientId: server.clientId });
    if (server.login === undefined) await backend.requireAdmitted();
    return backend;
  } catch (error) {
    await backend?.close(Promise.resolve());
    const loss = [(error as Error).cause, error].find((each) => each instanceof ConnectionLost);
    if (loss === undefined) throw error;
    const advice = "check the address, and whether the listener needs kafka+tls:// or a user";
    throw new KafkaError(ErrorCode.NETWORK_EXCEPTION, `${loss.message}: ${advice}`, loss);
  }
}

export async function openDirectory(dir: string, machine: Machine, settings: RemoteSettings, signal?: AbortSignal) {
  requireDirectory(dir, 'connect("./data"), or a URL: connect("kafka://localhost:9092")');
  prepareRuntime({ writes: { dir }, listens: true });
  const directory = new SharedDirectory(dir, machine);
  const deadlineMs = machine.clock.monotonicMs() + settings.timeoutMs;
  try {
    for (;;) {
      await directory.untilServed(settings.timeoutMs, signal);
      try {
        return await RemoteBackend.connect(machine, directory.server, settings);
      } catch (error) {
        // The owner may have closed just now.
        if (machine.clock.monotonicMs() < deadlineMs) continue;
        throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, `the process that owns ${dir} does not respond`, error);
      }
    }
  } catch (error) {
    await directory.release();
    throw error;
  }
}
