// Loads a library outside the sandbox of a test runner. Jest's `require` cannot load an ES module, which chevrotain
// always is, and msgpackr under jsdom. The library's objects then belong to another realm, so they must not reach a
// test.
const path = require('node:path');
const vm = require('node:vm');

const host = vm.runInThisContext('globalThis');
const hostRequire = host.process.getBuiltinModule('node:module').createRequire(__filename);

/** `file` is a path from the library's main file to the one that is loaded in its place. */
exports.requireInHost = (name, file = '') => {
  const replaced = host.Uint8Array;
  // Vitest's jsdom replaces this class, and msgpackr would then not recognize a `Buffer` as bytes.
  host.Uint8Array = Object.getPrototypeOf(Buffer.prototype).constructor;
  try {
    return hostRequire(path.join(hostRequire.resolve(name), file));
  } finally {
    host.Uint8Array = replaced;
  }
};
