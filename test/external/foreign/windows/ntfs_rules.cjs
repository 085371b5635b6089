// Preloaded into Node.js: makes node:fs refuse what Windows refuses and wine allows. It knows only this process's files.
const fs = require("node:fs");
const { resolve, sep } = require("node:path");

/** The path of each open descriptor. */
const open = new Map();
const real = { ...fs };
const keyOf = (path) => resolve(String(path)).toLowerCase();
const refusal = (syscall, path) => Object.assign(new Error(`EPERM: ${syscall} ${path}`), { code: "EPERM", syscall });

fs.openSync = (path, ...rest) => {
  const fd = real.openSync(path, ...rest);
  open.set(fd, keyOf(path));
  return fd;
};

for (const name of ["close", "closeSync"]) {
  fs[name] = (fd, ...rest) => {
    open.delete(fd);
    return real[name](fd, ...rest);
  };
}

// A folder with an open file cannot be renamed, and an open file cannot be replaced.
fs.renameSync = (from, to) => {
  const [source, target] = [keyOf(from), keyOf(to)];
  if ([...open.values()].some((path) => path.startsWith(source + sep) || path === target)) throw refusal("rename", from);
  real.renameSync(from, to);
  for (const [fd, path] of open) if (path === source) open.set(fd, target);
};

// An open file can be deleted, and its name is free at once.
fs.unlinkSync = (path) => {
  real.unlinkSync(path);
  for (const [fd, held] of open) if (held === keyOf(path)) open.delete(fd);
};

for (const name of ["fsync", "fsyncSync", "fdatasync", "fdatasyncSync"]) {
  fs[name] = (fd, ...rest) => {
    if (real.fstatSync(fd).isDirectory()) throw refusal("fsync", open.get(fd));
    return real[name](fd, ...rest);
  };
}
