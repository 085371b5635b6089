/** A small client of the schema registry's REST API. */

export interface Reply {
  readonly status: number;
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- each route has its own shape, which the tests assert
  readonly body: any;
}

export class Rest {
  readonly url: string;
  readonly #init: BunFetchRequestInit;

  constructor(url: string, init: BunFetchRequestInit = {}) {
    this.url = url;
    this.#init = init;
  }

  async call(method: string, path: string, body?: object): Promise<Reply> {
    const response = await fetch(this.url + path, {
      ...this.#init,
      method,
      headers: { "Content-Type": "application/vnd.schemaregistry.v1+json", ...(this.#init.headers as object) },
      body: body === undefined ? null : JSON.stringify(body),
    });
    return { status: response.status, body: await response.json() };
  }

  /** Rejects unless the status is 200. */
  async ok(method: string, path: string, body?: object): Promise<Reply["body"]> {
    const reply = await this.call(method, path, body);
    if (reply.status !== 200) throw new Error(`${method} ${path}: ${JSON.stringify(reply.body)}`);
    return reply.body;
  }

  /** Resolves to the error code, or to 200. */
  async code(method: string, path: string, body?: object): Promise<number> {
    const reply = await this.call(method, path, body);
    return reply.status === 200 ? 200 : (reply.body as { error_code: number }).error_code;
  }

  get(path: string): Promise<Reply["body"]> {
    return this.ok("GET", path);
  }

  /** Resolves to the id. */
  async register(subject: string, schema: string, more: object = {}): Promise<number> {
    const path = `/subjects/${encodeURIComponent(subject)}/versions`;
    return ((await this.ok("POST", path, { schema, ...more })) as { id: number }).id;
  }

  async deletePermanently(path: string): Promise<void> {
    await this.ok("DELETE", path);
    await this.ok("DELETE", `${path}?permanent=true`);
  }
}

/** An Avro record in the form that the registry stores. Its fields have defaults, so such records are compatible. */
export function avroRecord(name: string, ...fields: string[]): string {
  return JSON.stringify({
    type: "record",
    name,
    fields: fields.map((field) => ({ name: field, type: "int", default: 0 })),
  });
}

/** The response for the id of a subject's first Avro schema. */
export function byId(subject: string, schema: string, deleted = false): object {
  const guid = Bun.MD5.hash(schema, "hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return { subject, version: 1, guid, schemaType: "AVRO", schema, deleted };
}
