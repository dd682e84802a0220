/** The choice of a victim in the gateways' waits-for graph. */
import { expect, test } from 'vitest';
import type { TxnId } from '../../../base/ids.ts';
import { findCycles } from '../../../cluster/gateway/locks/wait-graph.ts';
import type { LockWaits } from '../../../cluster/protocol/replies.ts';

function wait(waiter: string, holder: string, harm?: number): LockWaits {
  return { waiters: [waiter as TxnId], holders: [holder as TxnId], harm };
}

test.each([
  ['the least harm', 1, 3, 'abc'],
  ['the youngest of equal harm', 2, 2, 'bca'],
  ['the youngest if a gateway reports no harm', 1, undefined, 'bca'],
])('among the waiters for reservations, the victim is %s', (_, ofA, ofB, cycle) => {
  const reservationWaits = [wait('a', 'b', ofA), wait('b', 'c', ofB)];
  const cycles = findCycles([{ waits: [wait('c', 'a')], reservationWaits, aliases: [] }]);
  expect(cycles.map((each) => each.join(''))).toEqual([cycle]);
});
