/** An INSERT that takes no lock does not make a schema change wait. Its transaction must still see its own rows. */
import { describe, expect, it } from 'vitest';
import { Setting } from './setting.ts';

describe.each(['TRUNCATE t', 'ALTER TABLE t ALTER v TYPE bigint'])('across %s', (change) => {
  it('a transaction sees the row that it inserted before', async () => {
    const at = await Setting.start(1);
    const one = await at.world.settle(at.connect(at.leader));
    const other = await at.world.settle(at.connect(at.others[0]));
    await at.all(one, ['CREATE TABLE t (v int)', 'BEGIN', 'INSERT INTO t VALUES (7)']);
    await at.all(other, [change]);
    expect(await at.all(one, ['SELECT v FROM t', 'COMMIT'])).toEqual(['SELECT 1 7', 'COMMIT']);
    expect(await at.all(other, ['SELECT v FROM t'])).toEqual(['SELECT 1 7']);
  });
});
