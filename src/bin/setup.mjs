// Makes a fresh clone runnable: installs the locked packages and builds, each only if its inputs have changed. It is
// plain JavaScript, so that an old Node.js gets as far as the check of its version. For the same reason, it must not
// import a newer function by name.
import './entries/require-node.mjs';
import { execSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';

const INSTALLED = 'node_modules/.package-lock.json';
/** The last file that the build writes. */
const BUILT = 'dist/src/app/console/page/replay.js';
const SOURCES = ['{base,src,sql,storage,cluster,bench}/**', '*.json', 'rolldown.config.ts'];

process.chdir(path.join(import.meta.dirname, '../..'));
if (newest('package-lock.json') > newest(INSTALLED)) {
  run(
    'installing packages',
    'npm install --no-save --include=dev --no-audit --no-fund --loglevel=error',
  );
}
if (newest(SOURCES) > newest(BUILT)) {
  run('building', 'node node_modules/rolldown/bin/cli.mjs --config --silent');
}

/** Returns the latest modification time of the matching files and folders, or 0 if there is none. */
function newest(patterns) {
  return Math.max(0, ...fs.globSync(patterns).map((file) => fs.statSync(file).mtimeMs));
}

/** Uses a shell, because on Windows npm is a batch file. */
function run(activity, command) {
  process.stderr.write(`quorate: ${activity} ...\n`);
  try {
    execSync(command, { stdio: ['ignore', 2, 2] });
  } catch {
    process.stderr.write(`quorate: "${command}" failed\n`);
    process.exit(1);
  }
}
