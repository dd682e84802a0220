/** Tests that commits across ranges pay for messages by node, and for `forget` entries by batch. */
import { afterEach, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { Replica } from '../../cluster/replica/replica.ts';
import { OutcomeTable } from '../../cluster/replica/outcome-table.ts';
import { Transport } from '../../cluster/transport/transport.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';

afterEach(() => vi.restoreAllMocks());

const COMMITS = 5;

/** Commits in two ranges that another node leads. Returns the calls with each kind of request, and the entries. */
async function measure(shortcutsOff: readonly Shortcut[]): Promise<Record<string, number>> {
  const test = await Reshaping.start({ joining: 0, settings: { shortcutsOff } });
  for (const range of [LEFT, RIGHT]) await test.lead(range, 1);
  const client = await test.connect(3);
  const update = (id: number): Promise<unknown> =>
    test.setting.all(client, [`update t set n = 2 where id in (${id}, ${100 + id})`]);
  await update(50);
  await test.world.run(2000);
  const calls = vi.spyOn(Transport.prototype, 'call');
  const proposals = vi.spyOn(Replica.prototype, 'propose');
  const freed = vi.spyOn(OutcomeTable.prototype, 'free');
  for (let id = 1; id <= COMMITS; id++) expect(await update(id)).toEqual(['UPDATE 2']);
  await test.world.run(2000);
  const callsWith = (kind: string): number =>
    calls.mock.calls.filter(([, , body]) => {
      return (must([body].flat()[0]) as { kind?: string }).kind === kind;
    }).length;
  const counts = {
    prepare: callsWith('prepare'),
    resolve: callsWith('resolve'),
    forget: callsWith('forget'),
    forgetEntries: proposals.mock.calls.filter(([, { kind }]) => kind === 'forget').length,
  };
  // Two ranges with three replicas each.
  expect(freed).toHaveBeenCalledTimes(6 * COMMITS);
  expect(await test.sql(2, 'select count(*) from t where n = 2')).toBe('SELECT 1 12');
  return counts;
}

it('sends one message for all ranges of a node, and frees outcomes in batches', async () => {
  expect(await measure([])).toEqual({ prepare: 5, resolve: 5, forget: 1, forgetEntries: 2 });
});

it('sends every request alone without the shortcuts', async () => {
  const counts = await measure(['batched-requests', 'batched-decisions']);
  expect(counts).toEqual({ prepare: 10, resolve: 10, forget: 10, forgetEntries: 10 });
});
