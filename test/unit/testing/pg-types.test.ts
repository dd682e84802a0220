/**
 * `quorate/testing` parses results with the parsers of `pg` if the application has loaded it, and otherwise with its
 * own `pg-types`. Both must give the same values. For example, version 4 of `pg-types` returns a `date` as a string.
 */
import { createRequire } from 'node:module';
import { expect, it, onTestFinished } from 'vitest';
import { createCluster } from '../../../src/testing/index.ts';

const load = createRequire(import.meta.url);

function pinnedBy(manifest: string): string | undefined {
  return (load(manifest) as { dependencies: Record<string, string> }).dependencies['pg-types'];
}

it('pg-types has the version that pg pins', () => {
  expect(pinnedBy('../../../package.json')).toBe(pinnedBy('pg/package.json'));
});

// This file does not load `pg`. Another file of the same worker may have, but then the versions are equal.
it('a date is returned as a Date', async () => {
  const db = await createCluster({ time: 'virtual' });
  onTestFinished(() => db.close());
  const { rows } = await db.query("SELECT date '2020-02-29' AS day");
  expect(rows).toEqual([{ day: new Date(2020, 1, 29) }]);
});
