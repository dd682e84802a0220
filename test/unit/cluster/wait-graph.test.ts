/** Cycles, victims and idle times in the gateways' waits-for graph. */
import { expect, test } from 'vitest';
import type { TxnId } from '../../../base/ids.ts';
import {
  blockerIdleTimes,
  findCycles,
  graphOf,
} from '../../../cluster/gateway/locks/wait-graph.ts';
import type { LockWaits } from '../../../cluster/protocol/replies.ts';
import { SEAL_WAIT } from '../../../cluster/protocol/seals.ts';

function wait(waiter: string, holder: string, harm?: number): LockWaits {
  return { waiters: [waiter as TxnId], holders: [holder as TxnId], harm };
}

test.each([
  ['the least harm', 1, 3, 'abc'],
  ['the youngest of equal harm', 2, 2, 'bca'],
])('among the waiters for reservations, the victim is %s', (_, ofA, ofB, cycle) => {
  const reservationWaits = [wait('a', 'b', ofA), wait('b', 'c', ofB)];
  const cycles = findCycles([{ waits: [wait('c', 'a')], reservationWaits, aliases: [] }]);
  expect(cycles.map((each) => each.members.join(''))).toEqual([cycle]);
});

test.each([
  ['the younger one releases its seals', [], 'b'],
  ['one in its COMMIT keeps them', ['b'], 'a'],
])('if two blocks wait for the seals of each other, %s', (_, committing, victim) => {
  const reservationWaits = [wait('a', 'b', SEAL_WAIT), wait('b', 'a', SEAL_WAIT)];
  const report = { waits: [], reservationWaits, aliases: [], committing: committing as TxnId[] };
  expect(findCycles([report]).map(({ members, remedy }) => [members[0], remedy])).toEqual([
    [victim, 'unseal'],
  ]);
});

test('a cycle of a seal and a row lock aborts no transaction', () => {
  const report = {
    waits: [wait('a', 'b')],
    reservationWaits: [wait('b', 'a', SEAL_WAIT)],
    aliases: [],
  };
  expect(findCycles([report])).toMatchObject([{ members: ['a', 'b'], remedy: 'unseal' }]);
});

test.each(['p', 'q'])(
  'finds a cycle through the parallel transaction %s of a session',
  (blocked) => {
    const aliases = ['p', 'q'].map((id) => ['s' as TxnId, id as TxnId] as const);
    const waits = [
      wait('a', 's'),
      ...aliases.map(([, id]) => wait(id, id === blocked ? 'a' : 'x')),
    ];
    expect(findCycles([{ waits, reservationWaits: [], aliases }])).toMatchObject([
      { members: ['s', 'a'] },
    ]);
  },
);

test.each(['a', 'x'])(
  'finds a cycle through either wait of one transaction, first for %s',
  (first) => {
    const waits = [wait('a', 'b'), wait('b', first), wait('b', first === 'a' ? 'x' : 'a')];
    expect(findCycles([{ waits, reservationWaits: [], aliases: [] }])).toMatchObject([
      { members: ['b', 'a'] },
    ]);
  },
);

test('a waiter inherits the longest idle time, but not through a wait that has ended', () => {
  const shared = { waiters: ['a'] as TxnId[], holders: ['x', 'b'] as TxnId[] };
  const waits = [shared, wait('b', 'y'), wait('c', 'ended'), wait('ended', 'x')];
  const states = Object.entries({ x: 5, y: 9, b: 0, ended: 0 }).map(([id, clientMs]) => ({
    txnId: id as TxnId,
    clientMs,
    isWaiting: id === 'b',
  }));
  const times = blockerIdleTimes(graphOf([{ waits, reservationWaits: [], aliases: [] }]), states);
  expect(Object.fromEntries(times)).toEqual({ a: 9, b: 9, ended: 5 });
});
