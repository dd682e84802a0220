/** The plan of `UPDATE pg_settings`. */
import type { Steps } from '../../../base/steps.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import type { Execution } from '../execution.ts';
import type { Plan, Running } from '../statement-planner.ts';

/** Runs the query that calls `set_config` and discards its rows. As in PostgreSQL, no row counts as updated. */
export function asSettingsUpdate(query: Plan): Plan {
  function* open(execution: Execution): Steps<Running | undefined> {
    const running = yield* query.open(execution);
    if (running === undefined) return undefined;
    try {
      while ((yield* running.rows.next()) !== undefined);
    } finally {
      running.rows.close();
    }
    return { rows: new RowsOperator([]), tag: () => 'UPDATE 0', changed: 0 };
  }
  return { ...query, columns: undefined, open };
}
