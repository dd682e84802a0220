/** Runs the extension's own SQL within a session's transaction. */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { Variables } from '../../binder/variables.ts';
import { BOOTSTRAP } from '../../catalog/roles/roles-descriptor.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { PlannedRunner } from '../run/planned-runner.ts';
import type { SessionContext } from '../state/session-context.ts';

const NO_VARIABLES: Variables = { types: [], conflict: 'use_column', named: () => undefined };
const SYSTEM_PATH = [['search_path', 'pg_catalog, pg_temp']] as const;
const DELETE_LEASES = 'DELETE FROM coord.leases WHERE id = ANY ($1::bigint[])';

/**
 * Runs one query or change, and returns its rows. Privileges are checked for the bootstrap superuser, but functions and
 * triggers run as the current user. The text must cast each parameter to its type.
 */
export function* runInternal(
  ctx: SessionContext,
  text: string,
  parameters: readonly Datum[],
): Steps<Row[]> {
  const parsed = must(ctx.shared.statements.parse(text)[0]);
  const found = yield* ctx.routines.execute({
    text,
    parsed,
    parameters,
    variables: () => NO_VARIABLES,
    plan: () => planAsSuperuser(ctx, text),
    isInterleaved: false,
  });
  try {
    const rows: Row[] = [];
    for (let row = yield* found.next(); row; row = yield* found.next()) rows.push([...row]);
    return rows;
  } finally {
    found.close();
  }
}

function* planAsSuperuser(ctx: SessionContext, text: string): Steps<Plan> {
  const statement = must(plannedOf(must(ctx.shared.statements.parse(text)[0]).statement));
  const leave = ctx.settings.enter(SYSTEM_PATH, SYSTEM_PATH, BOOTSTRAP);
  try {
    return yield* new PlannedRunner(ctx).plan({ text, declaredTypes: [] }, statement);
  } finally {
    leave();
  }
}

/** Deletes leases with everything that refers to them. Each trigger runs as the owner of its table. */
export function* deleteLeases(ctx: SessionContext, ids: readonly bigint[]): Steps<void> {
  const { changes } = ctx.ensureBlock();
  const before = new Map(changes.byTable);
  yield* ctx.triggers.asTableOwners(runInternal(ctx, DELETE_LEASES, [listArray(ids)]));
  // The calling statement may be about to change one of the deleted rows.
  for (const [tableId, rows] of changes.byTable)
    if (rows !== before.get(tableId)) ctx.triggers.noteWritten(tableId);
}
