/** `coord.next()`: numbers without gaps. A query that does nothing else has a faster route (counter-program.ts). */
import { wait } from '../../base/steps.ts';
import { coordTable } from '../coord/coord-tables.ts';
import { NEXT, lockCounter, writeCounter } from '../coord/counter-rows.ts';
import { lockOptions } from '../session/run/execution.ts';
import type { CoordFunction } from '../session/node/coord-function.ts';
import { requireRowAllowed, writableBlock } from './row-access.ts';
import { REPEATABLE } from '../functions/replay-rules.ts';

export const NEXT_FUNCTION: CoordFunction = {
  symbol: NEXT,
  rule: REPEATABLE,
  declaration: 'next(name text) RETURNS bigint',
  *run(ctx, [name]) {
    const block = writableBlock(ctx, NEXT);
    const counters = yield* coordTable(block.catalog, 'counters');
    const increment = yield* wait(lockCounter(block.txn, counters, name, lockOptions(ctx)));
    const { row, isNew } = increment;
    const command = isNew ? 'insert' : 'update';
    yield* requireRowAllowed(ctx, counters.table, command, row, `counter "${row[0]}"`);
    yield* wait(writeCounter(block.txn, counters, increment));
    block.changes.add(counters.table.id, 'update', 1);
    return row[1];
  },
};
