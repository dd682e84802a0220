/**
 * Keeps the work of typical application statements from growing. The table has, for one execution of each: the rows
 * returned, the rows and index entries read, the data that came from other nodes, the requests to ranges, those that
 * went to another node, the Raft entries and the plans built. After an improvement, update it with `vitest -u`.
 */
import { expect, it } from 'vitest';
import { countWork } from './application-statements.ts';

it('application statements do the recorded amount of work', async () => {
  await expect(await countWork()).toMatchFileSnapshot('statement-work.txt');
});
