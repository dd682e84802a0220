/**
 * The row program for `SELECT coord.next(name)`, where the name is a constant or a parameter. It takes the routes of an
 * upsert with RETURNING, so in autocommit mode one round of replication can commit many increments of a counter.
 */
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Rel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { NEXT, lockCounter, writeCounter } from '../../coord/counter-rows.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { pointFrame, txnOf } from '../frame.ts';
import type { Plan, PlannedProgram } from '../statement-planner.ts';

type CounterPlan = Pick<
  Plan,
  'rowWrite' | 'tables' | 'isReadOnly' | 'changesOnlyTemporary' | 'command'
>;

/** Returns the fields in which the query's plan differs from an ordinary one, or undefined for any other query. */
export function counterPlanOf(ctx: BindContext, rel: Rel): CounterPlan | undefined {
  const name = counterNameIn(rel);
  if (name?.kind !== 'constant' && name?.kind !== 'parameter') return undefined;
  if (ctx.inlinedRoutines.length > 0) return undefined;
  const table = ctx.catalog.relation(COORD, 'counters');
  // A remote leader cannot evaluate the user's policies.
  if (table?.kind !== 'table' || table.rowSecurity !== undefined) return undefined;
  const counters = codecOf(table);
  const rowWrite: PlannedProgram = {
    kind: 'program',
    table: counters.fence,
    mayLeave: true,
    firesTriggers: false,
    run(execution) {
      execution.signal.throwIfAborted();
      const txn = txnOf(pointFrame(execution));
      const given = name.kind === 'constant' ? name.value : execution.parameters[name.index];
      return thenMaybe(lockCounter(txn, counters, given, execution.lock), (increment) =>
        thenMaybe(writeCounter(txn, counters, increment), () => [increment.row[1]]),
      );
    },
    tag: (count) => `SELECT ${count}`,
  };
  const command = `${COORD}.${NEXT}()`;
  return { rowWrite, tables: [table], isReadOnly: false, changesOnlyTemporary: false, command };
}

/** Returns the argument of `coord.next()`, if the query computes that call once and nothing else. */
function counterNameIn(rel: Rel): Scalar | undefined {
  if (rel.kind !== 'project' || rel.items.length !== 1) return undefined;
  const { input } = rel;
  if (input.kind !== 'values' || input.rows.length !== 1 || input.columns.length > 0)
    return undefined;
  const call = rel.items[0]?.expr;
  if (call?.kind !== 'call') return undefined;
  const { routine } = call.fn;
  return routine?.language === 'internal' && routine.body === NEXT ? call.args[0] : undefined;
}
