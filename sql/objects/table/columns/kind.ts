/** The columns of tables, views and composite types, and their defaults, as catalog objects. */
import type { Steps } from '../../../../base/steps.ts';
import type { Address, Dependency, DependencyType } from '../../../catalog/dependencies.ts';
import { addressAt, dependency } from '../../../catalog/dependencies.ts';
import type {
  ColumnDescriptor,
  Descriptor,
  RelationDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { columnsByName, isOwnable, ownedSequenceIds } from '../../../catalog/descriptors.ts';
import { CLASS } from '../../../catalog/system/oids.ts';
import { attributeNumber, gapsAfterDrop } from '../../../catalog/tables/attribute-numbers.ts';
import { namesIn } from '../../../catalog/tables/index-parts.ts';
import { isSimpleBuiltIn } from '../../../catalog/types/embedded-types.ts';
import type { ObjectKind } from '../../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { Part } from '../../common-operations.ts';
import {
  describeDescriptor,
  noComment,
  noDependencies,
  nothing,
  partOperations,
} from '../../common-operations.ts';
import {
  onConfigurations,
  onDeclaredType,
  onEmbedded,
  onFieldsOfDefault,
  onFieldsOverRow,
  onNamedRelations,
  onTypes,
  onTypesTransitively,
} from '../../references.ts';
import { alterTableById } from '../alteration.ts';
import { changeTable } from '../partitions/inheritance-links.ts';
import { RecentMemo } from '../../../../base/cache/recent-memo.ts';

type Column = Pick<ColumnDescriptor, 'id' | 'name' | 'comment'> & {
  readonly defaultOid?: number | undefined;
};

export function columnsOfHolder(holder: Descriptor | undefined): readonly Column[] {
  if (holder?.kind === 'type') return holder.attributes ?? [];
  return holder?.kind === 'table' || holder?.kind === 'view' ? columnsByName(holder) : [];
}

const numbers = new RecentMemo<Descriptor, ReadonlyMap<number | undefined, number>>();

/** Returns a column's `attnum`, or 0. The numbers are cached, because callers ask for every column of a wide relation. */
function columnNumber(holder: Descriptor | undefined, id: number | undefined): number {
  if (holder === undefined) return 0;
  let known = numbers.get(holder);
  if (known === undefined) {
    known = new Map(
      columnsOfHolder(holder).map((each, i) => [each.id, attributeNumber(holder, i)]),
    );
    numbers.set(holder, known);
  }
  return known.get(id) ?? 0;
}

function describeColumn(editor: SchemaEditor, { holder, part }: Part<Column>): string {
  return `column ${part.name} of ${holder.kind === 'type' ? 'composite ' : ''}${describeDescriptor(editor, holder)}`;
}

/** Changes a column. The fields of `changes` must be ones that the holder's columns have. */
function* changeColumn(
  editor: SchemaEditor,
  { holder, part: { name } }: Part<Column>,
  changes: Partial<
    Pick<ColumnDescriptor, 'comment' | 'defaultSql' | 'defaultOid' | 'defaultTypes'>
  >,
): Steps<void> {
  const changed = <T extends { readonly name: string }>(all: readonly T[] = []): T[] =>
    all.map((each) => (each.name === name ? { ...each, ...changes } : each));
  const version = holder.version + 1;
  if (holder.kind === 'view')
    yield* editor.write({ ...holder, columns: changed(holder.columns), version });
  else if (holder.kind === 'type')
    yield* editor.write({ ...holder, attributes: changed(holder.attributes), version });
  else {
    yield* changeTable(editor, holder.id, (builder) => {
      builder.replaceColumn({ ...builder.requireColumn(name), ...changes });
    });
  }
}

export const COLUMN_KIND: ObjectKind<Part<Column>> = {
  dropPass: 'columns',
  *find(source, address) {
    const holder = yield* source.descriptor(address.id);
    const part = columnsOfHolder(holder).find(({ id }) => id === address.part);
    return part !== undefined && holder !== undefined && isOwnable(holder)
      ? { holder, part }
      : undefined;
  },
  catalogAddress: ({ id, part }, holder) => [CLASS.relation, id, columnNumber(holder, part)],
  describe: describeColumn,
  setComment: (editor, column, comment) => changeColumn(editor, column, { comment }),

  impliedDependencies: noDependencies,

  drop(editor, { holder, part: { id } }) {
    if (holder.kind === 'type') {
      const attributes = holder.attributes?.filter((each) => each.id !== id);
      return editor.write({ ...holder, attributes, version: holder.version + 1 });
    }
    return alterTableById(editor, holder.id, (builder) => {
      const position = builder.columns
        .filter(({ isHidden }) => !isHidden)
        .findIndex((each) => each.id === id);
      builder.setTraits({
        droppedNumbers: gapsAfterDrop(position, builder.traits?.droppedNumbers),
      });
      builder.columns = builder.columns.filter((each) => each.id !== id);
    });
  },
};

export const DEFAULT_KIND: ObjectKind<Part<Column>> = {
  ...partOperations(CLASS.default, (holder) =>
    columnsOfHolder(holder).map((each) => ({ ...each, oid: each.defaultOid })),
  ),
  describe: (editor, column) => `default value for ${describeColumn(editor, column)}`,
  setComment: noComment,
  drop(editor, column, isDropped) {
    if (isDropped(addressAt('column', column.holder.id, column.part.id))) return nothing();
    return changeColumn(editor, column, {
      defaultSql: undefined,
      defaultOid: undefined,
      defaultTypes: undefined,
    });
  },
};

/** Returns the edges from a part of a table to the columns that its SQL names. */
export function onColumnsIn(
  from: Address,
  relation: RelationDescriptor,
  names: readonly string[],
  type: DependencyType,
): Dependency[] {
  if (names.length === 0) return [];
  return columnsByName(relation)
    .filter(({ name }) => names.includes(name))
    .map(({ id }) => dependency(from, addressAt('column', relation.id, id), type));
}

export function columnReferences(table: TableDescriptor): Dependency[] {
  const edges: Dependency[] = [];
  table.columns.forEach((column) => addColumnEdges(edges, table, column));
  return edges;
}

/** This runs for every column of every version of a table, so it skips the groups of edges that must be empty. */
function addColumnEdges(
  edges: Dependency[],
  table: TableDescriptor,
  column: ColumnDescriptor,
): void {
  const { type, identity, defaultSql, generatedSql, defaultTypes, configurations } = column;
  const own = addressAt('column', table.id, column.id);
  const isBuiltIn = isSimpleBuiltIn(type);
  if (!isBuiltIn) edges.push(...onDeclaredType(own, type));
  if (column.ownedSequenceId !== undefined) {
    const how = identity === undefined ? 'auto' : 'internal';
    for (const id of ownedSequenceIds(column))
      edges.push(dependency(addressAt('relation', id), own, how));
  }
  if ((defaultSql ?? generatedSql) === undefined || identity !== undefined) return;
  const value = addressAt('default', table.id, column.defaultOid);
  edges.push(dependency(value, own, generatedSql === undefined ? 'auto' : 'internal'));
  if (generatedSql !== undefined)
    edges.push(...onColumnsIn(value, table, namesIn(generatedSql), 'normal'));
  if (!isBuiltIn) edges.push(...onTypes(value, [type]));
  if (defaultTypes !== undefined) {
    edges.push(
      ...(generatedSql === undefined
        ? onEmbedded(value, defaultSql, defaultTypes)
        : onTypesTransitively(value, generatedSql, defaultTypes)),
    );
    edges.push(...onFieldsOfDefault(value, column));
  }
  if (generatedSql !== undefined) edges.push(...onFieldsOverRow(value, generatedSql, table));
  if (configurations !== undefined) edges.push(...onConfigurations(value, configurations));
  if (table.namedRelations !== undefined)
    edges.push(...onNamedRelations(value, defaultSql, table.namedRelations));
}
