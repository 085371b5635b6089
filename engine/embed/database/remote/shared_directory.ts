import { DataDirectoryError } from "../../../core/model/errors.ts";
import type { Machine } from "../../../database/machine.ts";
import { ignore, sleep } from "../../../io/async/wait.ts";
import { OWNER_ADDRESS, connectToOwner } from "../../../io/runtime/directory_socket.ts";
import { systemDisk } from "../../../io/system/disk_system.ts";
import { isOfOtherUser, realPathOf } from "../../../io/system/local_paths.ts";
import type { Dialer, TcpEvents, TcpStream } from "../../../io/tcp_stream.ts";
import { META_PROPERTIES_FILE, parseMetaProperties } from "../../../storage/directory/meta_properties.ts";
import { SOCKET_FILE } from "../../../storage/log/directory_names.ts";
import type * as Owners from "./directory_owner.ts";
import type { Server } from "./remote_backend.ts";

const POLL_MS = 20;
const NO_EVENTS: TcpEvents = { onData: ignore, onEnd: ignore };

/** All callers in one process share a directory's store and its lock, so the lock does not choose among them. */
const CLAIMED = new Set<string>();

/**
 * One user of a data directory that several processes share. Whoever finds no owner at the directory's socket tries to
 * take the lock, and then serves all, itself included, until it is released.
 */
export class SharedDirectory implements Dialer {
  readonly dir: string;
  readonly peer: string;
  readonly #machine: Machine;
  readonly #socket: string;
  #owner: Owners.DirectoryOwner | null = null;
  #claiming: Promise<void> | null = null;
  #isReleased = false;
  /** Of the database that it has reached first. */
  #clusterId: string | null = null;

  constructor(dir: string, machine: Machine) {
    this.dir = realPathOf(dir);
    this.peer = `the process that owns ${this.dir}`;
    this.#machine = machine;
    this.#socket = `${this.dir}/${SOCKET_FILE}`;
  }

  get server(): Server {
    return { servers: `${OWNER_ADDRESS.host}:${OWNER_ADDRESS.port}`, dialer: this, directory: this };
  }

  /** Resolves when some process serves the directory. Rejects with DataDirectoryError. */
  async untilServed(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    for (let waitedMs = 0; ; waitedMs += POLL_MS) {
      try {
        return (await this.connect("", 0, NO_EVENTS)).close();
      } catch (error) {
        if (!(error instanceof DataDirectoryError) || error.code !== "LOCKED") throw error;
        signal?.throwIfAborted();
        if (waitedMs < timeoutMs) await sleep(this.#machine.clock, POLL_MS);
        else throw new DataDirectoryError("LOCKED", `${error.message}. ${NOT_SERVED}`, error);
      }
    }
  }

  async connect(_host: string, _port: number, events: TcpEvents): Promise<TcpStream> {
    if (this.#clusterId !== null && this.#clusterId !== this.#storedClusterId()) {
      throw new DataDirectoryError("FOREIGN", `${this.dir} has been moved, removed or replaced: connect again`);
    }
    const stream = await connectToOwner(this.#socket, events).catch(async () => {
      await (this.#claiming ??= this.#claim().finally(() => (this.#claiming = null)));
      return connectToOwner(this.#socket, events);
    });
    this.#clusterId ??= this.#storedClusterId();
    return stream;
  }

  #storedClusterId(): string | null {
    const bytes = systemDisk({ readOnly: true }).readAll(`${this.dir}/${META_PROPERTIES_FILE}`);
    const meta = bytes && parseMetaProperties(bytes);
    return meta?.ok ? meta.value.clusterId : null;
  }

  async release(): Promise<void> {
    this.#isReleased = true;
    await this.#claiming?.catch(ignore);
    await this.#owner?.stop().finally(() => CLAIMED.delete(this.dir));
    this.#owner = null;
  }

  async #claim(): Promise<void> {
    if (CLAIMED.has(this.dir) || this.#isReleased) {
      throw new DataDirectoryError("LOCKED", `${this.dir} is held by another connection of this process`);
    }
    if (isOfOtherUser(`${this.dir}/${META_PROPERTIES_FILE}`)) {
      const advice = "run this as that user, who could not use the files that another has created";
      throw new DataDirectoryError("FOREIGN", `${this.dir} belongs to another user: ${advice}`);
    }
    CLAIMED.add(this.dir);
    try {
      const { DirectoryOwner } = require("./directory_owner.ts") as typeof Owners;
      this.#owner = await DirectoryOwner.start(this.dir, this.#socket, this.#machine);
    } finally {
      if (this.#owner === null) CLAIMED.delete(this.dir);
    }
  }
}

const NOT_SERVED = "Only a process that has used `connect` serves others: use it there too, or connect to its broker";
