// The declarations are in testing.d.cts: an ES module can import those of CommonJS, but not the reverse.
export * from "./testing.cjs";
