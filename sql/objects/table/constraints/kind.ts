/**
 * The constraints of tables and domains as catalog objects. A key or exclusion constraint is stored in its index, and
 * that of a constraint trigger in the trigger.
 */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { Dependency } from '../../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../../catalog/dependencies.ts';
import type {
  Descriptor,
  IndexDescriptor,
  TableDescriptor,
  TypeDescriptor,
} from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import { CLASS } from '../../../catalog/system/oids.ts';
import { namesIn } from '../../../catalog/tables/index-parts.ts';
import type { ObjectKind } from '../../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { DomainCheck } from '../../../types/sql-type.ts';
import type { Part } from '../../common-operations.ts';
import {
  describeDescriptor,
  partOperations,
  withoutPart,
  withPart,
} from '../../common-operations.ts';
import { onEmbedded, onFieldsOverRow, onNamedRelations, onOriginal } from '../../references.ts';
import { alterTableById } from '../alteration.ts';
import { onColumnsIn } from '../columns/kind.ts';
import { changeTable } from '../partitions/inheritance-links.ts';

interface Constraint {
  readonly oid?: number | undefined;
  readonly name: string;
}

export function constraintsIn(holder: Descriptor): readonly Constraint[] {
  if (holder.kind !== 'table') return (holder.kind === 'type' && holder.domain?.checks) || [];
  const keys = namedIndexes(holder).filter(({ isConstraint }) => isConstraint);
  return [
    ...holder.checks,
    ...holder.foreignKeys,
    ...keys.map(({ name, constraintOid }) => ({ name, oid: constraintOid })),
    ...(holder.triggers ?? []).flatMap(({ name, constraint }) =>
      constraint ? { name, oid: constraint.oid } : [],
    ),
  ];
}

function changeChecks(
  editor: SchemaEditor,
  type: TypeDescriptor,
  change: (checks: readonly DomainCheck[]) => readonly DomainCheck[],
): Steps<void> {
  const domain = must(type.domain);
  return editor.write({
    ...type,
    domain: { ...domain, checks: change(domain.checks) },
    version: type.version + 1,
  });
}

export const CONSTRAINT_KIND: ObjectKind<Part<Constraint>> = {
  ...partOperations(CLASS.constraint, constraintsIn),
  dropPass: 'constraints',
  describe: (editor, { holder, part }) =>
    `constraint ${part.name}${holder.kind === 'type' ? '' : ` on ${describeDescriptor(editor, holder)}`}`,

  drop(editor, { holder, part: { oid } }) {
    if (holder.kind === 'type')
      return changeChecks(editor, holder, (checks) => withoutPart(checks, oid));
    return alterTableById(editor, holder.id, (builder) => {
      builder.checks = withoutPart(builder.checks, oid);
      builder.foreignKeys = withoutPart(builder.foreignKeys, oid);
    });
  },

  setComment(editor, { holder, part: { oid } }, comment) {
    if (holder.kind === 'type')
      return changeChecks(editor, holder, (checks) => withPart(checks, oid, { comment }));
    const inIndex = (index: IndexDescriptor): IndexDescriptor =>
      index.constraintOid === oid ? { ...index, constraintComment: comment } : index;
    return changeTable(editor, holder.id, (builder) => {
      builder.checks = withPart(builder.checks, oid, { comment });
      builder.foreignKeys = withPart(builder.foreignKeys, oid, { comment });
      builder.primary = inIndex(builder.primary);
      builder.indexes = builder.indexes.map(inIndex);
      builder.triggers = builder.triggers?.map((each) =>
        each.constraint?.oid === oid ? { ...each, constraintComment: comment } : each,
      );
    });
  },
};

/** Returns the edges of a table's checks and foreign keys. */
export function constraintReferences(table: TableDescriptor): Dependency[] {
  const ofChecks = table.checks.flatMap(({ oid, sql, types }) => {
    const own = addressAt('constraint', table.id, oid);
    const onColumns = onColumnsIn(own, table, namesIn(sql), 'auto');
    return [
      ...(onColumns.length === 0 ? [dependency(own, addressOf(table), 'auto')] : onColumns),
      ...onColumns.map(({ to }) => dependency(own, to)),
      ...onEmbedded(own, sql, types),
      ...onFieldsOverRow(own, sql, table),
      ...onNamedRelations(own, sql, table.namedRelations),
    ];
  });
  const ofKeys = table.foreignKeys.flatMap((key) => {
    const own = addressAt('constraint', table.id, key.oid);
    return [
      ...onOriginal(own, table, key.parentOid),
      ...key.columnIds.map((id) => dependency(own, addressAt('column', table.id, id), 'auto')),
      ...key.referencedColumnIds.map((id) =>
        dependency(own, addressAt('column', key.referencedTableId, id)),
      ),
    ];
  });
  return [...ofChecks, ...ofKeys];
}
