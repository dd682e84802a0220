// Ends the process with one line if Node.js is too old. Every entry point imports this first. It is plain JavaScript,
// because setup.mjs imports it on versions that cannot run TypeScript.
import process from 'node:process';

// 26.14 is the first version with `zlib.crc32c`. `engines` in package.json has the same number.
const [major, minor] = process.versions.node.split('.').map(Number);
if (major < 26 || (major === 26 && minor < 14)) {
  process.stderr.write(
    `quorate: Node.js 26.14 or newer is required, but this is ${process.version}\n`,
  );
  process.exit(1);
}
