/** A Protobuf schema whose map comes before its nested messages, and the ways in which readers count them. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { SystemClock } from "../../../engine/io/clock.ts";
import { RegistryClient } from "../../../engine/tools/client/registry/registry_client.ts";
import type { Rest } from "./rest.ts";
import { protobuf } from "./schemas.ts";

export const PROTOBUF = { schemaType: "PROTOBUF" };

const event = (map: string) => `syntax = "proto3"; message Event { ${map} message Deposit {} message Withdrawal {} }`;
export const COLLAPSED = event("map<string, string> labels = 1;");
export const SPELLED_OUT = event(`repeated LabelsEntry labels = 1;
  message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }`);

const parsed = (base64: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));

/** As a generated class has it. */
export function descriptorOf(text: string): string {
  const file = Object.assign(parsed(protobuf(text).serializedText()), { name: "event.proto" });
  return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64");
}

export async function indexesOfDeposit(rest: Rest, id: number) {
  const served = async (query: string): Promise<string> => (await rest.get(`/schemas/ids/${id}${query}`)).schema;
  const client = new RegistryClient(
    async (path, query) => ({ status: 200, body: JSON.stringify(await rest.get(`${path}?${query}`)) }),
    new SystemClock(),
  );
  return {
    java: (await served("")).match(/message \w+/g)!.indexOf("message Deposit") - 1,
    descriptor: parsed(await served("?format=serialized")).messageType[0]!.nestedType.findIndex(
      ({ name }) => name === "Deposit",
    ),
    consume: (await client.schemaById({ id })).schema.encode("{}", "Event.Deposit")[2]! / 2,
  };
}
