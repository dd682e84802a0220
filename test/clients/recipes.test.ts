/**
 * Runs the recipes in examples/recipes as a user would: in a project of their own, with the built library and pinned
 * versions of the ORMs.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import process from 'node:process';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { ROOT } from '../support/project-root.ts';
import { FOLDER, installNodePackages } from './run/packages.ts';

const INSTALL_MS = 300_000;
const ORMS = ['drizzle', 'kysely', 'prisma'];
const ENVIRONMENT = {
  ...process.env,
  NO_COLOR: '1',
  // Prisma must neither report its use nor download its migration engine, which `generate` does not need.
  CHECKPOINT_DISABLE: '1',
  PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
};

let project = '';

/** Runs Node.js in the project, and returns its output. A driver that ignores the pool finds no server. */
function node(...args: string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const env = { ...ENVIRONMENT, PGHOST: project };
    execFile(process.execPath, args, { cwd: project, env }, (error, stdout) => {
      if (error === null) resolve(stdout);
      else reject(new Error(error.message + stdout));
    });
  });
}

beforeAll(async () => {
  await installNodePackages('recipes');
  project = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-recipes-'));
  const copy = (from: string, to: string): void =>
    fs.cpSync(path.join(ROOT, from), path.join(project, to), { recursive: true });
  const link = (modules: string, name: string): void =>
    fs.symlinkSync(path.join(modules, name), path.join(project, 'node_modules', name));
  copy('examples/recipes', '.');
  for (const file of ['package.json', 'orms.test.mjs']) copy(`test/clients/recipes/${file}`, file);
  for (const file of ['package.json', 'dist']) copy(file, `node_modules/quorate/${file}`);
  const modules = path.join(FOLDER, 'recipes/node_modules');
  for (const name of fs.readdirSync(modules)) if (!name.startsWith('.')) link(modules, name);
  link(path.join(ROOT, 'node_modules'), 'vitest');
  fs.symlinkSync(
    path.join(ROOT, 'node_modules'),
    path.join(project, 'node_modules/quorate/node_modules'),
  );
  await node('node_modules/prisma/build/index.js', 'generate');
}, INSTALL_MS);

afterAll(() => fs.rmSync(project, { recursive: true, force: true }));

it('the recipes have no type errors in strict mode', async () => {
  const compilerOptions = {
    strict: true,
    skipLibCheck: true,
    module: 'nodenext',
    allowImportingTsExtensions: true,
  };
  fs.writeFileSync(path.join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  expect(await node(path.join(ROOT, 'node_modules/typescript/bin/tsc'), '--noEmit')).toBe('');
});

it(
  'the vitest recipes pass, and the ORMs work in forks and in explore',
  async () => {
    const files = [...ORMS.map((orm) => `${orm}/vitest.test.ts`), 'orms.test.mjs'];
    const output = await node(
      'node_modules/vitest/vitest.mjs',
      'run',
      '--no-isolate',
      '--maxWorkers=1',
      '--testTimeout=60000',
      '--hookTimeout=60000',
      ...files,
    );
    expect(output).toContain('Test Files  4 passed (4)');
  },
  INSTALL_MS,
);

it('the recipe with an image migrates only when the migrations have changed', async () => {
  const savedAt = async (): Promise<number> => {
    const args = ['run', '--config', 'image/vitest.config.ts', '--testTimeout=60000'];
    expect(await node('node_modules/vitest/vitest.mjs', ...args)).toContain('Tests  2 passed (2)');
    return fs.statSync(path.join(project, 'node_modules/.cache/quorate.image')).mtimeMs;
  };
  const first = await savedAt();
  expect(await savedAt()).toBe(first);
  fs.appendFileSync(path.join(project, 'drizzle/migrations/0000_accounts.sql'), '-- changed\n');
  expect(await savedAt()).not.toBe(first);
});

it.each(ORMS)('the node:test recipe for %s passes', async (orm) => {
  const output = await node('--test-reporter=tap', `${orm}/node.test.ts`);
  expect(output).toMatch(/^# pass 2\n# fail 0$/m);
});

it('the manual quotes the recipes exactly', () => {
  const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');
  const quotes = [...read('docs/guide/testing-your-app.md').matchAll(/```ts\n([^]+?)```/g)];
  const files = ['drizzle/vitest.test.ts', 'image/global-setup.ts', 'image/vitest.test.ts'];
  for (const [i, file] of files.entries())
    expect(read(`examples/recipes/${file}`)).toContain(quotes[i]?.[1]);
});
