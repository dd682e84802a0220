/** Generates docs/reference/waits.md. */
import { it } from 'vitest';
import { WAITS } from '../../../base/waits.ts';
import { expectPage, codeBlock, prose, table } from './page.ts';

const IN_CYCLE = { graph: 'detected', idle: 'idle', deadline: 'deadline', never: '' } as const;

it('docs/reference/waits.md is up to date', async () => {
  await expectPage('waits.md', {
    title: 'Waits',
    source: '`base/waits.ts`',
    blocks: [
      prose(`This query shows the waiting sessions of all nodes, and the sessions that block them. So does the console's
        Activity tab. A [trace](../guide/tracing.md) shows each wait of a transaction, with the sessions that blocked it
        when it began.`),
      codeBlock(
        'sql',
        'SELECT pid, wait_event, pg_blocking_pids(pid), query FROM pg_stat_activity WHERE wait_event IS NOT NULL;',
      ),
      table(
        [
          'trace event',
          '`wait_event_type`',
          '`wait_event`',
          'in a cycle',
          'the statement waits for',
        ],
        Object.entries(WAITS).map(([name, { type, event, inCycle, awaited }]) => [
          ...[name, type, event].map((each) => `\`${each}\``),
          IN_CYCLE[inCycle],
          awaited,
        ]),
      ),
      prose(`The column "in a cycle" says what happens if the awaited session waits for this one, directly or through
        others. A _detected_ wait takes part in deadlock detection. A session in an _idle_ wait counts as
        [idle](transactions.md#idle-sessions), and [its cycle is not broken](coord.md#cycles-of-locks). A wait with a
        _deadline_ ends after a few seconds. The other waits are for work that needs no client's lock.`),
      prose(`The blocker of \`coord lock\` is the session that took the lock, if it is still connected and has not taken 32
        further locks since. The lock itself belongs to a lease, which \`coord.locks\` shows, so ending that
        session does not release it. A node serves \`sequence\`, \`object id\`
        and \`coord lease\` for many sessions at once, so only the views name their blockers, and a trace does not.`),
      prose(`A wait for a timer, a node or a resource has no blocking session. A statement that waits for its own
        client shows \`ClientRead\` or \`ClientWrite\`. Round trips and syncs appear only in a trace. The page on
        [transactions](transactions.md) says when locks, reservations and turns end.`),
    ],
  });
});
