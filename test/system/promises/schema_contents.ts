/** Writes and reads the golden schemas through the registry's HTTP API. */
const RESPONSE_MS_MAX = 120_000;

/** Maps each path to its response. */
export type SchemaInventory = Readonly<Record<string, unknown>>;

export async function callRegistry(url: string, method: string, path: string, body?: object): Promise<unknown> {
  const response = await fetch(url + path, {
    method,
    headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
    body: body === undefined ? null : JSON.stringify(body),
    signal: AbortSignal.timeout(RESPONSE_MS_MAX),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
  return response.json();
}

export function avroRecord(name: string, ...fields: readonly object[]): { readonly schema: string } {
  return { schema: JSON.stringify({ type: "record", name, fields }) };
}

/** In the order of their IDs, from 1. */
export const SCHEMAS: readonly (readonly [subject: string, schema: object])[] = [
  ["user", avroRecord("User", { name: "id", type: "long" })],
  ["user", avroRecord("User", { name: "id", type: "long" }, { name: "name", type: "string", default: "" })],
  [
    "order",
    {
      ...avroRecord("Order", { name: "by", type: "User" }),
      references: [{ name: "User", subject: "user", version: 2 }],
    },
  ],
  ["proto", { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Point { int32 x = 1; }' }],
  ["json", { schemaType: "JSON", schema: '{"type":"object","properties":{"x":{"type":"integer"}}}' }],
  ["soft-deleted", avroRecord("Soft")],
  ["hard-deleted", avroRecord("Hard")],
];

export async function fillSchemas(url: string): Promise<void> {
  for (const [subject, schema] of SCHEMAS) await callRegistry(url, "POST", `/subjects/${subject}/versions`, schema);
  for (const path of ["soft-deleted", "hard-deleted", "hard-deleted?permanent=true"]) {
    await callRegistry(url, "DELETE", `/subjects/${path}`);
  }
  await callRegistry(url, "PUT", "/config", { compatibility: "FORWARD" });
  await callRegistry(url, "PUT", "/config/user", { compatibility: "FULL_TRANSITIVE" });
  await callRegistry(url, "PUT", "/mode/json", { mode: "READONLY" });
}

export async function readSchemas(url: string): Promise<SchemaInventory> {
  const paths = [
    ...["/subjects", "/subjects?deleted=true", "/schemas", "/config", "/config/user", "/mode/json"],
    "/subjects/user/versions/2/referencedby",
    ...SCHEMAS.slice(0, -1).map((_, index) => `/schemas/ids/${index + 1}`),
  ];
  return Object.fromEntries(
    await Array.fromAsync(paths, async (path) => [path, await callRegistry(url, "GET", path)] as const),
  );
}
