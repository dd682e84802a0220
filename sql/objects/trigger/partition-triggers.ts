/** Copies the row triggers of a partitioned table to its partitions. Each copy fires for the rows of its partition. */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { storedTriggers } from './stored-triggers.ts';

/**
 * Updates a partition's copies of its parent's row triggers, and returns true if anything changed. An existing copy
 * keeps its own enabled or disabled state.
 */
export function* propagateTriggers(
  editor: SchemaEditor,
  builder: TableBuilder,
  parent: TableDescriptor,
): Steps<boolean> {
  const had = builder.triggers ?? [];
  const triggers = had.filter(({ parentOid }) => parentOid === undefined);
  for (const trigger of parent.triggers ?? []) {
    if (!trigger.isForEachRow) continue;
    if (triggers.some(({ name }) => name === trigger.name)) {
      const message = `trigger "${trigger.name}" for relation "${builder.name}" already exists`;
      throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    }
    const known = had.find(({ parentOid }) => parentOid === trigger.oid);
    const copy: TriggerDescriptor = {
      ...trigger,
      oid: known?.oid ?? (yield* editor.newObjectId(builder.schema)),
      firing: (known ?? trigger).firing,
      constraint: trigger.constraint && {
        ...trigger.constraint,
        oid: known?.constraint?.oid ?? (yield* editor.newObjectId(builder.schema)),
      },
      comment: known?.comment,
      constraintComment: known?.constraintComment,
      parentOid: trigger.oid,
    };
    triggers.push(copy);
  }
  builder.triggers = storedTriggers(triggers);
  return JSON.stringify(builder.triggers ?? []) !== JSON.stringify(had);
}
