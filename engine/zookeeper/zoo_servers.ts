/** The members of an ensemble: `server.N` lines, `dynamicConfigFile` and `myid`. No line is ever skipped. */
import { PORT_MAX } from "../core/config/listener.ts";
import type { HostAndPort } from "../core/config/member_config.ts";
import { parseProperties, parsePropertyList } from "../core/config/properties.ts";
import type { ZooProperties } from "./zoo_properties.ts";

export interface ServerLine {
  readonly peer: HostAndPort;
  readonly clientHost: string | undefined;
  readonly clientPort: number | undefined;
}

/** Also matches misspellings, so that they are refused. */
export const SERVER_NAME = /^\W*servers?(\.|[_-]?\d|$)/i;

/** `host:peerPort:electionPort[:role][;[clientHost:]clientPort]` */
const SERVER = /^(\[[^\]]+\]|[^:|\s]+):(\d+)(?::\d+)?(?::(participant|observer))?(?:;(?:([^\s=]+):)?(\d+))?$/i;

export function readServers(file: ZooProperties): Map<number, ServerLine> {
  const texts = serverTexts(file);
  const lines = new Map<number, ServerLine>();
  for (const [name, text] of texts) {
    const id = Number(/^server\.(\d{1,9})$/.exec(name)?.[1]);
    const line = Number.isNaN(id) ? "write server.N, where N is a number of up to nine digits" : parseServer(text);
    if (typeof line === "string") {
      file.problems.push(`${name}: ${line}`);
      continue;
    }
    const [twin] =
      [...lines].find(
        ([each, { peer }]) => each === id || (peer.host === line.peer.host && peer.port === line.peer.port),
      ) ?? [];
    if (twin === undefined) lines.set(id, line);
    else file.problems.push(`${name} has the number or the address of server.${twin}: give each its own`);
  }
  if (file.text("peerType")?.toLowerCase() === "observer") file.problems.push(`peerType: ${NO_OBSERVERS}`);
  if (!file.flag("standaloneEnabled", true) && texts.size === 0) {
    file.problems.push("standaloneEnabled=false needs servers: add server.N lines or dynamicConfigFile");
  }
  return lines;
}

const NO_OBSERVERS = "observers are not supported: make it a participant in every server's configuration";

/** Returns an error message if the line is invalid. */
function parseServer(text: string): ServerLine | string {
  const [, host, port, role, clientHost, clientPort] = SERVER.exec(text) ?? [];
  if (host === undefined || Math.max(Number(port), Number(clientPort ?? 0)) > PORT_MAX) return "write HOST:PORT:PORT";
  if (role?.toLowerCase() === "observer") return NO_OBSERVERS;
  return {
    peer: { host: unbracketed(host), port: Number(port) },
    clientHost: clientHost && unbracketed(clientHost),
    clientPort: clientPort === undefined ? undefined : Number(clientPort),
  };
}

function serverTexts(file: ZooProperties): Map<string, string> {
  const fixed = new Map(file.names(SERVER_NAME).map((name) => [name, file.text(name) ?? ""]));
  const path = file.text("dynamicConfigFile");
  if (path === null) return fixed;
  const dynamic = parseDynamicConfig(file.readText(path));
  if (typeof dynamic === "string") return file.refuse(`dynamicConfigFile ${path}: ${dynamic}`, fixed);
  for (const [name, text] of fixed) {
    if (dynamic.get(name) !== text) file.problems.push(`${name} differs from ${path}: list the servers in one file`);
  }
  return dynamic;
}

/** Returns an error message if the file is invalid. */
function parseDynamicConfig(text: string | null): Map<string, string> | string {
  if (text === null) return "it cannot be read: correct the path, or copy its server.N lines to zoo.cfg";
  if (/\\u(?![\da-fA-F]{4})/.test(text)) return "it has a broken \\u escape: remove the backslash";
  const lines = [...parseProperties(text)].filter(([name]) => name !== "version");
  if (lines.length === 0 || lines.some(([name]) => !SERVER_NAME.test(name))) {
    return "it must have a server.N line for each server, and nothing else";
  }
  return lostServerLines(text)[0] ?? new Map(lines.map(([name, value]) => [name, value.trim()]));
}

/** Problems with server lines that the properties format would drop without notice. */
export function lostServerLines(text: string): string[] {
  const properties = parsePropertyList(text);
  const last = new Map(properties);
  return properties.flatMap(([name, value]) => {
    const swallowed = /(server\.\d+)\s*=/.exec(value)?.[1];
    if (swallowed !== undefined) return [`${swallowed} is part of the value of ${name}: give it its own line`];
    const isReplaced = SERVER_NAME.test(name) && last.get(name)!.trim() !== value.trim();
    return isReplaced ? [`${name} is there twice: give each server its own number`] : [];
  });
}

export function readId(file: ZooProperties, dataDir: string, lines: ReadonlyMap<number, ServerLine>): number {
  const ids = [...lines.keys()];
  if (ids.length === 0) return 1;
  const id = Number(file.readText(`${dataDir}/myid`)?.trim() || NaN);
  if (lines.has(id)) return id;
  if (ids.length > 1)
    return file.refuse(`${dataDir}/myid has to hold the id of this server: one of ${ids.join(", ")}`, 0);
  // A single server needs no myid.
  if (Number.isNaN(id)) return ids[0]!;
  const advice = `add server.${id} and any other servers, or correct myid`;
  return file.refuse(`${dataDir}/myid is ${id}, but only server.${ids[0]} is listed: ${advice}`, 0);
}

function unbracketed(host: string): string {
  return host.replace(/^\[(.*)\]$/, "$1");
}
