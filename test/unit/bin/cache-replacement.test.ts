/**
 * Checks when a start replaces the bytecode cache. Each start is a real process, because V8 also caches scripts in
 * memory. The script and its warm-up are small stand-ins for the real ones.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { must } from '../../../base/assert.ts';
import { buildKeyOf, cacheFileOf, readCache, writeCache } from '../../../src/bin/bytecode-cache.ts';
import { warmUpMarkerOf } from '../../../src/bin/cached-script.ts';
import { ROOT } from '../../support/project-root.ts';

const LOADER = JSON.stringify(pathToFileURL(path.join(ROOT, 'dist/src/bin/cached-script.js')));
const OTHER_FLAG = '--no-opt';

let dir = '';
let file = '';

async function evaluate(program: string, flags: readonly string[] = []): Promise<string> {
  const text = `import * as loader from ${LOADER}; const file = ${JSON.stringify(file)}; ${program}`;
  const args = [...flags, '--input-type=module', '--eval', text];
  return (await promisify(execFile)(process.execPath, args)).stdout.trim();
}

async function start(flags: readonly string[] = [], before = ''): Promise<void> {
  expect(await evaluate(`${before}; console.log(loader.exportsOfScript(file).sum)`, flags)).toBe(
    '42',
  );
}

async function isUsable(): Promise<boolean> {
  return (await evaluate('console.log(loader.runScript(file).isFromCache)')) === 'true';
}

function writeWarmUp(body = 'runScript(file).saveCache()'): void {
  fs.writeFileSync(
    path.join(dir, 'warm-up.js'),
    `import fs from 'node:fs';
    import { runScript } from ${LOADER};
    export function makeCache(file) { fs.appendFileSync(file + '.runs', '.'); ${body}; }`,
  );
}

function warmUpCount(): number {
  return fs.statSync(`${file}.runs`).size;
}

/** Changes V8's magic number, and keeps the file's own header valid. */
function makeRejected(): void {
  const source = fs.readFileSync(file);
  const cache = must(readCache(file, source));
  cache.bytecode.fill(0, 0, 4);
  writeCache(file, source, cache);
}

beforeEach(async () => {
  dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-cache-'));
  file = path.join(dir, 'script.cjs');
  fs.writeFileSync(file, '(function (exports) { exports.sum = 40 + 2; })');
  fs.writeFileSync(path.join(dir, 'package.json'), '{ "type": "module" }');
  writeWarmUp();
  await start();
});

afterEach(() => fs.rmSync(dir, { recursive: true, force: true }));

it.each([
  ['missing', () => fs.rmSync(cacheFileOf(file))],
  ['empty', () => fs.truncateSync(cacheFileOf(file), 0)],
  ['truncated', () => fs.truncateSync(cacheFileOf(file), 100)],
  [
    'damaged',
    () => fs.writeFileSync(cacheFileOf(file), fs.readFileSync(cacheFileOf(file)).fill(7, 90, 99)),
  ],
  ['stale', () => fs.writeFileSync(file, '(function (exports) { exports.sum = 41 + 1; })')],
  ['rejected by V8', makeRejected],
])('replaces a cache that is %s', async (_, spoil) => {
  spoil();
  await start();
  expect(await isUsable()).toBe(true);
  await start();
  expect(warmUpCount()).toBe(2);
});

it('leaves the cache alone when processes with different flags take turns', async () => {
  expect(await evaluate('console.log(loader.runScript(file).isFromCache)', [OTHER_FLAG])).toBe(
    'false',
  );
  for (const flags of [[OTHER_FLAG], [], [OTHER_FLAG], ['--max-old-space-size=300']])
    await start(flags);
  expect(warmUpCount()).toBe(1);
});

it('does not replace a replacement that V8 rejects too', async () => {
  for (let i = 0; i < 2; i++) {
    makeRejected();
    await start();
  }
  expect(warmUpCount()).toBe(2);
});

it('does not warm up in a directory that it cannot write', async () => {
  fs.truncateSync(cacheFileOf(file), 0);
  // Permissions do not stop root, so the write itself is made to fail.
  await start(
    [],
    `(await import('node:fs')).default.writeFileSync = () => { throw new Error('EROFS'); }`,
  );
  expect(warmUpCount()).toBe(1);
});

it('pauses after a warm-up that failed', async () => {
  fs.truncateSync(cacheFileOf(file), 0);
  writeWarmUp('throw new Error("ENOSPC")');
  await start();
  writeWarmUp();
  await start();
  expect(warmUpCount()).toBe(2);
  fs.utimesSync(warmUpMarkerOf(file), 1, 1);
  await start();
  expect(await isUsable()).toBe(true);
});

it('leaves one usable cache after concurrent starts', async () => {
  fs.truncateSync(cacheFileOf(file), 0);
  await Promise.all([start(), start(), start(), start()]);
  expect(await isUsable()).toBe(true);
  const caches = fs.readdirSync(dir).filter((name) => name.endsWith('.cache'));
  expect(caches).toEqual([path.basename(cacheFileOf(file))]);
});

it('has another key for each build of the same Node.js version', () => {
  const unshared = { node_shared: false };
  const withOptions = (options: object): NodeJS.ProcessConfig => ({
    ...process.config,
    variables: { ...process.config.variables, ...unshared, ...options },
  });
  const build = { versions: process.versions, config: withOptions({}), execPath: file };
  const builds = [
    build,
    { ...build, versions: { ...process.versions, v8: `${process.versions.v8}1` } },
    { ...build, config: withOptions({ v8_enable_pointer_compression: 1 }) },
    { ...build, execPath: process.execPath },
  ];
  expect(new Set(builds.map(buildKeyOf)).size).toBe(builds.length);
  expect(cacheFileOf(file)).toContain(buildKeyOf(process));
});
