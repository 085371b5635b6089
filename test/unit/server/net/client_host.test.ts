/** Addresses of clients, as Kafka tells and stores them. */
import { expect, test } from "bun:test";
import { addressBytes, addressOfBytes } from "../../../../engine/core/base/ip_address.ts";
import { clientHostOf } from "../../../../engine/server/net/client_host.ts";

test.each([
  ["127.0.0.1", "/127.0.0.1"],
  ["::1", "/0:0:0:0:0:0:0:1"],
  ["::", "/0:0:0:0:0:0:0:0"],
  ["2001:DB8::ff00:42:8329", "/2001:db8:0:0:0:ff00:42:8329"],
  ["2001:0db8:0000:0000:0000:ff00:0042:8329", "/2001:db8:0:0:0:ff00:42:8329"],
  ["fe80::", "/fe80:0:0:0:0:0:0:0"],
  ["::ffff:1.2.3.4", "/1.2.3.4"],
  ["64:ff9b::1.2.3.4", "/64:ff9b:0:0:0:0:102:304"],
])("%p is told as %p", (address, told) => {
  expect(clientHostOf(address)).toBe(told);
  expect(clientHostOf(addressOfBytes(addressBytes(address)))).toBe(told);
});
