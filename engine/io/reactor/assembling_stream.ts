import type { TcpEvents, TcpStream } from "../tcp_stream.ts";
import { FrameReceiver } from "./frame_receiver.ts";

/**
 * Puts a connection that lends its slabs under a receiver that keeps what it gets, and needs each frame in one piece.
 * Long frames are copied into reusable buffers. Null: `connect` gave no connection.
 */
export async function connectAssembling(
  connect: (events: TcpEvents) => Promise<TcpStream | null>,
  events: TcpEvents,
): Promise<TcpStream | null> {
  let isOpen = true;
  const receiver = new FrameReceiver((bytes) => isOpen && events.onData(bytes));
  const stream = await connect({
    onData: (bytes) => receiver.received(bytes),
    onEnd(error) {
      isOpen = false;
      events.onEnd(error);
    },
  });
  if (stream === null) return null;
  return {
    write: (bytes) => stream.write(bytes),
    get pendingBytes() {
      return stream.pendingBytes;
    },
    get heldBytes() {
      return receiver.copiedBytes;
    },
    drained: () => stream.drained(),
    giveBack: (bytes) => receiver.giveBackLater(bytes),
    close: () => stream.close(),
    reset: () => stream.reset(),
  };
}
