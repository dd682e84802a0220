/** Finds the directory of the installed npm package. */
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

/** Returns the directory that contains package.json, whether running from the sources or from dist/. */
export function packageRoot(): string {
  let dir = path.dirname(fileURLToPath(import.meta.url));
  while (!fs.existsSync(path.join(dir, 'package.json'))) dir = path.dirname(dir);
  return dir;
}

/** Returns the path of the built `quorate` program. */
export function programPath(): string {
  return path.join(packageRoot(), 'dist/src/bin/quorate.js');
}
