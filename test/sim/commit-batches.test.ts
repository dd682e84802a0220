/** Tests that commits across ranges pay for `forget` entries by batch. */
import { afterEach, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Shortcut } from '../../base/shortcuts.ts';
import { RangeSender } from '../../cluster/gateway/routing/range-sender.ts';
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

it('frees outcomes in batches', async () => {
  expect(await measure([])).toEqual({ prepare: 10, resolve: 10, forget: 2, forgetEntries: 2 });
});

it('frees each outcome alone without the shortcut', async () => {
  const counts = await measure(['batched-decisions']);
  expect(counts).toEqual({ prepare: 10, resolve: 10, forget: 10, forgetEntries: 10 });
});

it('does not abort a commit for a schema change whose decision is delayed', async () => {
  const test = await Reshaping.start({ joining: 0 });
  // The right range has this table, and also a schema fence of `t`.
  await test.sql(1, 'create table copies (id int primary key)');
  for (const range of [LEFT, RIGHT]) await test.lead(range, 1);
  const client = await test.connect(1);
  const copy = (id: number): string =>
    `begin; select n from t where id = 1; insert into copies values (${id}); commit`;
  // The splits have put the clocks ahead. Until that ends, a read proposes a read ceiling, and the decision with it.
  await test.world.run(3000);
  await test.setting.all(client, [copy(1)]);
  const counts = await test.setting.counted(1, async () => {
    await client.run('alter table t add column extra int');
    expect(await client.run(copy(2))).toMatch(/COMMIT$/);
  });
  expect(counts).toMatchObject({ txnRetries: 0, txnsReplayed: 0 });
});

it('lets NOWAIT wait for the delayed decision of a slow commit', async () => {
  const test = await Reshaping.start({ joining: 0 });
  for (const range of [LEFT, RIGHT]) await test.lead(range, 1);
  const client = await test.connect(1);
  const lock = 'select n from t where id = 1 for update nowait';
  await test.setting.all(client, [lock]);
  const held: (() => void)[] = [];
  const send = Reflect.get(RangeSender.prototype, 'send');
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  sending.mockImplementation(function (this: RangeSender, to, request, options) {
    const go = (): ReturnType<typeof send> => send.call(this, to, request, options);
    if (request.kind !== 'resolve') return go();
    return new Promise<void>((resolve) => held.push(resolve)).then(go);
  });
  await test.setting.all(client, ['update t set n = 2 where id in (1, 101)']);
  await test.world.run(600);
  for (const go of held) go();
  await test.world.run(1);
  expect(await test.setting.all(client, [lock])).toEqual(['SELECT 1 2']);
});
