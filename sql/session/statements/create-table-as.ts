/**
 * CREATE TABLE AS and SELECT INTO. They create a table with the columns of a query, and then fill it with an INSERT.
 * The names in that INSERT keep the meaning that they had before the table existed, as in
 * `CREATE TEMP TABLE t AS SELECT * FROM t`.
 */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Insert } from '../../parser/ast/ast-change.ts';
import type { CreateTableAs } from '../../parser/ast/ast-schema.ts';
import type { Query } from '../../parser/ast/ast.ts';
import { checkFill, horizonAfter } from '../conflicts/newer-rows.ts';
import { DdlEvents } from './ddl-events.ts';
import type { Runner } from './runner.ts';
import { executedJob } from './sql-prepared.ts';
import type { Job, RunMode } from '../run/job.ts';
import { createTableOf } from '../../objects/table/table-of-query.ts';
import { runSchemaChange } from './schema-changes.ts';
import { copiesOf } from '../conflicts/copies.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { hasSameColumns } from '../run/planned-runner.ts';

export function* createTableAs(
  runner: Runner,
  statement: CreateTableAs,
  own: Job,
  mode: RunMode,
): Steps<string> {
  const { ctx, planned } = runner;
  const { job, query } = yield* queryOf(runner, statement, own);
  const described = yield* planned.planPart(job, query);
  const { columns = [] } = described;
  const created: TableDescriptor[] = [];
  const onCreated = (table: TableDescriptor): void => void created.push(table);
  const events = new DdlEvents(
    ctx,
    statement,
    statement.isSelectInto ? 'SELECT INTO' : 'CREATE TABLE AS',
  );
  let tag = 'CREATE TABLE AS';
  const { targetIds } = copiesOf(ctx.ensureBlock());
  const change = runSchemaChange(ctx, job, mode, {
    tag,
    allowsParameters: true,
    events,
    endsLater: true,
    apply: (editor) => createTableOf(editor, { statement, columns, onCreated }),
  });
  const horizon = yield* horizonAfter(ctx, change);
  const table = created.at(-1);
  if (table !== undefined) {
    const once = { newTableId: table.id };
    if (statement.withData) {
      targetIds.add(table.id);
      tag = yield* planned.runPart(job, insertInto(table, query), mode, once);
    }
    // The first plan may have been stale, and the INSERT assigns by position.
    if (!hasSameColumns(described, yield* planned.planPart(job, query, once))) {
      for (const { id } of [...described.tables, ...described.views])
        ctx.shared.catalogCache.forget(id);
      throw new KvError('snapshot_moved', 'another transaction changed the columns of the query');
    }
    if (statement.withData && horizon !== undefined) yield* checkFill(ctx, horizon, table);
  }
  yield* events.end();
  return tag.replace('INSERT 0', 'SELECT');
}

/**
 * Returns the query and the job to run it in. For AS EXECUTE, the job has the prepared statement's own text and
 * parameters.
 */
function* queryOf(
  runner: Runner,
  { query }: CreateTableAs,
  job: Job,
): Steps<{ readonly job: Job; readonly query: Query }> {
  if (query.kind === 'query') return { job, query };
  const executed = yield* executedJob(runner, query, job);
  const statement = executed?.parsed.statement;
  if (executed !== undefined && statement?.kind === 'query') {
    return { job: executed, query: statement };
  }
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'prepared statement is not a SELECT');
}

function insertInto({ schema, name }: TableDescriptor, query: Query): Insert {
  const { position } = query;
  return {
    kind: 'insert',
    // Move the WITH clause to the INSERT, because data-modifying CTEs are allowed only at the top level.
    with: query.with,
    table: { catalog: undefined, schema, name, position },
    alias: undefined,
    columns: [],
    overriding: undefined,
    source: { ...query, with: undefined },
    onConflict: undefined,
    returning: [],
    position,
  };
}
