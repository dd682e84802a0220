/**
 * Installs the packages that the clients need: from npm for Node.js, from Debian for other languages, and a few
 * programs from conda-forge.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { must } from '../../../base/assert.ts';
import { NPM_FLAGS, installLockedPackages } from '../../support/locked-packages.ts';
import { ROOT } from '../../support/project-root.ts';

export const FOLDER = path.join(ROOT, 'test/clients');
const run = promisify(execFile);

export interface Requirements {
  readonly name: string;
  /** `npm` packages come from a lock file in `test/clients`. `npm-prefix` packages have no lock file. */
  readonly from: 'npm' | 'npm-prefix' | 'debian' | 'conda-forge';
  /** For an `npm` client that is too large to install with the others: the folder that has its own `package.json`. */
  readonly folder?: string;
  /**
   * Packages to install, optionally with a version in the syntax of their package manager. The version of the first
   * one is reported.
   */
  readonly packages: readonly string[];
  /** Indirect `npm-prefix` dependencies that are replaced by an empty module. */
  readonly emptied?: readonly string[];
  /** Further flags for the installation of `npm-prefix` packages. */
  readonly npmFlags?: readonly string[];
}

/**
 * Installs the npm dependencies of a folder in `test/clients` if they are missing or the lock file has changed. Several
 * test files can do so at once, so each installs elsewhere, and the first to finish moves its result into place.
 */
export async function installNodePackages(folder = ''): Promise<void> {
  const target = path.join(FOLDER, folder);
  if (isInstalled(target)) return;
  const caches = path.join(ROOT, 'node_modules/.cache');
  fs.mkdirSync(caches, { recursive: true });
  using staging = fs.mkdtempDisposableSync(path.join(caches, 'install-'));
  for (const file of fs.globSync(['package.json', 'package-lock.json', '.npmrc'], { cwd: target }))
    fs.copyFileSync(path.join(target, file), path.join(staging.path, file));
  await installLockedPackages(staging.path);
  if (isInstalled(target)) return;
  fs.rmSync(path.join(target, 'node_modules'), { recursive: true, force: true });
  fs.renameSync(path.join(staging.path, 'node_modules'), path.join(target, 'node_modules'));
}

function isInstalled(folder: string): boolean {
  const [wanted, installed] = ['package-lock.json', 'node_modules/.package-lock.json'].map(
    (file) => fs.statSync(path.join(folder, file), { throwIfNoEntry: false })?.mtimeMs ?? 0,
  );
  return must(wanted) <= must(installed);
}

/** The directory of `npm-prefix` and conda-forge packages. */
export function prefixOf({ name }: Requirements): string {
  return path.join(ROOT, 'node_modules/.cache/clients', name);
}

/** Splits `pg@8.23.0` or `prefect=3.6.15` into the name and the version. */
function splitVersion(wanted: string): string[] {
  return wanted.split(/(?<!^)[@=]/u);
}

/** Returns undefined if the package is not installed. */
export async function installedVersion(
  client: Requirements,
  wanted: string,
): Promise<string | undefined> {
  const [name = ''] = splitVersion(wanted);
  if (client.from === 'npm' || client.from === 'npm-prefix') {
    const folder =
      client.from === 'npm' ? path.join(FOLDER, client.folder ?? '') : prefixOf(client);
    const file = path.join(folder, 'node_modules', name, 'package.json');
    if (!fs.existsSync(file)) return undefined;
    return (JSON.parse(fs.readFileSync(file, 'utf8')) as { version: string }).version;
  }
  if (client.from === 'conda-forge') {
    const installed = path.join(prefixOf(client), 'conda-meta');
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

async function missingPackages(client: Requirements): Promise<string[]> {
  const missing: string[] = [];
  for (const name of client.packages) {
    const installed = await installedVersion(client, name);
    const [, pinned = installed] = splitVersion(name);
    if (installed === undefined || installed !== pinned) missing.push(name);
  }
  return missing;
}

/**
 * Installs missing packages where the current user is able to. Returns the clients that still lack packages, with the
 * names of those packages.
 */
export async function installPackages(
  clients: readonly Requirements[],
): Promise<ReadonlyMap<Requirements, readonly string[]>> {
  for (const { from, folder } of clients) if (from === 'npm') await installNodePackages(folder);
  const missing = new Map<Requirements, readonly string[]>();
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
  for (const [client] of wanted.filter(([{ from }]) => from === 'conda-forge')) {
    if (await installFromCondaForge(client)) missing.delete(client);
  }
  for (const [client] of wanted.filter(([{ from }]) => from === 'npm-prefix')) {
    await installFromNpm(client);
    missing.delete(client);
  }
  return missing;
}

async function installFromNpm(client: Requirements): Promise<void> {
  const { packages, emptied = [], npmFlags = [] } = client;
  process.stdout.write(`installing ${packages.join(' ')}\n`);
  const cwd = prefixOf(client);
  fs.mkdirSync(cwd, { recursive: true });
  fs.writeFileSync(path.join(cwd, 'package.json'), '{ "private": true }');
  await run('npm', ['install', ...NPM_FLAGS, ...npmFlags, ...packages], { cwd });
  for (const name of emptied) {
    const folder = path.join(cwd, 'node_modules', name);
    fs.rmSync(folder, { recursive: true });
    fs.mkdirSync(folder);
    fs.writeFileSync(path.join(folder, 'index.js'), '');
  }
}

async function installFromDebian(names: readonly string[]): Promise<void> {
  process.stdout.write(`installing ${names.join(' ')}\n`);
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  await run('apt-get', ['update'], { env });
  // Debian starts the service of a package that it installs, unless this script refuses. An existing policy is kept.
  const policy = '/usr/sbin/policy-rc.d';
  const hasPolicy = fs.existsSync(policy);
  if (!hasPolicy) fs.writeFileSync(policy, '#!/bin/sh\nexit 101\n', { mode: 0o755 });
  try {
    await run('apt-get', ['install', '-y', '--no-install-recommends', ...names], { env });
  } finally {
    if (!hasPolicy) fs.rmSync(policy);
  }
}

/** Returns false if micromamba is not installed. */
async function installFromCondaForge(client: Requirements): Promise<boolean> {
  const prefix = prefixOf(client);
  try {
    const channel = ['--override-channels', '-c', 'conda-forge'];
    await run('micromamba', ['create', '-y', '-p', prefix, ...channel, ...client.packages]);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}
