/**
 * Enforces row security policies and view check options on written rows. A row must pass the policies before any
 * constraint is checked.
 */
import type { Steps } from '../../../base/steps.ts';
import type { PolicyCheck } from '../../algebra/change.ts';
import type { Compiled } from '../../compile/frame.ts';
import { type Frame, txnOf } from '../frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { SqlError, viewViolation } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Row } from '../../types/datum.ts';
import type { RowShape } from '../../exec/constraints/constraint-details.ts';
import { rowDetail } from '../../exec/constraints/constraint-details.ts';
import { fetchingOnDemand } from '../../exec/tables/unfetched-values.ts';
import { seesOwnWrites } from '../../algebra/walk.ts';

export interface CompiledPolicy {
  readonly check: PolicyCheck;
  readonly condition: Compiled;
  readonly shape: RowShape;
  /** True for a view's check option with a volatile function, which must see the row itself, as in PostgreSQL. */
  readonly isAfterWrite: boolean;
}

/** Compiles policy conditions. `env` must describe the table's columns. */
export function compilePolicies(
  checks: readonly PolicyCheck[],
  env: RowEnv,
  shape: RowShape,
): CompiledPolicy[] {
  return checks.map((check) => ({
    check,
    condition: env.compileOffloading(check.condition),
    shape,
    isAfterWrite: isAfterWrite(check),
  }));
}

export function isAfterWrite({ isOfView, subject, condition }: PolicyCheck): boolean {
  return isOfView === true && subject === 'new row' && seesOwnWrites(condition);
}

/**
 * Throws 42501, 44000 or 55000 for the first policy or view check that `row` violates. `row` must contain all columns
 * of the table. `isWritten` selects the checks that follow the write, instead of the others.
 */
export function* enforcePolicies(
  policies: readonly CompiledPolicy[],
  row: Row,
  frame: Frame,
  isWritten = false,
): Steps<void> {
  for (const policy of policies) {
    if (policy.isAfterWrite !== isWritten) continue;
    const { check, condition, shape } = policy;
    if (yield* evaluating(() => condition(row, frame) === true)) continue;
    if (check.isOfView !== true) throw policyViolation(check);
    if (check.subject === 'row in conflict') throw notVisible(check.table);
    const owned = { txn: txnOf(frame), columns: shape.table.columns, rows: [row] };
    const detail = (): string | undefined => rowDetail(shape.table, row, frame.ctx, shape);
    throw viewViolation(check.table, yield* fetchingOnDemand(owned, detail));
  }
}

function notVisible(view: string): SqlError {
  const message = `conflicting row is not visible through view "${view}"`;
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}

function policyViolation({ table, policy, subject }: PolicyCheck): SqlError {
  const name = policy === undefined ? '' : ` "${policy}"`;
  const which = `${name}${subject === 'new row' ? '' : ' (USING expression)'}`;
  const what = subject === 'target row' ? subject : 'new row';
  const message = `${what} violates row-level security policy${which} for table "${table}"`;
  return new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message);
}
