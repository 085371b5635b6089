/** Schemas of the three formats, and records that were encoded by hand. */

export const ORDER_V1 = {
  type: "record",
  name: "Order",
  fields: [
    { name: "id", type: "long" },
    { name: "customer", type: "string" },
  ],
};
export const ORDER_V2 = { ...ORDER_V1, fields: [...ORDER_V1.fields, { name: "note", type: "string", default: "" }] };
export const ORDER_JSON = '{"id":9007199254740993,"customer":"Ada"}';
export const MONEY_PROTO = 'syntax = "proto3"; package shop; message Money { int32 cents = 1; }';
export const SHOP_PROTO = `syntax = "proto3"; package shop; import "money.proto";
message Cart { string owner = 1; }
message Refund { string reason = 1; Money amount = 2; }`;
export const USER_SCHEMA = { type: "object", properties: { name: { type: "string" } }, required: ["name"] };

export function withId(id: number, payload: Iterable<number>): Buffer {
  const bytes = Buffer.from([0, 0, 0, 0, 0, ...payload]);
  bytes.writeInt32BE(id, 1);
  return bytes;
}

/** ORDER_JSON by ORDER_V1. */
export const ORDER_BYTES = [0x82, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20, 6, ...Buffer.from("Ada")];
/** The second message of SHOP_PROTO, with the reason "late" and 5 cents. */
export const REFUND_BYTES = [2, 2, 0x0a, 4, ...Buffer.from("late"), 0x12, 2, 8, 5];

export async function register(
  url: string,
  subject: string,
  schema: object | string,
  more: object = {},
): Promise<number> {
  const { origin, password, username } = new URL(url);
  const login = `Basic ${btoa(decodeURIComponent(`${username}:${password}`))}`;
  const response = await fetch(`${origin}/subjects/${encodeURIComponent(subject)}/versions`, {
    method: "POST",
    headers: { "content-type": "application/json", ...(username !== "" && { authorization: login }) },
    body: JSON.stringify({ schema: typeof schema === "string" ? schema : JSON.stringify(schema), ...more }),
    tls: { rejectUnauthorized: false },
  });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return ((await response.json()) as { id: number }).id;
}

/** Registers SHOP_PROTO after the schema that it imports. */
export async function registerShop(url: string, subject: string): Promise<number> {
  await register(url, "shop/money", MONEY_PROTO, { schemaType: "PROTOBUF" });
  const references = [{ name: "money.proto", subject: "shop/money", version: 1 }];
  return register(url, subject, SHOP_PROTO, { schemaType: "PROTOBUF", references });
}
