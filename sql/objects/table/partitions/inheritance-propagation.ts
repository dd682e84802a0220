/**
 * Propagates changes from parent tables to their children at the end of a schema statement. All children get CHECK
 * constraints. Partitions also get indexes, foreign keys, triggers and partition bounds. A statement can therefore
 * change one table without knowing about inheritance, and the descendants follow here in the same transaction. ALTER
 * TABLE propagates columns and changes to CHECK constraints itself (see inheritance-alter.ts).
 */
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import {
  childIdsOf,
  columnIdIn,
  isPartitioned,
  placementIn,
} from '../../../catalog/partitions/inheritance-tree.ts';
import type { PartitionKey } from '../../../catalog/partitions/inheritance.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { partitionBoundTest } from '../../../exec/tables/partition-routes.ts';
import type { Alteration } from '../alteration.ts';
import { alterWith } from '../alteration.ts';
import type { Reference } from '../constraints/foreign-keys.ts';
import { verifyReference } from '../constraints/foreign-keys.ts';
import { inheritCheck } from './inheritance-checks.ts';
import { propagateFencedBy } from './inheritance-fencing.ts';
import { changeInheritance, parentsOf, tableWithId } from './inheritance-links.ts';
import {
  checkInheritedPartsKept,
  checkPartitioned,
  inheritableChecks,
} from './inheritance-rules.ts';
import { propagateForeignKeys, propagateIndexes } from './partition-parts.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { propagateTriggers } from '../../trigger/partition-triggers.ts';
import { isBroken } from '../../../../base/sim-hooks/mutant.ts';
import { propagateMode } from './inheritance-modes.ts';

export function* propagateToChildren(editor: SchemaEditor): Steps<void> {
  const { catalog, unsettled } = editor.ports;
  const unverified: Reference[] = [];
  // Changing a child adds it to `unsettled`, so the loop visits it too.
  for (const [id, before] of unsettled) {
    unsettled.delete(id);
    const table = yield* catalog.descriptorInTxn(id);
    if (table?.kind !== 'table') continue;
    yield* checkPartitioned(editor, table, before);
    for (const parent of yield* parentsOf(editor, table)) {
      if (before?.family?.parentIds.includes(parent.id) === true)
        checkInheritedPartsKept(parent, before, table);
    }
    yield* propagateFencedBy(editor, table, before);
    yield* propagateMode(editor, table, before);
    for (const child of affectedChildren(table, before))
      yield* propagateToChild(editor, table, child, unverified);
  }
  // Foreign keys are validated last, because the referenced table may be in the same tree.
  for (const reference of unverified) yield* verifyReference(editor, reference);
}

/**
 * Returns the ids of the children that a change affects. If only the set of partitions changed, these are the new
 * partitions and the default partition.
 */
function affectedChildren(
  table: TableDescriptor,
  before: TableDescriptor | undefined,
): readonly number[] {
  const passed = (each: TableDescriptor): string => {
    const { checks, foreignKeys, referencedBy, family } = each;
    return JSON.stringify([
      checks,
      foreignKeys,
      referencedBy,
      namedIndexes(each),
      each.triggers,
      family?.key,
      family?.places,
      // RANGE-7: a new definition of the parent changes the fence of every partition.
      isBroken('RANGE-7') ? undefined : family?.definition,
    ]);
  };
  if (before === undefined || passed(before) !== passed(table)) return childIdsOf(table);
  const had = new Set(childIdsOf(before));
  return (table.family?.children ?? [])
    .filter(({ tableId, bound }) => !had.has(tableId) || bound?.kind === 'default')
    .map(({ tableId }) => tableId);
}

function* propagateToChild(
  editor: SchemaEditor,
  parent: TableDescriptor,
  childId: number,
  unverified: Reference[],
): Steps<void> {
  const child = yield* tableWithId(editor, childId);
  yield* alterWith(editor, child, function* (alteration): Steps<boolean> {
    const changes = [yield* propagateChecks(alteration)];
    if (isPartitioned(parent)) {
      changes.push(
        propagateBounds(alteration, parent),
        yield* propagateIndexes(alteration, parent, child.family?.places === undefined),
        propagateForeignKeys(alteration, parent, unverified),
        yield* propagateTriggers(editor, alteration.builder, parent),
      );
    }
    return changes.includes(true);
  });
}

/**
 * Gives a newly created child the CHECK constraints of its parents. They are valid in the child because it has no rows.
 */
function* propagateChecks(alteration: Alteration): Steps<boolean> {
  const { editor, before, builder } = alteration;
  let isChanged = false;
  for (const check of (yield* parentsOf(editor, before)).flatMap(inheritableChecks)) {
    const own = builder.checks.find(({ name }) => name === check.name);
    const valid = { ...check, isNotValidated: own?.isNotValidated };
    if (inheritCheck(alteration, valid)) isChanged = true;
  }
  return isChanged;
}

/**
 * Updates the partition's copy of its own and its ancestors' bounds, and returns true if they changed. For a new or
 * narrower bound, it schedules a check that all rows are within the bound.
 */
function propagateBounds(alteration: Alteration, parent: TableDescriptor): boolean {
  const { editor, before, builder } = alteration;
  const own = (key: PartitionKey): PartitionKey => ({
    ...key,
    columns: key.columns.map((column) => {
      return { ...column, columnId: columnIdIn(before, parent, column.columnId) };
    }),
  });
  const all = [placementIn(parent, before.id), ...(parent.family?.places ?? [])];
  const places = all.map((place) => ({ ...place, key: own(place.key) }));
  const had = before.family?.places ?? [];
  if (JSON.stringify(places) === JSON.stringify(had)) return false;
  changeInheritance(builder, { places });
  for (const place of places) {
    const old = had.find(({ parentId }) => parentId === place.parentId);
    if (old !== undefined && (place.beside?.length ?? 0) <= (old.beside?.length ?? 0)) continue;
    alteration.verify.push(function* (): Steps<void> {
      const table = builder.finish();
      if (yield* editor.ports.rows.allRowsSatisfy(table, partitionBoundTest(table, place))) return;
      const message =
        old === undefined
          ? `partition constraint of relation "${table.name}" is violated by some row`
          : `updated partition constraint for default partition "${table.name}" would be violated by some row`;
      const { schema, name } = table;
      throw new SqlError(SQLSTATE.CHECK_VIOLATION, message, { schema, table: name });
    });
  }
  return true;
}
