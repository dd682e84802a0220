/**
 * Materialized views in the catalog. A materialized view is a table that also stores a query, like a view. Only REFRESH
 * changes its rows (see sql/session/statements/refresh.ts).
 */
import { assert } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { materializedOf } from '../../catalog/tables/table-kinds.ts';
import { TEMPORARY_SCHEMA, isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { withGroupingKeys } from '../stored-sql.ts';
import { SqlError, notSupported, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { canMatchRowsBy } from '../../exec/tables/refresh-rows.ts';
import type { Refresh } from '../../parser/ast/ast-maintenance.ts';
import type { CreateTableAs } from '../../parser/ast/ast-schema.ts';
import { printQuery } from '../../parser/print/print.ts';
import { beginTable, storeNewTable } from '../table/create-table.ts';
import { checkTableParameters } from '../table/storage-parameters.ts';
import { addColumnsOfQuery } from '../table/table-of-query.ts';
import { withNames } from './create-view.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';

/** The catalog part of CREATE or REFRESH MATERIALIZED VIEW. */
interface Materializing {
  readonly statement: CreateTableAs | Refresh;
  /** Called with the view if the caller must now run its query to populate it. */
  readonly onReady: (view: TableDescriptor) => void;
}

export function* materialize(
  editor: SchemaEditor,
  { statement, onReady }: Materializing,
): Steps<void> {
  const view =
    statement.kind === 'refresh'
      ? yield* beginRefresh(editor, statement)
      : yield* create(editor, statement);
  if (view !== undefined && statement.withData) onReady(view);
}

function* create(
  editor: SchemaEditor,
  statement: CreateTableAs,
): Steps<TableDescriptor | undefined> {
  const { query, persistence } = statement;
  if (query.kind !== 'query') throw syntaxError('a materialized view must be defined by a query');
  if (persistence === 'unlogged') throw notSupported('materialized views cannot be unlogged');
  checkTableParameters(statement.storage);
  const bound = yield* withNamesInTxn(editor, (names) =>
    editor.ports.expressions.view(query, names),
  );
  const builder = yield* beginTable(editor, statement);
  if (builder === undefined) return undefined;
  if (
    builder.schema === TEMPORARY_SCHEMA ||
    bound.uses.some((use) => isTemporaryId(use.relationId))
  ) {
    throw notSupported('materialized views must not use temporary tables or views');
  }
  yield* addColumnsOfQuery(editor, builder, statement.columns, bound.columns);
  const sql = printQuery(withNames(bound.query, bound.columns, columnsByName(builder.finish())));
  const ruleOid = yield* editor.newObjectId();
  builder.setTraits({
    materialized: { sql, uses: bound.uses, ruleOid, isPopulated: statement.withData },
  });
  const view = yield* withGroupingKeys(editor, builder.finish());
  assert(view.kind === 'table', 'a materialized view is a table');
  yield* storeNewTable(editor, view);
  return view;
}

/** Empties the view as TRUNCATE does. With CONCURRENTLY it keeps the rows and only locks out other refreshes. */
function* beginRefresh(
  editor: SchemaEditor,
  { name, isConcurrent, withData }: Refresh,
): Steps<TableDescriptor> {
  const found = yield* editor.find(name);
  if (found === undefined) throw yield* editor.notFoundError(name);
  const { descriptor: view } = found;
  const materialized = found.kind === 'index' ? undefined : materializedOf(view);
  if (materialized === undefined || view.kind !== 'table') {
    const message = `"${name.name}" is not a materialized view`;
    throw found.kind === 'table'
      ? notSupported(message)
      : wrongKind(`"${name.name}" is not a table or materialized view`);
  }
  yield* editor.requireOwner(view);
  editor.ports.copies?.targetIds.add(view.id);
  yield* editor.ports.takeTurn([view]);
  if (isConcurrent) {
    checkConcurrentRefresh(view, materialized.isPopulated, withData);
    yield* editor.lockOutWriters(view);
    return view;
  }
  const builder = TableBuilder.change(view);
  builder.renewIndexes();
  builder.setTraits({ materialized: { ...materialized, isPopulated: withData } });
  const emptied = builder.finish();
  yield* editor.write(emptied);
  // TXN-48: the snapshot may be older than the lock, and than another refresh. CONCURRENTLY reads these rows anyway.
  if (!isBroken('TXN-48 order')) editor.ports.txn.dependOn(codecOf(view).span);
  yield* editor.discard(view, [view.primary, ...view.indexes]);
  return emptied;
}

function checkConcurrentRefresh(
  view: TableDescriptor,
  isPopulated: boolean,
  withData: boolean,
): void {
  if (!isPopulated)
    throw notSupported('CONCURRENTLY cannot be used when the materialized view is not populated');
  if (!withData) throw syntaxError('CONCURRENTLY and WITH NO DATA options cannot be used together');
  if (view.indexes.some(canMatchRowsBy)) return;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot refresh materialized view "${view.schema}.${view.name}" concurrently`,
    {
      hint: 'Create a unique index with no WHERE clause on one or more columns of the materialized view.',
    },
  );
}

function wrongKind(message: string): SqlError {
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
}
