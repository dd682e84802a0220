/** Fires the BEFORE row triggers of a single-row UPDATE as part of its row program (point-plan.ts). */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { run } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { Frame } from '../frame.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { fireInOrder } from '../../exec/triggers/row-triggers.ts';
import type { TableChange } from '../../exec/triggers/statement-triggers.ts';
import { isCausedBy } from '../../exec/triggers/statement-triggers.ts';
import type { Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';

/** Returns the row to write, with its generated columns. Undefined means that the operators must run the statement. */
export type PointTriggers = (
  before: Row,
  given: Row,
  frame: Frame,
) => MaybePromise<Row | undefined>;

/** Returns the triggers that the change fires under any `session_replication_role`, and the disabled ones. */
export function triggersOfChange(change: TableChange): readonly TriggerDescriptor[] {
  const { table, events } = change;
  return (table.triggers ?? []).filter((each) =>
    events.some((event) => isCausedBy(each, table, event, change)),
  );
}

export function isBeforeRow({ timing, isForEachRow }: TriggerDescriptor): boolean {
  return timing === 'before' && isForEachRow;
}

/** The result assumes that `session_replication_role` is not `replica`. */
export function pointTriggers(
  table: TableDescriptor,
  triggers: readonly TriggerDescriptor[],
): PointTriggers | undefined {
  if (triggers.length === 0) return undefined;
  const enabled = triggers.filter(({ firing }) => firing === 'origin' || firing === 'always');
  const codec = codecOf(table);
  // A row program maintains no index entries and checks no foreign keys, so a trigger must not change their columns.
  const referencing = table.foreignKeys.flatMap(({ columnIds }) => columnIds);
  const fixed = [
    ...codec.primaryOrdinals,
    ...codec.indexes.flatMap(({ ordinals }) => ordinals),
    ...table.columns.flatMap(({ id }, ordinal) => (referencing.includes(id) ? [ordinal] : [])),
  ];
  return (before, given, { execution: { rowTriggers } }) => {
    if (rowTriggers === undefined) return undefined;
    const firing = { table, event: 'update', old: before, new: given } as const;
    return thenMaybe(run(fireInOrder(rowTriggers, enabled, firing)), (approved) => {
      const after = approved && codec.withGenerated(approved);
      const isInPlace = fixed.every((i) => isIdentical(before[i] ?? null, after?.[i] ?? null));
      return isInPlace ? after : undefined;
    });
  };
}
