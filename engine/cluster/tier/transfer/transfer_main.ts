/** The entry point of the transfer thread. Each bundler builds it as a file of its own. */
import { SystemClock } from "../../../io/clock.ts";
import type { ByteRange } from "../../../io/object_store.ts";
import { openObjects } from "../../../io/objects/open_objects.ts";
import type { StoreSetup } from "../../../io/objects/open_objects.ts";
import { SystemRandom } from "../../../io/random.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { listenToParent, workerSetup } from "../../../io/system/worker.ts";
import { receivedError, sentError } from "./transfer_messages.ts";
import type { FromThread, SentError, ToThread } from "./transfer_messages.ts";
import { DirectTransfers } from "./transfers.ts";
import type { Local } from "./transfers.ts";

const clock = new SystemClock();
const objects = openObjects(workerSetup() as StoreSetup, clock, new SystemRandom());
const transfers = new DirectTransfers(objects, clock);
/** By call. An upload waits for one permit at a time. */
const pendingPermits = new Map<number, (refusal: SentError | null) => void>();
const send = listenToParent<ToThread, FromThread>(receive);

async function requestPermit(id: number, range: ByteRange): Promise<void> {
  const refusal = await new Promise<SentError | null>((resolve) => {
    pendingPermits.set(id, resolve);
    send({ kind: "ask", id, range });
  });
  pendingPermits.delete(id);
  if (refusal !== null) throw receivedError(refusal);
}

function receive(message: ToThread): void {
  if (message.kind === "permit") return pendingPermits.get(message.id)!(message.refusal);
  const { args, id, name } = message;
  // Each call has a disk of its own, so that a fault in one log directory does not latch for the others.
  const local: Local = { disk: systemDisk({ readOnly: false }), permit: (range) => requestPermit(id, range) };
  void (Reflect.apply(transfers[name], transfers, [...args, local]) as Promise<unknown>).then(
    (result) => send({ kind: "done", id, result }),
    (error: unknown) => send({ kind: "failed", id, error: sentError(error) }),
  );
}
