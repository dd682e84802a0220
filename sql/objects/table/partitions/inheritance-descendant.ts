/**
 * Applies ALTER TABLE to one descendant of the named table. A column or CHECK constraint that a parent gains is added
 * to the child, or merged with the child's own. One that a parent loses is dropped, unless it is local to the child or
 * another parent still has it.
 */
import type { Steps } from '../../../../base/steps.ts';
import type {
  CheckDescriptor,
  ColumnDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { isPartition } from '../../../catalog/partitions/inheritance-tree.ts';
import { serialType } from '../../../catalog/types/type-names.ts';
import type { AlterTableAction, ColumnConstraint } from '../../../parser/ast/ast-schema.ts';
import { parseExpression } from '../../../parser/parse.ts';
import { applyAction, applyInOrder } from '../alter-table.ts';
import type { Action, Alteration, PendingRowWork } from '../alteration.ts';
import { alterWith } from '../alteration.ts';
import { inheritCheck, noteMerged } from './inheritance-checks.ts';
import { makeOrphansLocal, parentsOf, tableWithId } from './inheritance-links.ts';
import {
  columnNamed,
  hasInheritableCheck,
  refuseInPartitioned,
} from './inheritance-restrictions.ts';
import {
  invalidTable,
  requireSameType,
  inheritableChecks,
  differentGeneration,
  requireSameGeneration,
} from './inheritance-rules.ts';
import { dropOrphanedParts } from './partition-parts.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';

/** The changes that the statement has made to a table and that its children must follow. */
export interface TableChanges {
  readonly before: TableDescriptor;
  readonly drops: Drop[];
  /** Each column as it was added, before later actions of the statement changed it. */
  readonly columns: { readonly action: Action<'add column'>; readonly column: ColumnDescriptor }[];
  readonly checks: CheckDescriptor[];
  /** ENABLE and DISABLE TRIGGER actions, with the OIDs of the triggers that each one affected. */
  readonly switches: { readonly action: Action<'switch triggers'>; readonly oids: number[] }[];
}

type Drop = Action<'drop column'> | Action<'drop constraint'>;

interface Progress {
  readonly rowWork: PendingRowWork | undefined;
  /** The changes to the named table and to the descendants altered so far, by table id. */
  readonly done: ReadonlyMap<number, TableChanges>;
  readonly repeated: readonly AlterTableAction[];
  readonly isOnly: boolean;
}

export function noChanges(before: TableDescriptor): TableChanges {
  return { before, drops: [], columns: [], checks: [], switches: [] };
}

/** Applies an action and records in `changes` what the table's children must follow. */
export function* applyAndRecord(
  alteration: Alteration,
  action: AlterTableAction,
  changes: TableChanges,
): Steps<boolean> {
  const { before, builder } = alteration;
  const checkCount = inheritableChecks(builder).length;
  if (!(yield* applyAction(alteration, action))) return false;
  if (action.kind === 'drop column' || action.kind === 'drop constraint') {
    if (has(before, action)) changes.drops.push(action);
  } else if (action.kind === 'add column') {
    changes.columns.push({ action, column: builder.requireColumn(action.column.name) });
  } else if (action.kind === 'add constraint') {
    changes.checks.push(...inheritableChecks(builder).slice(checkCount));
  } else if (action.kind === 'switch triggers') {
    const reached = builder.triggers?.filter(({ name }) => name === (action.name ?? name)) ?? [];
    changes.switches.push({ action, oids: reached.map(({ oid }) => oid) });
  }
  return true;
}

export function* alterDescendant(
  editor: SchemaEditor,
  id: number,
  { done, repeated, isOnly, rowWork }: Progress,
): Steps<TableChanges> {
  const child = yield* tableWithId(editor, id);
  const parents = yield* parentsOf(editor, child);
  const above = parents.flatMap((parent) => done.get(parent.id) ?? []);
  const drops = above.flatMap((each) => each.drops);
  const added = above.flatMap((each) => each.columns);
  const checks = above.flatMap((each) => each.checks);
  const switches = isPartition(child) && !isOnly ? above.flatMap((each) => each.switches) : [];
  const changes = noChanges(child);
  if ([repeated, drops, added, checks, switches].every((all) => all.length === 0)) return changes;
  yield* editor.requireOwner(child);
  editor.requireNotInUse(child, 'ALTER TABLE', repeated);

  const isStillInherited = (drop: Drop): boolean =>
    parents.some((parent) => {
      const { before = parent, drops: dropped = [] } = done.get(parent.id) ?? {};
      return has(before, drop) && !dropped.some((other) => isSameDrop(other, drop));
    });
  const otherParents = parents.filter((parent) => !done.has(parent.id));
  yield* alterWith(
    editor,
    child,
    function* (alteration): Steps<boolean> {
      const { builder } = alteration;
      if (isPartition(child)) yield* dropOrphanedParts(alteration, parents);
      const actions = [...repeated];
      for (const drop of new Set(drops)) {
        if (isOnly) makeLocal(alteration, drop);
        else if (!isLocal(child, drop) && !isStillInherited(drop)) actions.push(drop);
      }
      const definitions = new Map(added.map((each) => [inheritedDefinition(each), each.column]));
      actions.push(...definitions.keys());
      const validations = actions.filter(({ kind }) => kind === 'validate constraint');
      const others = actions.filter((action) => !validations.includes(action));
      yield* applyInOrder(alteration, others, function* (action): Steps<boolean> {
        rejectIfInheritedElsewhere(child, otherParents, action);
        yield* refuseInPartitioned(editor, child, action);
        // An earlier DROP COLUMN may already have dropped this CHECK constraint or, with CASCADE, this generated column.
        const isDrop = action.kind === 'drop column' || action.kind === 'drop constraint';
        if (isDrop && !has(builder, action)) return false;
        const column = action.kind === 'add column' ? definitions.get(action) : undefined;
        if (column !== undefined && mergeColumn(alteration, column)) return false;
        yield* applyAndRecord(alteration, action, changes);
        if (column)
          builder.replaceColumn({ ...builder.requireColumn(column.name), isInherited: true });
        return true;
      });
      for (const check of checks) {
        if (inheritCheck(alteration, check)) changes.checks.push(check);
        else noteMerged(alteration, check.name);
      }
      for (const action of validations) yield* applyAction(alteration, action);
      for (const each of switches) changes.switches.push(yield* switchCopies(alteration, each));
      makeOrphansLocal(builder, parents);
      return true;
    },
    rowWork,
  );
  return changes;
}

function nameOf(drop: Drop): string {
  return drop.kind === 'drop column' ? drop.column.name : drop.name.name;
}

function isSameDrop(a: Drop, b: Drop): boolean {
  return a.kind === b.kind && nameOf(a) === nameOf(b);
}

/** Returns true if the table has the column or the inheritable CHECK constraint that `drop` names. */
function has(table: Pick<TableDescriptor, 'columns' | 'checks'>, drop: Drop): boolean {
  if (drop.kind === 'drop constraint') return hasInheritableCheck(table, nameOf(drop));
  return columnNamed(table, nameOf(drop)) !== undefined;
}

/** Returns true if the table defines the column or CHECK constraint itself. This is never the case for a partition. */
function isLocal(table: TableDescriptor, drop: Drop): boolean {
  const parts = drop.kind === 'drop column' ? table.columns : table.checks;
  const isInherited = parts.some((part) => part.name === nameOf(drop) && part.isInherited === true);
  return !isInherited && !isPartition(table);
}

function makeLocal({ builder }: Alteration, drop: Drop): void {
  const local = <T extends { readonly name: string }>(part: T): T =>
    part.name === nameOf(drop) ? { ...part, isInherited: undefined } : part;
  if (drop.kind === 'drop column') builder.columns = builder.columns.map(local);
  else builder.checks = builder.checks.map(local);
}

/**
 * Rejects renaming or retyping something that the child also inherits from `otherParents`, its parents that the statement
 * does not alter.
 */
function rejectIfInheritedElsewhere(
  child: TableDescriptor,
  otherParents: readonly TableDescriptor[],
  action: AlterTableAction,
): void {
  const isShared = (name: string): boolean => otherParents.some((each) => columnNamed(each, name));
  if (action.kind === 'set type' && isShared(action.column.name)) {
    const { name } = action.column;
    throw invalidTable(`cannot alter inherited column "${name}" of relation "${child.name}"`);
  }
  if (action.kind === 'set expression' && isShared(action.column.name)) throw differentGeneration();
  if (action.kind === 'rename column' && isShared(action.from.name)) {
    throw invalidTable(`cannot rename inherited column "${action.from.name}"`);
  }
  if (action.kind !== 'rename constraint') return;
  if (otherParents.some((each) => hasInheritableCheck(each, action.from.name))) {
    throw invalidTable(`cannot rename inherited constraint "${action.from.name}"`);
  }
}

/**
 * Builds the ADD COLUMN action for a child from its parent's new column, without key and CHECK constraints. A serial
 * column takes its values from the parent's sequence.
 */
function inheritedDefinition({
  action,
  column,
}: TableChanges['columns'][number]): Action<'add column'> {
  if (column.identity !== undefined) {
    throw invalidTable('cannot recursively add identity column to table that has child tables');
  }
  const { type, position } = action.column;
  const unnamed = { name: undefined, position };
  const constraints: ColumnConstraint[] = action.column.constraints.filter(
    ({ kind }) => kind === 'generated',
  );
  const isKey = action.column.constraints.some(
    (each) => each.kind === 'unique' && each.isPrimaryKey,
  );
  if (column.isNotNull || isKey) constraints.push({ kind: 'not null', ...unnamed });
  if (column.defaultSql !== undefined) {
    const expr = parseExpression(column.defaultSql);
    constraints.push({ kind: 'column default', expr, ...unnamed });
  }
  const plain = serialType(type) ? { ...type, schema: 'pg_catalog', name: column.type.name } : type;
  return { ...action, column: { ...action.column, type: plain, constraints } };
}

/**
 * Merges a parent's new column with the child's column of the same name. Returns false if the child has no such column.
 */
function mergeColumn({ editor, builder }: Alteration, column: ColumnDescriptor): boolean {
  const own = columnNamed(builder, column.name);
  if (own === undefined) return false;
  requireSameType(builder.name, own, column);
  requireSameGeneration(builder.finish(), own, column);
  const message = `merging definition of column "${column.name}" for child "${builder.name}"`;
  editor.ports.notice('00000', message);
  return true;
}

/** Enables or disables a partition's copies of its parent's triggers. The partition's own triggers are unchanged. */
function* switchCopies(
  alteration: Alteration,
  { action, oids }: TableChanges['switches'][number],
): Steps<TableChanges['switches'][number]> {
  const { builder } = alteration;
  const { triggers } = builder;
  const copies = triggers?.filter(({ parentOid = 0 }) => oids.includes(parentOid)) ?? [];
  if (action.includesKeys) yield* applyAction(alteration, action);
  builder.triggers = triggers?.map((each) =>
    copies.includes(each) ? { ...each, firing: action.firing } : each,
  );
  return { action, oids: copies.map(({ oid }) => oid) };
}
