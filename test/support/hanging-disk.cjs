/**
 * Preloaded into a node. While the file that `HANG_FILE` names exists, writes in the thread pool do not start. Blocking
 * writes and syncs take a few milliseconds then, which makes the node move them to the pool.
 */
const fs = require('node:fs');

const isHanging = () => fs.existsSync(process.env.HANG_FILE);

for (const name of ['write', 'fdatasync']) {
  const [inPool, blocking] = [fs[name], fs[`${name}Sync`]];
  fs[name] = (...args) => (isHanging() ? setTimeout(() => fs[name](...args), 50) : inPool(...args));
  fs[`${name}Sync`] = (...args) => {
    if (isHanging()) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    return blocking(...args);
  };
}
