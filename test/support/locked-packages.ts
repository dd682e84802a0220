/** Installs the packages of a lock file for a test. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { must } from '../../base/assert.ts';

export const NPM_FLAGS = ['--no-audit', '--no-fund', '--ignore-scripts', '--loglevel=error'];
const run = promisify(execFile);

export async function installLockedPackages(cwd: string): Promise<void> {
  // npm prefers this file to package-lock.json.
  const shrinkwrap = path.join(cwd, 'npm-shrinkwrap.json');
  fs.writeFileSync(shrinkwrap, await lockWithAddresses(cwd));
  // Tests run without NODE_EXTRA_CA_CERTS (`child-environment.ts`), but the registry may need it.
  const env = { NODE_EXTRA_CA_CERTS: process.env.REGISTRY_CA_CERTS, ...process.env };
  try {
    await run('npm', ['ci', '--include=dev', ...NPM_FLAGS], { cwd, env });
  } finally {
    fs.rmSync(shrinkwrap);
  }
}

/**
 * Returns a folder's lock file with the address of each archive in the configured registry. Without addresses, npm
 * downloads and parses the list of all versions of each package, which costs more than the rest of the installation.
 */
async function lockWithAddresses(cwd: string): Promise<string> {
  const { stdout } = await run('npm', ['config', 'get', 'registry'], { cwd });
  const registry = stdout.trim().replace(/\/$/u, '');
  const lock = JSON.parse(fs.readFileSync(path.join(cwd, 'package-lock.json'), 'utf8')) as {
    packages: Record<
      string,
      { name?: string; version: string; integrity?: string; resolved?: string }
    >;
  };
  for (const [folder, entry] of Object.entries(lock.packages)) {
    if (entry.integrity === undefined) continue;
    const name = entry.name ?? must(folder.split('node_modules/').at(-1));
    entry.resolved ??= `${registry}/${name}/-/${path.basename(name)}-${entry.version}.tgz`;
  }
  return JSON.stringify(lock);
}
