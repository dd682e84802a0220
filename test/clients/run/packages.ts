/**
 * Installs the packages that the clients need: from npm for Node.js, from Debian for other languages, and a few
 * programs from conda-forge.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { must } from '../../../src/base/assert.ts';
import { ROOT } from '../../support/project-root.ts';
import type { Client } from './clients.ts';

export const FOLDER = path.join(ROOT, 'test/clients');
const run = promisify(execFile);

/** Installs the npm dependencies of a folder in `test/clients` if they are missing or the lock file has changed. */
export async function installNodePackages(folder = ''): Promise<void> {
  const [wanted, installed] = ['package-lock.json', 'node_modules/.package-lock.json'].map(
    (file) => fs.statSync(path.join(FOLDER, folder, file), { throwIfNoEntry: false })?.mtimeMs ?? 0,
  );
  if (must(wanted) <= must(installed)) return;
  const quiet = ['--no-audit', '--no-fund', '--ignore-scripts', '--loglevel=error'];
  await run('npm', ['ci', ...quiet], { cwd: path.join(FOLDER, folder) });
}

function condaPrefixOf({ name }: Client): string {
  return path.join(FOLDER, 'node_modules/.programs', name);
}

/** Returns undefined if a Debian or conda-forge package is not installed. An npm package must already be installed. */
export async function installedVersion(client: Client, name: string): Promise<string | undefined> {
  if (client.from === 'npm') {
    const file = path.join(FOLDER, client.folder ?? '', 'node_modules', name, 'package.json');
    return (JSON.parse(fs.readFileSync(file, 'utf8')) as { version: string }).version;
  }
  if (client.from === 'conda-forge') {
    const installed = path.join(condaPrefixOf(client), 'conda-meta');
    const files = fs.existsSync(installed) ? fs.readdirSync(installed) : [];
    const file = files.find((each) => each.startsWith(`${name}-`));
    return file?.slice(name.length + 1).split('-')[0];
  }
  try {
    const { stdout } = await run('dpkg-query', ['-W', '-f=${db:Status-Status} ${Version}', name]);
    // Extract the upstream version, without Debian's epoch and revision.
    return /^installed (?:\d+:)?(\d+(?:\.\d+)*)/u.exec(stdout)?.[1];
  } catch {
    return undefined;
  }
}

async function missingPackages(client: Client): Promise<string[]> {
  const missing: string[] = [];
  for (const name of client.packages) {
    if ((await installedVersion(client, name)) === undefined) missing.push(name);
  }
  return missing;
}

/**
 * Installs missing packages where the current user is able to. Returns the clients that still lack packages, with the
 * names of those packages.
 */
export async function installPackages(
  clients: readonly Client[],
): Promise<ReadonlyMap<Client, readonly string[]>> {
  for (const { from, folder } of clients) if (from === 'npm') await installNodePackages(folder);
  const missing = new Map<Client, readonly string[]>();
  for (const client of clients.filter(({ from }) => from !== 'npm')) {
    const names = await missingPackages(client);
    if (names.length > 0) missing.set(client, names);
  }
  const wanted = [...missing];
  const ofDebian = wanted.filter(([{ from }]) => from === 'debian');
  if (ofDebian.length > 0 && process.getuid?.() === 0) {
    await installFromDebian([...new Set(ofDebian.flatMap(([, names]) => names))]);
    for (const [client] of ofDebian) missing.delete(client);
  }
  for (const [client, names] of wanted.filter(([{ from }]) => from === 'conda-forge')) {
    if (await installFromCondaForge(client, names)) missing.delete(client);
  }
  return missing;
}

async function installFromDebian(names: readonly string[]): Promise<void> {
  process.stdout.write(`installing ${names.join(' ')}\n`);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  await run('apt-get', ['update'], { env });
  await run('apt-get', ['install', '-y', '--no-install-recommends', ...names], { env });
}

/** Returns false if micromamba is not installed. */
async function installFromCondaForge(client: Client, names: readonly string[]): Promise<boolean> {
  const prefix = condaPrefixOf(client);
  try {
    await run('micromamba', ['create', '-y', '-p', prefix, '-c', 'conda-forge', ...names]);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}
