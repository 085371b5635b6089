// The declarations are in millrace.d.cts: an ES module can import those of CommonJS, but not the reverse.
export * from "./millrace.cjs";
