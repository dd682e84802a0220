/** Finds the directory of the installed npm package. */
import fs from 'node:fs';
import path from 'node:path';

/** Returns the directory that contains dist/, whether running from the sources or from there. */
export function packageRoot(): string {
  let dir = import.meta.dirname;
  while (!fs.existsSync(path.join(dir, 'package.json'))) dir = path.dirname(dir);
  // dist has a package.json of its own, which declares its module type.
  return fs.existsSync(path.join(dir, 'chunks')) ? path.dirname(dir) : dir;
}

/** Returns the path of the built `quorate` program. */
export function programPath(): string {
  return path.join(packageRoot(), 'dist/src/bin/quorate.js');
}
