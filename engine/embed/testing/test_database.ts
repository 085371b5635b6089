import { requireKnown } from "../../database/options.ts";
import { keepingAlive } from "../../io/keep_alive.ts";
import { prepareRuntime } from "../../io/runtime/prepare.ts";
import { scratchDirectory } from "../../io/system/disk_scratch.ts";
import { requireBun } from "../bun_version.ts";
import type * as Databases from "../database/database.ts";
import { systemMachine } from "../machine.ts";
import type { TestDatabase, TestDatabaseOptions } from "./api.ts";
import { atExit } from "./at_exit.ts";
import { MovedClock, startTimeOf } from "./moved_clock.ts";

/** Opens a database in a temporary directory, which `close` removes. A test can advance its clock. */
export async function testDatabase(options: TestDatabaseOptions = {}): Promise<TestDatabase> {
  requireBun(process.versions.bun);
  requireKnown(options, { now: null, properties: null, logger: null });
  const { now, ...ofDatabase } = options;
  const clock = new MovedClock(startTimeOf(now));
  prepareRuntime({ writes: "temporary", listens: false });
  const scratch = scratchDirectory();
  const forget = atExit(() => scratch[Symbol.dispose]());
  const remove = (): void => {
    forget();
    scratch[Symbol.dispose]();
  };
  try {
    const { openOn } = require("../database/database.ts") as typeof Databases;
    const db = await openOn(scratch.path, ofDatabase, { ...systemMachine(options.logger), clock }, remove);
    return Object.assign(db, {
      clock: { now: () => clock.wallMs(), advance: (ms: number) => keepingAlive(clock.advance(ms, () => false)) },
    });
  } catch (error) {
    remove();
    throw error;
  }
}
