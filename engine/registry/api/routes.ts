import { releaseVersion } from "../../io/system/version.ts";
import { SCHEMA_TYPES } from "../formats/schema.ts";
import { RegistryCode, RegistryError } from "../state/errors.ts";
import type { Handler } from "./call.ts";
import * as indexes from "./routes_indexes.ts";
import * as schemas from "./routes_schemas.ts";
import * as settings from "./routes_settings.ts";
import * as subjects from "./routes_subjects.ts";

type Methods = Readonly<Partial<Record<string, Handler>>>;

const CONFIG: Methods = { GET: settings.getConfig, PUT: settings.putConfig, DELETE: settings.deleteConfig };
const MODE: Methods = { GET: settings.getMode, PUT: settings.putMode, DELETE: settings.deleteMode };

/** An asterisk matches one path segment. */
const ROUTES = Object.entries<Methods>({
  "schemas/ids/*": { GET: schemas.getById },
  "schemas/ids/*/schema": { GET: schemas.getTextById },
  "schemas/ids/*/subjects": { GET: schemas.listSubjectsOfId },
  "schemas/ids/*/versions": { GET: schemas.listVersionsOfId },
  "schemas/ids/*/names": { GET: schemas.getNamesOfId },
  "schemas/guids/*": { GET: schemas.getByGuid },
  "schemas/guids/*/ids": { GET: schemas.listIdsOfGuid },
  "schemas/guids/*/names": { GET: schemas.getNamesOfGuid },
  "schemas/types": { GET: () => SCHEMA_TYPES },
  schemas: { GET: schemas.listSchemas },
  subjects: { GET: subjects.listSubjects },
  "subjects/*": { POST: subjects.lookUp, DELETE: subjects.deleteSubject },
  "subjects/*/metadata": { GET: subjects.getLatestWithMetadata },
  "subjects/*/versions": { GET: subjects.listVersions, POST: subjects.register },
  "subjects/*/versions/*": { GET: subjects.getVersion, DELETE: subjects.deleteVersion },
  "subjects/*/versions/*/schema": { GET: subjects.getVersionText },
  "subjects/*/versions/*/referencedby": { GET: subjects.listReferrers },
  "compatibility/subjects/*/versions": { POST: subjects.checkCompatibility },
  "compatibility/subjects/*/versions/*": { POST: subjects.checkCompatibility },
  config: CONFIG,
  "config/*": CONFIG,
  mode: MODE,
  "mode/*": MODE,
  "message-indexes": { GET: indexes.listIdsAtRisk, PUT: indexes.putMapEntries },
  "v1/metadata/id": {
    GET: ({ clusterId }) => ({
      scope: { path: [], clusters: { "kafka-cluster": clusterId, "schema-registry-cluster": "schema-registry" } },
    }),
  },
  "v1/metadata/version": { GET: () => ({ version: releaseVersion() }) },
  contexts: { GET: () => ["."] },
  "": { GET: () => ({}), POST: () => ({}) },
}).map(([pattern, methods]) => ({ pattern: segmentsOf(pattern), methods }));

export interface Route {
  readonly handler: Handler;
  readonly args: readonly string[];
}

/** Throws RegistryError. */
export function routeOf(method: string, path: string): Route {
  const segments = segmentsOf(path);
  const route = ROUTES.find(
    ({ pattern }) =>
      pattern.length === segments.length && pattern.every((one, at) => one === "*" || one === segments[at]),
  );
  if (route === undefined) throw new RegistryError(RegistryCode.NO_ROUTE, "HTTP 404 Not Found");
  const name = method === "HEAD" ? "GET" : method;
  const handler = Object.hasOwn(route.methods, name) ? route.methods[name] : undefined;
  if (handler === undefined) throw new RegistryError(RegistryCode.METHOD_NOT_ALLOWED, "HTTP 405 Method Not Allowed");
  try {
    return { handler, args: segments.filter((_, at) => route.pattern[at] === "*").map(decodeURIComponent) };
  } catch {
    throw new RegistryError(RegistryCode.BAD_REQUEST, "The path is not valid percent-encoded UTF-8");
  }
}

/** The one subject on which the response to a valid path depends, or null. */
export function subjectOfPath(path: string): string | null {
  const name = /^\/+(?:(?:compatibility\/)?subjects|config|mode)\/([^/]+)/.exec(path)?.[1];
  return name === undefined || path.includes("/referencedby") ? null : decodeURIComponent(name).replace(/^:\.:/, "");
}

/**
 * Clients join a base URL and a path with any number of slashes. An empty segment inside the path stays, so that a
 * script with an unset variable cannot reach another route.
 */
function segmentsOf(path: string): string[] {
  const trimmed = path.replace(/^\/+/, "").replace(/\/$/, "");
  return trimmed === "" ? [] : trimmed.split("/");
}
