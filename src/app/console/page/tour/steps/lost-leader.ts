/** The fifth step of the tour: a leader is killed in the middle of a money transfer's two-phase commit. */
import type { Bank } from '../bank.ts';
import { expectMoney, setMoney, whenSettled } from '../bank.ts';
import type { Guide } from '../guide.ts';
import { leaderAfter } from '../observations.ts';

export async function lostLeader(guide: Guide, bank: Bank): Promise<void> {
  const { table, ada, zoe } = bank;
  guide.show([ada, zoe]);
  const { leader, followers } = await whenSettled(guide, ada);
  const [other, gateway] = followers;
  await guide.prepare(gateway, `ALTER RANGE ${zoe} TRANSFER LEADER TO ${other}`);
  await whenSettled(guide, zoe);
  guide.narrate(
    `Ada sends Zoe 30. Their rows are in different ranges, so the transaction uses two-phase commit: each range writes a prepare record to its own Raft log.`,
  );
  await guide.run(gateway, 'BEGIN');
  await guide.run(gateway, `SELECT * FROM ${table} WHERE name IN ('ada', 'zoe') FOR UPDATE`);
  await guide.run(gateway, setMoney(bank, 'money - 30'));
  await guide.run(gateway, setMoney(bank, 'money + 30', 'zoe'));
  await guide.until('the transaction to lock both rows', ({ transactions }) =>
    transactions.some(({ ranges }) =>
      [ada, zoe].every((id) => ranges.some(({ range, locks }) => range === id && locks > 0)),
    ),
  );
  guide.narrate(
    `The transaction holds a lock in each range. During COMMIT, node ${leader}, the leader of Ada’s range, will be killed just after it sends the prepare record to its followers.`,
    'seen',
  );
  await guide.waitForUser();
  const { term } = await whenSettled(guide, ada);
  await guide.injectFault({ kind: 'killAtVote', range: ada });
  const commit = guide.attempt(gateway, 'COMMIT');
  commit.catch(() => undefined);
  const next = await guide.until(
    'the leader to be killed and a new leader to be elected',
    (snapshot) =>
      snapshot.nodes.some(({ state }) => state === 'down') && leaderAfter(snapshot, ada, term),
  );
  guide.narrate(
    `The old leader is down, and node ${next.node} now leads range ${ada}. The outcome depends on whether its log has the prepare record.`,
    'seen',
  );
  const { error } = await commit;
  const rows = await guide.run(gateway, `SELECT * FROM ${table} ORDER BY name`);
  const [left = 0, right = 0] = rows.map(({ money }) => Number(money));
  expectMoney(left + right, 200);
  if (error?.code !== '40003') expectMoney(left, error === undefined ? 70 : 100);
  guide.narrate(
    left === 70
      ? 'The prepare record survived, so the transaction committed atomically in both ranges. The balances are 70 and 130.'
      : 'The prepare record was lost with the leader, so the transaction aborted in both ranges. The balances are still 100 and 100.',
    'seen',
  );
  await guide.waitForUser();
}
