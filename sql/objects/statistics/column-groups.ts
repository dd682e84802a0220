/**
 * CREATE, ALTER and DROP STATISTICS (extended statistics). A statistics object is stored in its table's descriptor and
 * shares the table's schema and owner. ANALYZE counts the distinct combinations of values in its columns.
 */
import type { Steps } from '../../../base/steps.ts';
import { chooseName } from '../../catalog/tables/constraint-names.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import type { ColumnGroup } from '../../catalog/tables/tuning.ts';
import { ownerAfter } from '../../ddl/alter-object.ts';
import { SqlError, notSupported, syntaxError, undefinedColumn } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterStatistics, CreateStatistics } from '../../parser/ast/ast-maintenance.ts';
import type { Expr, QualifiedName } from '../../parser/ast/ast.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { refuse } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import { columnNames } from '../../parser/ast/column-names.ts';
import { statisticsTarget } from '../table/table-tuning.ts';

const COLUMNS_MAX = 8;
const KINDS: ReadonlyMap<string, string> = new Map([
  ['ndistinct', 'd'],
  ['dependencies', 'f'],
  ['mcv', 'm'],
]);

interface TableColumnGroup {
  readonly table: TableDescriptor;
  readonly group: ColumnGroup;
}

export function* createStatistics(editor: SchemaEditor, statement: CreateStatistics): Steps<void> {
  const table = yield* editor.requireTableOrMaterializedView(statement.table);
  yield* editor.requireOwner(table);
  const taken = new Set(yield* namesIn(editor, table.schema));
  const columns = statement.expressions.flatMap((expr) => columnNames(expr));
  const name =
    statement.name?.name ?? chooseName({ table: table.name, columns, label: 'stat' }, taken);
  requireSameSchema(table, statement.name?.schema);
  if (taken.has(name)) {
    const message = `statistics object "${name}" already exists`;
    if (!statement.ifNotExists) throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    editor.ports.notice(SQLSTATE.DUPLICATE_OBJECT, `${message}, skipping`);
    return;
  }
  const unknown = statement.kinds.find((kind) => !KINDS.has(kind));
  if (unknown !== undefined) throw syntaxError(`unrecognized statistics kind "${unknown}"`);
  const wanted = [...KINDS].filter(
    ([kind]) => statement.kinds.length === 0 || statement.kinds.includes(kind),
  );
  const kinds = wanted.map(([, letter]) => letter);
  const columnIds = columnIdsOf(table, statement.expressions);
  const group = { oid: yield* editor.newObjectId(table.schema), name, kinds, columnIds };
  yield* replace(editor, { table, group }, group);
}

function requireSameSchema(table: TableDescriptor, schema = table.schema): void {
  refuse(schema !== table.schema, 'a statistics object in a different schema from its table');
}

/** Validates the columns of a statistics object and returns their ids in table order. */
function columnIdsOf(
  { columns }: TableDescriptor,
  expressions: readonly Expr[],
): readonly number[] {
  const names = expressions.map((expr) => {
    if (expr.kind !== 'column ref')
      throw notSupported(
        'statistics on expressions are not supported',
        'Specify only column names.',
      );
    const name = expr.parts.at(-1) ?? '';
    const column = columns.find((each) => each.name === name && !each.isHidden);
    if (column?.isVirtual)
      throw notSupported('statistics creation on virtual generated columns is not supported');
    if (column !== undefined) return name;
    throw undefinedColumn(name);
  });
  if (names.length > COLUMNS_MAX) {
    throw new SqlError(
      SQLSTATE.TOO_MANY_COLUMNS,
      `cannot have more than ${COLUMNS_MAX} columns in statistics`,
    );
  }
  if (names.length < 2) {
    throw new SqlError(
      SQLSTATE.INVALID_OBJECT_DEFINITION,
      'extended statistics require at least 2 columns',
    );
  }
  if (new Set(names).size < names.length) {
    throw new SqlError(SQLSTATE.DUPLICATE_COLUMN, 'duplicate column name in statistics definition');
  }
  return columns
    .filter(({ name, isHidden }) => names.includes(name) && !isHidden)
    .map(({ id }) => id);
}

export function* alterStatistics(
  editor: SchemaEditor,
  { name, ifExists, change }: AlterStatistics,
): Steps<void> {
  const found = yield* find(editor, name, ifExists);
  if (found === undefined) return;
  const { table, group } = found;
  if (change.kind === 'set statistics') {
    yield* replace(editor, found, { ...group, target: statisticsTarget(editor, change.target) });
  } else if (change.kind === 'owner to') {
    const owner = yield* ownerAfter(editor, table, change.name);
    refuse(owner !== undefined, 'a statistics object with a different owner from its table');
  } else if (change.kind === 'set schema') {
    requireSameSchema(table, change.name.name);
  } else {
    yield* editor.requireCreatePrivilege(table.schema);
    if ((yield* namesIn(editor, table.schema)).includes(change.name.name)) {
      const message = `statistics object "${change.name.name}" already exists in schema "${table.schema}"`;
      throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
    }
    yield* replace(editor, found, { ...group, name: change.name.name });
  }
}

export function* statisticsAddress(
  editor: SchemaEditor,
  name: QualifiedName,
  ifExists: boolean,
): Steps<Address | undefined> {
  const found = yield* find(editor, name, ifExists);
  return found && addressAt('statistics', found.table.id, found.group.oid);
}

/** Copies the statistics objects of `source` for CREATE TABLE (LIKE ...), with generated names. */
export function* copyStatistics(
  editor: SchemaEditor,
  builder: TableBuilder,
  source: TableDescriptor,
  hasComments: boolean,
): Steps<void> {
  for (const { kinds, columnIds: ids, comment } of source.traits?.columnGroups ?? []) {
    const own = builder.traits?.columnGroups ?? [];
    const taken = [...(yield* namesIn(editor, builder.schema)), ...own.map(({ name }) => name)];
    const columns = source.columns.filter(({ id }) => ids.includes(id)).map(({ name }) => name);
    const group = {
      oid: yield* editor.newObjectId(builder.schema),
      name: chooseName({ table: builder.name, columns, label: 'stat' }, new Set(taken)),
      kinds,
      columnIds: columns.map((name) => builder.requireColumn(name).id),
      comment: hasComments ? comment : undefined,
    };
    builder.setTraits({ columnGroups: [...own, group] });
  }
}

/** Statistics objects have no name entries, so they are found through the tables of their schema. */
function* groupsIn({ catalog }: SchemaEditor, schema: string): Steps<readonly TableColumnGroup[]> {
  return (yield* catalog.scans.descriptorsIn(schema, 'table')).flatMap((table) =>
    (table.traits?.columnGroups ?? []).map((group) => ({ table, group })),
  );
}

function* namesIn(editor: SchemaEditor, schema: string): Steps<readonly string[]> {
  return (yield* groupsIn(editor, schema)).map(({ group }) => group.name);
}

/**
 * Finds a statistics object and checks that the user owns it. Returns undefined if it does not exist and `ifExists` is
 * set.
 */
function* find(
  editor: SchemaEditor,
  name: QualifiedName,
  ifExists: boolean,
): Steps<TableColumnGroup | undefined> {
  for (const schema of name.schema === undefined ? editor.ports.searchPath : [name.schema]) {
    const found = (yield* groupsIn(editor, schema)).find(({ group }) => group.name === name.name);
    if (found === undefined) continue;
    yield* editor.requireOwner(found.table, { kind: 'statistics object', name: name.name });
    return found;
  }
  const message = `statistics object "${writtenName(name)}" does not exist`;
  if (!ifExists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  editor.ports.notice('00000', `${message}, skipping`);
  return undefined;
}

function replace(
  editor: SchemaEditor,
  { table, group }: TableColumnGroup,
  by: ColumnGroup,
): Steps<void> {
  const builder = TableBuilder.change(table);
  const others = (table.traits?.columnGroups ?? []).filter(({ oid }) => oid !== group.oid);
  builder.setTraits({ columnGroups: [...others, by] });
  return editor.write(builder.finish());
}
