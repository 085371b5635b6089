import type { Cluster } from "../../../cluster/client/cluster.ts";
import { allBrokers } from "../../client/brokers.ts";
import type { Flags, Terminal } from "../../shell/command.ts";
import { DIRECTORY_TIMEOUT_MS } from "./reassign_execute.ts";
import { clearThrottles, requirePartitions } from "./reassign_verify.ts";
import { nameOf, readReassignment } from "./reassignment_file.ts";
import { currentReassignments, reassign, replicasOf } from "./reassignments.ts";
import { findDirectories, moveToDirectories, replicaKey, wantedDirectories } from "./replica_directories.ts";

export async function cancelReassignment(cluster: Cluster, flags: Flags, terminal: Terminal): Promise<number> {
  const say = (text: string) => terminal.out(text);
  const named = readReassignment(flags.required("reassignment-json-file", "name the file that was executed"));
  const timeoutMs = flags.number("timeout") ?? DIRECTORY_TIMEOUT_MS;
  const names = new Set(named.map(nameOf));
  const active = (await currentReassignments(cluster)).filter((each) => names.has(nameOf(each)));
  if (active.length === 0) {
    say("None of the specified partition reassignments are active.\n");
  } else {
    await reassign(
      cluster,
      active.map((each) => ({ ...each, replicas: null })),
      true,
    );
    const plural = active.length === 1 ? "" : "s";
    say(`Successfully cancelled partition reassignment${plural} for: ${active.map(nameOf).join(",")}\n`);
  }

  const directories = wantedDirectories(named);
  const found = await findDirectories(
    cluster,
    directories,
    (await allBrokers(cluster)).map(({ id }) => id),
  );
  const back = directories.flatMap((move) => {
    const { current = null, future = null } = found.get(replicaKey(move, move.broker)) ?? {};
    return current === null || future === null ? [] : [{ ...move, path: current }];
  });
  if (back.length === 0) say("None of the specified partition moves are active.\n");
  else await moveToDirectories(cluster, back, timeoutMs, say);
  await requirePartitions(
    cluster,
    named,
    await replicasOf(
      cluster,
      named.map(({ topic }) => topic),
    ),
  );
  if (!flags.switch("preserve-throttles")) await clearThrottles(cluster, named, say);
  return 0;
}
