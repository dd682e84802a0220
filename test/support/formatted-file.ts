/** Writes a generated file in the project's format. */
import { execSync } from 'node:child_process';
import fs from 'node:fs';
import { ROOT } from './project-root.ts';

export function writeFormatted(file: string, text: string): void {
  fs.writeFileSync(file, text);
  // On Windows, npm needs a shell.
  execSync(`npm run --silent format -- "${file}"`, { cwd: ROOT });
}
