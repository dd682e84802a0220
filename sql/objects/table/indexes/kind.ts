/** Indexes as catalog objects. */
import type { Dependency } from '../../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../../catalog/dependencies.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes, referencedIndex } from '../../../catalog/descriptors.ts';
import { CLASS } from '../../../catalog/system/oids.ts';
import { classOfColumn, usesDefaultBtreeClass } from '../../../catalog/tables/index-classes.ts';
import { collationIdsOf, needsColumn } from '../../../catalog/tables/index-parts.ts';
import type { ObjectKind } from '../../../ddl/object-kind.ts';
import type { Part } from '../../common-operations.ts';
import { partOperations, withoutPart } from '../../common-operations.ts';
import {
  onCollation,
  onConfigurations,
  onFieldsOverRow,
  onOriginal,
  onTypesTransitively,
} from '../../references.ts';
import { alterTableById } from '../alteration.ts';
import { referencesTo } from '../constraints/foreign-keys.ts';
import { changeTable } from '../partitions/inheritance-links.ts';

export const INDEX_KIND: ObjectKind<Part<IndexDescriptor>> = {
  ...partOperations(CLASS.relation, (holder) =>
    holder.kind === 'table' ? namedIndexes(holder) : [],
  ),
  describe: (editor, { holder, part }) =>
    `index ${editor.displayName({ schema: holder.schema, name: part.name })}`,

  /** A foreign key depends on the unique index that it is checked against. */
  *impliedDependencies(editor, { holder, part: { oid, isUnique } }) {
    if (holder.kind !== 'table' || !isUnique) return [];
    return (yield* referencesTo(editor, holder))
      .filter(({ key }) => referencedIndex(holder, key.referencedColumnIds)?.oid === oid)
      .map(({ from, key }) =>
        dependency(addressAt('constraint', from.id, key.oid), addressAt('index', holder.id, oid)),
      );
  },

  /** Also removes the index's constraint, which is stored in the index. */
  *drop(editor, { holder, part: { oid, name } }) {
    yield* editor.catalog.removeName(holder.schema, name);
    yield* alterTableById(editor, holder.id, (builder) => {
      if (builder.primary.oid === oid) builder.dropPrimaryKey();
      else builder.indexes = withoutPart(builder.indexes, oid);
    });
  },

  setComment: (editor, { holder, part }, comment) =>
    changeTable(editor, holder.id, (builder) => {
      builder.changeIndex(part.name, (index) => ({ ...index, comment }));
    }),
};

export function indexReferences(table: TableDescriptor): Dependency[] {
  return namedIndexes(table).flatMap((index) => {
    const own = addressAt('index', table.id, index.oid);
    const outer = index.isConstraint ? addressAt('constraint', table.id, index.constraintOid) : own;
    const columns = table.columns
      .filter((column) => needsColumn(index, column))
      .map(({ id }) => addressAt('column', table.id, id));
    const expressions = [
      { sql: index.where, types: index.whereTypes },
      ...index.columns.flatMap(({ expression }) => expression ?? []),
    ];
    const hasPlainColumn = index.columns.some(({ expression }) => expression === undefined);
    const classes = index.columns
      .filter(
        (column) => column.operatorClass !== undefined && !usesDefaultBtreeClass(index, column),
      )
      .map((column) => classOfColumn(table, index, column))
      .filter(({ extension }) => extension !== undefined);
    return [
      ...onOriginal(own, table, index.parentOid),
      ...(index.isConstraint ? [dependency(own, outer, 'internal')] : []),
      ...(hasPlainColumn ? columns : [addressOf(table), ...columns]).map((to) =>
        dependency(outer, to, 'auto'),
      ),
      ...expressions.flatMap(({ sql, types }) => [
        ...onTypesTransitively(own, sql, types),
        ...onFieldsOverRow(own, sql, table),
      ]),

      ...collationIdsOf(index).flatMap((id) => onCollation(own, id)),
      ...index.columns.flatMap(({ expression }) =>
        onConfigurations(own, expression?.configurations),
      ),
      ...classes.map(({ oid }) => dependency(own, addressAt('extension member', oid))),
    ];
  });
}
