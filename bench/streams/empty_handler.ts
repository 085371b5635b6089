/** Reads each body and stores nothing: what the runtime's HTTP server costs by itself. Takes the port. */
const headers = { "stream-next-offset": "00000000_0_0000000000000000", "x-content-type-options": "nosniff" };

Bun.serve({
  hostname: "127.0.0.1",
  port: Number(process.argv[2]),
  async fetch(request: Request): Promise<Response> {
    await request.arrayBuffer();
    return new Response(null, { status: request.method === "PUT" ? 201 : 204, headers });
  },
});
console.log("listening");
