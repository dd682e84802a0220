/** Indexes as catalog objects. */
import type { Dependency } from '../../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../../catalog/dependencies.ts';
import type { IndexDescriptor, TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes, referencedIndex } from '../../../catalog/descriptors.ts';
import { CLASS } from '../../../catalog/system/oids.ts';
import { classOfColumn, usesDefaultBtreeClass } from '../../../catalog/tables/index-classes.ts';
import { neededColumns } from '../../../catalog/tables/index-parts.ts';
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
  *impliedDependencies(editor, { holder, part: { oid, isUnique, isTemporal } }) {
    if (holder.kind !== 'table' || !(isUnique || isTemporal)) return [];
    return (yield* referencesTo(editor, holder))
      .filter(
        ({ key }) => referencedIndex(holder, key.referencedColumnIds, key.hasPeriod)?.oid === oid,
      )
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
  const edges: Dependency[] = [];
  for (const index of namedIndexes(table)) {
    const own = addressAt('index', table.id, index.oid);
    const outer = index.isConstraint ? addressAt('constraint', table.id, index.constraintOid) : own;
    edges.push(...onOriginal(own, table, index.parentOid));
    if (index.replacesOid !== undefined)
      edges.push(dependency(own, addressAt('index', table.id, index.replacesOid), 'auto'));
    if (index.isConstraint) edges.push(dependency(own, outer, 'internal'));
    if (index.columns.every(({ expression }) => expression !== undefined))
      edges.push(dependency(outer, addressOf(table), 'auto'));
    for (const { id } of neededColumns(table, index))
      edges.push(dependency(outer, addressAt('column', table.id, id), 'auto'));
    const onExpression = (sql: string, types: IndexDescriptor['whereTypes']): void => {
      edges.push(...onTypesTransitively(own, sql, types), ...onFieldsOverRow(own, sql, table));
    };
    if (index.where !== undefined) onExpression(index.where, index.whereTypes);
    for (const column of index.columns) {
      const { expression, collationId, operatorClass } = column;
      if (expression !== undefined) onExpression(expression.sql, expression.types);
      edges.push(
        ...onCollation(own, collationId),
        ...onConfigurations(own, expression?.configurations),
      );
      if (operatorClass === undefined || usesDefaultBtreeClass(index, column)) continue;
      const { oid, extension } = classOfColumn(table, index, column);
      if (extension !== undefined) edges.push(dependency(own, addressAt('extension member', oid)));
    }
  }
  return edges;
}
