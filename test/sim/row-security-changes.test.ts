/** Tests that a transaction never reads a table under two versions of its row security. */
import { expect, it } from 'vitest';
import { Setting } from './setting.ts';

const TABLE = `CREATE ROLE tenant; CREATE TABLE doc (id int PRIMARY KEY); CREATE TABLE other (id int);
  INSERT INTO doc VALUES (1), (2), (3); GRANT SELECT ON doc, other TO tenant;
  ALTER TABLE doc ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON doc USING (id < 3)`;
const COUNT = 'SELECT count(*) FROM doc';

it.each([
  ['ALTER TABLE doc DISABLE ROW LEVEL SECURITY', COUNT, '40001'],
  ['ALTER POLICY own ON doc USING (id < 2)', COUNT, '40001'],
  ['ALTER TABLE doc ADD note text', COUNT, 'SELECT 1 2'],
  // The block is replayed at a newer snapshot, because its first result does not depend on the policy.
  ['ALTER POLICY own ON doc USING (id < 2)', 'SELECT count(*) FROM other', 'SELECT 1 1'],
])('"%s" after "%s" gives the next count %s', async (change, first, expected) => {
  const at = await Setting.start(1);
  const reader = await at.world.settle(at.connect(at.others[0]));
  const owner = await at.world.settle(at.connect(at.others[1]));
  await at.all(owner, [TABLE]);
  await at.all(reader, ['SET ROLE tenant', 'BEGIN', first]);
  await at.all(owner, [change]);
  expect(await at.all(reader, [COUNT])).toEqual([expected]);
});
