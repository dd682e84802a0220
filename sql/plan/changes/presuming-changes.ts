/**
 * Decides whether the operators of a change may presume its checks (TXN-34). A wrong presumption is noticed only at the
 * commit, so nothing that the statement does after a check may outlast its rollback, or be seen by the client.
 */
import type { ChangeRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { mayWait, someInRel, someScalar, waitsItself } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isCheckedAfterwards } from '../../catalog/tables/exclusion.ts';
import { fencedBy } from '../../catalog/tables/fenced-by.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { checksOf } from '../../compile/table-checks.ts';

/** `rel` must be the only change of a statement that calls no routine. `tables` are all that it uses. */
export function mayPresumeChecks(rel: ChangeRel, tables: readonly TableDescriptor[]): boolean {
  const { change } = rel;
  if (change.kind !== 'insert' || change.onConflict !== undefined) return false;
  if (change.returning?.some(({ expr }) => mayWait(expr)) === true) return false;
  return !someInRel(rel, (each) => someScalar(each, mayHaveEffect)) && tables.every(isPlainTable);
}

/** The rows of a batch take their sequence numbers before their keys are checked anyway. */
function mayHaveEffect(part: Scalar): boolean {
  return part.kind === 'call' && waitsItself(part) && part.fn.name !== 'nextval';
}

function isPlainTable(table: TableDescriptor): boolean {
  return (
    (table.triggers ?? fencedBy(table)) === undefined &&
    !isTemporary(table) &&
    !table.indexes.some(isCheckedAfterwards) &&
    !checksOf(table).some(({ needsSession }) => needsSession)
  );
}
