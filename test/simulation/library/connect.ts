import { Codec } from "../../../engine/core/model/compression.ts";
import type { Connection } from "../../../engine/embed/database/api.ts";
import { handleOf } from "../../../engine/embed/database/database_handle.ts";
import { RemoteBackend } from "../../../engine/embed/database/remote/remote_backend.ts";
import { SILENT_LOGGER } from "../../../engine/io/logger.ts";
import { NOW } from "../../support/log_harness.ts";
import { SimulatedClock } from "../../support/simulated/time_simulated.ts";
import { PORT, SimulatedCodecs } from "../world.ts";
import type { World } from "../world.ts";

/** The library's `connect`, on a simulated host. `name` seeds its transactional ids, so use each name once. */
export async function connectIn(
  world: World,
  name: string,
  hosts: readonly string[],
  timeoutMs: number = 60_000,
): Promise<Connection> {
  const clock = new SimulatedClock(world.time, NOW);
  const machine = { clock, random: world.random(name), codecs: new SimulatedCodecs(), logger: SILENT_LOGGER };
  const server = { servers: hosts.map((host) => `${host}:${PORT}`).join(), dialer: world.network.host(name) };
  return handleOf(
    await RemoteBackend.connect(machine, server, { clientId: `library-${name}`, codec: Codec.none, timeoutMs }),
  );
}
