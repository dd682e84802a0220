/**
 * CREATE TABLE AS and SELECT INTO. They create a table with the columns of a query, and then fill it with an INSERT.
 */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Insert } from '../../parser/ast/ast-change.ts';
import type { CreateTableAs } from '../../parser/ast/ast-schema.ts';
import type { Query } from '../../parser/ast/ast.ts';
import type { PlannedRunner } from '../run/planned-runner.ts';
import type { SessionContext } from '../session-context.ts';
import { runSchemaStatement } from './schema-statements.ts';
import type { Runner } from './sql-prepared.ts';
import { executedJob } from './sql-prepared.ts';
import type { Job, RunMode } from './statement-runner.ts';

export function* createTableAs(
  ctx: SessionContext,
  planned: PlannedRunner,
  runner: Pick<Runner, 'describe'>,
  call: { readonly job: Job; readonly statement: CreateTableAs; readonly mode: RunMode },
): Steps<string> {
  const { statement, mode } = call;
  const { job, query } = yield* queryOf(ctx, runner, call);
  const { columns = [] } = yield* planned.planPart(job, query);
  const created: TableDescriptor[] = [];
  const onCreated = (table: TableDescriptor): void => void created.push(table);
  const made = { kind: 'create table as', statement, columns, onCreated } as const;
  const tag = yield* runSchemaStatement(ctx, job, made, mode);
  const table = created.at(-1);
  if (table === undefined || !statement.withData) return tag;
  const inserted = yield* planned.runPart(job, insertInto(table, query), mode);
  return inserted.replace('INSERT 0', 'SELECT');
}

/**
 * Returns the query and the job to run it in. For AS EXECUTE, the job has the prepared statement's own text and
 * parameters.
 */
function* queryOf(
  ctx: SessionContext,
  runner: Pick<Runner, 'describe'>,
  { job, statement: { query } }: { readonly job: Job; readonly statement: CreateTableAs },
): Steps<{ readonly job: Job; readonly query: Query }> {
  if (query.kind === 'query') return { job, query };
  const executed = yield* executedJob(ctx, runner, { job, statement: query });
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
