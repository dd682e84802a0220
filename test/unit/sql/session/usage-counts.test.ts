/** Checks that the counts behind `pg_stat_user_tables` are charged to the SQL budget. */
import { expect, it } from 'vitest';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import { UsageCounts } from '../../../../sql/statistics/usage-counts.ts';

it('charges the counts of a table until it is dropped', async () => {
  const memory = new NodeMemory(1_000_000);
  const usage = new UsageCounts({ wallMs: () => 0 }, memory);
  for (let id = 20_000; id < 21_000; id++) usage.addRows(usage.ofDatabase(1), id, 'insert', 1);
  expect(memory.take(900_000)).toBe(false);
  await usage.forgetDroppedTables(
    () => false,
    () => Promise.resolve(undefined),
  );
  expect(memory.freeBytes).toBe(1_000_000);
});
