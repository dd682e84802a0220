/**
 * `coord.next()`: numbers without gaps. The counter's row stays locked until the transaction ends, so the numbers are
 * in commit order, and a rollback returns them.
 */
import { wait } from '../../../src/base/steps.ts';
import { coordTable } from '../../coord/coord-tables.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { lockOptions } from '../run/execution.ts';
import type { CoordFunction } from './coord-function.ts';
import { nameArgument } from './name-argument.ts';
import { requireRowAllowed, writableBlock } from './row-access.ts';

const NAME_BYTES_MAX = 1024;
const VALUE_MAX = 2n ** 63n - 1n;

export const NEXT_FUNCTION: CoordFunction = {
  symbol: 'next',
  declaration: 'next(name text) RETURNS bigint',
  *run(ctx, [given]) {
    const name = nameArgument(given, 'counter name', NAME_BYTES_MAX);
    const block = writableBlock(ctx, 'next');
    const counters = yield* coordTable(block.catalog, 'counters');
    const { table, fence } = counters;
    const key = counters.primaryKey([name]);
    const [locked] = yield* wait(block.txn.lock([key], fence, lockOptions(ctx)));
    const stored = locked?.value && counters.readRow({ key, value: locked.value });
    const last = (stored?.[1] ?? 0n) as bigint;
    const row = [name, last === VALUE_MAX ? last : last + 1n] as const;
    const counter = `counter "${name}"`;
    yield* requireRowAllowed(ctx, table, stored === undefined ? 'insert' : 'update', row, counter);
    if (last === VALUE_MAX) {
      const message = `${counter} has reached its maximum value (${VALUE_MAX})`;
      throw new SqlError(SQLSTATE.SEQUENCE_GENERATOR_LIMIT_EXCEEDED, message);
    }
    yield* wait(block.txn.put(key, counters.encodeValue(row), fence));
    block.changes.add(table.id, 1);
    return row[1];
  },
};
