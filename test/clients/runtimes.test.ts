/**
 * Runs the packed `quorate/testing` with other test runners and environments. Each must see exactly what plain Node.js
 * sees.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ROOT } from '../support/project-root.ts';
import { FOLDER, installNodePackages } from './run/packages.ts';

const INSTALL_MS = 300_000;
/** Ends a probe that hangs, because fake timers also stop the timeout of its runner. */
const PROBE_MS = 60_000;
const NODE = process.execPath;
const VITEST = [
  NODE,
  'node_modules/vitest/vitest.mjs',
  'run',
  'with-vitest',
  '--environment=jsdom',
];
const JEST = [NODE, 'node_modules/jest/bin/jest.js', 'with-jest', '--no-watchman', '--config'];
const run = promisify(execFile);

const SAVE = `
  const cluster = await (await import('quorate/testing')).createCluster({ nodes: 1 });
  await cluster.query('CREATE TABLE saved AS SELECT now() AS at');
  await cluster.saveImage('shared.image');`;

let project = '';
let expected: Record<string, unknown> = {};
let probeCount = 0;

async function probe([program = '', ...args]: readonly string[]): Promise<Record<string, unknown>> {
  const output = path.join(project, `probe-${probeCount++}.json`);
  const env = {
    ...process.env,
    PROBE_OUTPUT: output,
  };
  await run(program, args, { cwd: project, env, timeout: PROBE_MS });
  return JSON.parse(fs.readFileSync(output, 'utf8')) as Record<string, unknown>;
}

function jest(testEnvironment: string, fakeTimers: object): string[] {
  const config = { testEnvironment, fakeTimers, transform: {}, testRegex: 'spec\\.cjs$' };
  return [...JEST, JSON.stringify({ ...config, cacheDirectory: '<rootDir>/cache' })];
}

beforeAll(async () => {
  await installNodePackages('runtimes');
  project = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-runtimes-')));
  const [folder, modules] = [path.join(FOLDER, 'runtimes'), path.join(project, 'node_modules')];
  fs.cpSync(folder, project, { recursive: true, filter: (file) => !file.endsWith('node_modules') });
  fs.mkdirSync(path.join(modules, 'quorate'), { recursive: true });
  const flags = ['--ignore-scripts', '--silent', '--pack-destination', project];
  const archive = (await run('npm', ['pack', ...flags], { cwd: ROOT })).stdout.trim();
  await run('tar', ['xzf', archive, '--strip-components=1', '-C', 'node_modules/quorate'], {
    cwd: project,
  });
  const { dependencies } = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8'));
  const link = (from: string, name: string): void => {
    fs.mkdirSync(path.dirname(path.join(modules, name)), { recursive: true });
    fs.symlinkSync(path.join(from, 'node_modules', name), path.join(modules, name));
  };
  for (const name of [...Object.keys(dependencies), 'pg']) link(ROOT, name);
  for (const name of ['jest', 'jest-environment-jsdom', 'vitest']) link(folder, name);
  await run(NODE, ['--input-type=module', '--eval', SAVE], { cwd: project });
  expected = await probe([NODE, 'node.mjs']);
}, INSTALL_MS);

afterAll(() => fs.rmSync(project, { recursive: true, force: true }));

it('plain Node.js fails only the statements that must fail', () => {
  expect(Object.values(expected).filter((each) => typeof each === 'string')).toEqual([
    '57014',
    '23514',
    expect.stringContaining('the invariant does not hold'),
  ]);
  expect(expected).toMatchObject({
    latin9: { text: '€' },
    clocks: [{ agree: true }],
    values: [[{ day: '2000-01-02T00:00:00.000Z', bytes: { data: [1, 2] } }], true, true],
    driver: [{ count: '8' }],
    races: [{ kind: 'lost update', table: 'counter' }],
  });
});

it.each([
  ['vitest with jsdom and fake timers', VITEST],
  ['vitest with jsdom and fake timers in a VM context', [...VITEST, '--pool=vmThreads']],
  ['Jest with jsdom and fake timers', jest('jsdom', { enableGlobally: true, now: 1e12 })],
  ['Jest with legacy fake timers', jest('node', { enableGlobally: true, legacyFakeTimers: true })],
  ['node:test with mock timers', [NODE, 'node-mock.mjs']],
])('%s', async (_, command) => {
  expect(await probe(command)).toEqual(expected);
});
