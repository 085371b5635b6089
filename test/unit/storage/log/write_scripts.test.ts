/** Each line is a step, and the offsets of the log after it. `acked` counts batches, which have one record each. */
import { expect, test } from "bun:test";
import { PRELUDES } from "../../../support/scripted_log/explore.ts";
import { ScriptedLog } from "../../../support/scripted_log/scripted_log.ts";
import type { Setting, Step } from "../../../support/scripted_log/scripted_log.ts";

async function expectScript(setting: Setting, prelude: string, script: string): Promise<void> {
  const log = new ScriptedLog(setting);
  await PRELUDES[prelude]!(log);
  const lines = script.trim().split(/\n\s*/);
  const found: string[] = [];
  for (const line of lines) {
    const step = line.slice(0, 16).trim() as Step;
    await log.run(step);
    found.push(step.padEnd(16) + log.state);
  }
  expect(found).toEqual(lines);
  await log.finish();
}

test("appends share the next write while one runs, and the next fsync while one runs", () =>
  expectScript(
    { io: "threads", fsync: "own", mode: "commit" },
    "idle",
    `append          end 3 written 2 synced 2 stable 2 acked 2
     end tick        end 3 written 2 synced 2 stable 2 acked 2
     append          end 4 written 2 synced 2 stable 2 acked 2
     append          end 5 written 2 synced 2 stable 2 acked 2
     write           end 5 written 3 synced 2 stable 2 acked 2
     write           end 5 written 3 synced 2 stable 2 acked 2
     write           end 5 written 5 synced 2 stable 2 acked 2
     fsync           end 5 written 5 synced 3 stable 3 acked 3
     fsync           end 5 written 5 synced 5 stable 5 acked 5`,
  ));

test("a failed write undoes itself and all behind it, and what is written before it is acknowledged", () =>
  expectScript(
    { io: "threads", fsync: "own", mode: "commit" },
    "busy",
    `fill disk       end 5 written 3 synced 2 stable 2 acked 2
     write           end 3 written 3 synced 2 stable 2 acked 2
     append          end 4 written 3 synced 2 stable 2 acked 2
     fsync           end 4 written 3 synced 3 stable 3 acked 3`,
  ));

test("flush.mode=os acknowledges at the end of the tick, and a change of mode hides nothing again", () =>
  expectScript(
    { io: "inline", fsync: "own", mode: "os" },
    "idle",
    `append          end 3 written 2 synced 0 stable 2 acked 2
     end tick        end 3 written 3 synced 0 stable 3 acked 3
     change mode     end 3 written 3 synced 0 stable 3 acked 3
     append          end 4 written 3 synced 0 stable 3 acked 3
     end tick        end 4 written 4 synced 0 stable 3 acked 3
     fsync           end 4 written 4 synced 4 stable 4 acked 4`,
  ));

test("a joint commit is durable before it is written, and later appends wait behind it", () =>
  expectScript(
    { io: "inline", fsync: "journal", mode: "commit" },
    "idle",
    `append jointly  end 3 written 2 synced 2 stable 2 acked 2
     fsync           end 3 written 2 synced 2 stable 2 acked 2
     fsync           end 3 written 2 synced 2 stable 2 acked 2
     fsync           end 3 written 2 synced 2 stable 2 acked 2
     fsync           end 3 written 3 synced 3 stable 3 acked 3
     append jointly  end 4 written 3 synced 3 stable 3 acked 3
     append          end 5 written 3 synced 3 stable 3 acked 3
     fsync           end 5 written 5 synced 4 stable 4 acked 4
     fsync           end 5 written 5 synced 5 stable 5 acked 5`,
  ));

test("a batch that is only in memory waits for its fsync, also after a change to flush.mode=os", async () => {
  const log = new ScriptedLog({ io: "threads", fsync: "journal", mode: "commit" });
  await PRELUDES["busy"]!(log);
  for (const step of ["fill disk", "change mode", "write"] as const) await log.run(step);
  expect(log.state).toBe("end 5 written 4 synced 2 stable 4 acked 2");
  await log.finish();
});
