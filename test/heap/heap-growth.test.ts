/** A node's heap must not grow with the number of objects and sessions that it has seen. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { ROOT } from '../support/project-root.ts';

const ROUNDS = process.env['HEAP_ROUNDS'] ?? '3';
/** For all rounds together, so a longer run finds smaller leaks. It allows for hash tables that change their capacity. */
const GROWTH_BYTES_MAX = 64 << 10;

it('frees dropped objects and ended sessions on all nodes', { timeout: 900_000 }, async () => {
  const main = path.join(ROOT, 'test/heap/main.ts');
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--min-semi-space-size=16',
    main,
    ROUNDS,
  ]);
  const { bytes } = JSON.parse(stdout) as { bytes: number };
  expect(bytes, stdout).toBeLessThan(GROWTH_BYTES_MAX);
});
