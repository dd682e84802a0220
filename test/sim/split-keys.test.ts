/** Checks that a range never begins at a row's key, where the table's schema fence is stored. */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

it('a split of a primary index that is rolled back does not collide with a later index', async () => {
  const at = await Setting.start(1, {}, 1);
  const client = await at.world.settle(at.connect(1));
  // The integer 1 is encoded like `true` followed by the end of a row key, and both indexes get the same id.
  const results = await at.all(client, [
    'CREATE TABLE t (id int PRIMARY KEY, flag bool)',
    'BEGIN',
    'TRUNCATE t',
    'ALTER TABLE t SPLIT AT VALUES (1)',
    'ROLLBACK',
    'ALTER TABLE t ADD UNIQUE (flag)',
    'INSERT INTO t VALUES (1, true)',
    'SELECT id FROM t WHERE flag = true',
  ]);
  expect(results.slice(-2)).toEqual(['INSERT 0 1', 'SELECT 1 1']);
});
