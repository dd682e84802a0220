/**
 * Makes a block's change take a turn before it begins, if a table that it uses is hot as a whole (TXN-44). The statement
 * would otherwise draw its sequence numbers and times before it waits, and then find newer rows (TXN-27).
 */
import { must } from '../../../base/assert.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { type TableDescriptor, storageIdOf } from '../../catalog/descriptors.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { SessionWith } from '../state/session-context.ts';

type Context = SessionWith<'block' | 'statement'>;

export function needsTableTurn(
  { block, statement }: Context,
  { isReadOnly, tables }: Plan,
): boolean {
  if (isReadOnly || block === undefined || statement?.facts === undefined) return false;
  for (let i = 0; i < tables.length; i++)
    if (block.txn.reservations.needsTableTurn(storageIdOf(tables[i] as TableDescriptor)))
      return true;
  return false;
}

export function* takeTableTurns({ block }: Context, { tables }: Plan): Steps<void> {
  yield* wait(must(block).txn.reservations.takeTableTurns(tables.map(storageIdOf)));
}
