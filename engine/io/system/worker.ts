/** Both ends of a Worker. Its first message signals that it is ready. */
import { Worker, parentPort, workerData } from "node:worker_threads";
import { pinPortableBuild } from "../../../native/native.ts";

export interface RunningWorker<Message> {
  send(message: Message): void;
  /** Whether it keeps the process alive. */
  hold(isHeld: boolean): void;
  terminate(): Promise<void>;
}

/** Rejects if the Worker ends before it listens. A later error of the Worker ends the process. */
export async function startWorker<Sent, Received>(
  path: string,
  setup: unknown,
  receive: (message: Received) => void,
): Promise<RunningWorker<Sent>> {
  const worker = new Worker(path, { workerData: setup });
  await new Promise((resolve, reject) => {
    worker.once("message", resolve).once("error", reject);
    worker.once("exit", (code) => reject(new Error(`it exited with code ${code}`)));
  });
  worker.removeAllListeners("error").on("message", receive);
  return {
    send: (message) => worker.postMessage(message),
    hold: (isHeld) => (isHeld ? worker.ref() : worker.unref()),
    async terminate() {
      worker.ref();
      await worker.terminate();
    },
  };
}

export function workerSetup(): unknown {
  return workerData;
}

/** Called in the Worker. Returns a function that sends to the parent. */
export function listenToParent<Received, Sent>(receive: (message: Received) => void): (message: Sent) => void {
  // Deno never closes the event loop's descriptors of a Worker that has loaded an addon.
  if ("Deno" in globalThis) pinPortableBuild();
  const port = parentPort!.on("message", receive);
  port.postMessage(null);
  return (message) => port.postMessage(message);
}
