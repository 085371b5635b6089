/** The socket on which the owner of a data directory serves other processes of its user. */
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { FILE_MODE } from "../../../native/file_modes.ts";
import { connectToPath, listenAtPath } from "../bun/local_socket.ts";
import { LeavingCount } from "../leaving.ts";
import type { ListenOptions, Listener, Net } from "../net.ts";
import { PortableSocket } from "../portable_socket.ts";
import type { TcpEvents, TcpStream } from "../tcp_stream.ts";

/** What the owner advertises. Its clients need no address, but Kafka's protocol has one. */
export const OWNER_ADDRESS = { host: "directory-owner", port: 1 } as const;

/** The address of a socket has 104 bytes on macOS, and 108 on Linux. */
const PATH_BYTES_MAX = 103;
const LEAVING_MAX = 64;
/** On Windows the file holds the name of a pipe, which only its creator can write to and nobody can guess. */
const HAS_PIPES = process.platform === "win32";

/** Accepts at `path`, whatever address it is asked to listen on. */
export class DirectoryNet implements Net {
  readonly connectionsMax: number;
  readonly #path: string;
  readonly #lock: { readonly path: string; readonly inode: number };
  #options: ListenOptions | null = null;
  #stop: (() => void) | null = null;

  constructor(path: string, lockPath: string, connectionsMax: number) {
    this.#path = path;
    this.#lock = { path: lockPath, inode: statSync(lockPath).ino };
    this.connectionsMax = connectionsMax;
  }

  async resolve(): Promise<readonly string[]> {
    return [];
  }

  listen(options: ListenOptions): Listener {
    this.#options = options;
    return { ...OWNER_ADDRESS, stop: () => this.#close() };
  }

  /** After `listen`. It replaces the socket of an earlier owner, so the caller must hold the directory's lock. */
  async bind(): Promise<void> {
    const path = this.#path;
    const leaving = new LeavingCount(LEAVING_MAX);
    const { host: localAddress, port: localPort } = OWNER_ADDRESS;
    const addresses = { localAddress, localPort, remoteAddress: "127.0.0.1", remotePort: 0 };
    const listen = (at: string): Promise<() => void> =>
      listenAtPath(at, (raw) => new PortableSocket(raw, addresses, leaving, this.#options!));
    this.#close();
    const pipe = HAS_PIPES ? `\\\\.\\pipe\\millrace-${crypto.randomUUID()}` : null;
    this.#stop = await (pipe === null ? withShortPath(path, listen) : listen(pipe));
    if (pipe === null) chmodSync(path, FILE_MODE);
    else writeFileSync(path, pipe, { mode: FILE_MODE });
  }

  /** Cleaners of temporary files remove sockets. A directory with another lock file has been replaced as a whole. */
  async rebindIfRemoved(): Promise<void> {
    if (!existsSync(this.#path) && statSync(this.#lock.path).ino === this.#lock.inode) await this.bind();
  }

  #close(): void {
    this.#stop?.();
    this.#stop = null;
    rmSync(this.#path, { force: true });
  }
}

/** Rejects with the system's error, such as ENOENT or ECONNREFUSED if nobody listens. */
export async function connectToOwner(path: string, events: TcpEvents): Promise<TcpStream> {
  if (HAS_PIPES) return connectToPath(readFileSync(path, "utf8"), events);
  return withShortPath(path, (short) => connectToPath(short, events));
}

async function withShortPath<Result>(path: string, use: (short: string) => Promise<Result>): Promise<Result> {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return use(path);
  const folder = mkdtempSync(join(tmpdir(), "millrace-"));
  try {
    symlinkSync(dirname(path), join(folder, "d"));
    return await use(join(folder, "d", basename(path)));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
