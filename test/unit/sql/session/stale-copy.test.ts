/** Checks that CREATE TABLE AS takes its columns and its rows from the same version of its source. */
import { expect, it } from 'vitest';
import { harnessOver, linesOf, makeHarness } from '../../../support/sql-harness.ts';

it.each([
  ['', ['{"b":2}']],
  ['WITH NO DATA', []],
])('omits a column that another node has dropped %s', async (clause, rows) => {
  const node = makeHarness();
  const session = await node.open();
  await linesOf(session, 'CREATE TABLE source (a int, b int); INSERT INTO source VALUES (1, 2)');
  await linesOf(session, 'TABLE source');
  await linesOf(await harnessOver(node.kv, node.time).open(), 'ALTER TABLE source DROP a');
  await linesOf(session, `CREATE TABLE copy AS TABLE source ${clause}`);
  expect(await linesOf(session, 'SELECT to_json(copy) FROM copy')).toEqual(rows);
  await expect(linesOf(session, 'SELECT a FROM copy')).rejects.toThrow('does not exist');
});
