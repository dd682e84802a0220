/**
 * CREATE and REFRESH MATERIALIZED VIEW. One transaction changes the catalog, and then runs the view's query with its
 * owner's privileges. Other transactions read the old rows until it commits.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { changeRows, fillRows } from '../../exec/tables/refresh-rows.ts';
import { TableWriter } from '../../exec/tables/table-writer.ts';
import type { CreateTableAs } from '../../parser/ast/ast-schema.ts';
import type { Refresh } from '../../parser/ast/ast-maintenance.ts';
import type { Query } from '../../parser/ast/ast.ts';
import { NO_PARAMETERS, withValues } from '../run/bound-parameters.ts';
import { selectOf } from '../../objects/view/create-view.ts';
import { execPorts, lockOptions } from '../run/execution.ts';
import type { Executable, PlannedRunner } from '../run/planned-runner.ts';
import { restarting } from '../run/statement-restart.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { Job, RunMode } from '../run/job.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import { nameRemover } from '../../binder/named-oids.ts';
import type { Row } from '../../types/datum.ts';
import type { RowStream } from '../run/row-stream.ts';
import { materialize } from '../../objects/view/materialized-views.ts';
import { checkFill, checkingFill, horizonAfter, ownsDraws } from '../conflicts/newer-rows.ts';
import { DdlEvents } from './ddl-events.ts';
import { runSchemaChange } from './schema-changes.ts';
import type { Runner } from './runner.ts';
import { type CopyKind, asCopy, copiesOf } from '../conflicts/copies.ts';

export function* runMaterialized(
  { ctx, planned }: Runner,
  statement: CreateTableAs | Refresh,
  job: Job,
  mode: RunMode,
): Steps<string> {
  const isRefresh = statement.kind === 'refresh';
  const ready: TableDescriptor[] = [];
  const onReady = (view: TableDescriptor): void => void ready.push(view);
  const tag = isRefresh ? 'REFRESH MATERIALIZED VIEW' : 'CREATE MATERIALIZED VIEW';
  const events = new DdlEvents(ctx, statement, tag);
  copiesOf(ctx.ensureBlock());
  const change = runSchemaChange(ctx, job, mode, {
    tag,
    events,
    endsLater: true,
    apply: (editor) => materialize(editor, { statement, onReady }),
  });
  const horizon = yield* horizonAfter(ctx, change);
  const timeUses = ctx.block?.drawOrder.timeUses;
  const view = ready.at(-1);
  const kind = kindOf(statement);
  const write = kind === 'concurrent refresh' ? changeRows : fillRows;
  const mayRenew = ownsDraws(ctx);
  const fill = (target: TableDescriptor): Steps<number> => {
    const writing = writeRows(ctx, planned, { view: target, mode, write });
    return asCopy(ctx, kind, checkingFill(ctx, writing, target, mayRenew), target);
  };
  const count = view && (yield* writeAsOwner(ctx, view, () => fill(view)));
  // A stored query can get the transaction's time only from the clock.
  if (horizon && view && (!isRefresh || ctx.block?.drawOrder.timeUses !== timeUses))
    yield* checkFill(ctx, horizon, view);
  yield* events.end();
  return isRefresh || count === undefined ? tag : `SELECT ${count}`;
}

function kindOf(statement: CreateTableAs | Refresh): CopyKind {
  if (statement.kind !== 'refresh') return 'new table';
  return statement.isConcurrent ? 'concurrent refresh' : 'refresh';
}

function* writeAsOwner(
  ctx: SessionContext,
  view: TableDescriptor,
  write: () => Steps<number>,
): Steps<number> {
  // The query may call the owner's functions, which must not gain the privileges of the user who refreshes the view.
  const leave = ctx.settings.enterRestricted(view, ownerOf(view));
  try {
    const count = yield* restarting(ctx, write, { isWriting: true });
    ctx.block?.changes.add(view.id, 'insert', count);
    return count;
  } finally {
    leave();
  }
}

function* writeRows(
  ctx: SessionContext,
  planned: PlannedRunner,
  {
    view,
    mode,
    write,
  }: { readonly view: TableDescriptor; readonly mode: RunMode; readonly write: typeof fillRows },
): Steps<number> {
  const source = { text: '', declaredTypes: [] };
  const plan = (): Steps<Executable> =>
    withValues(source, NO_PARAMETERS, () => planned.plan(source, queryOf(view), undefined, {}));
  const { rows } = yield* planned.start({ plan, past: undefined }, { ...mode, maxRows: 0 });
  const { txn, isExplicit: isInBlock } = must(ctx.block);
  const memory = ctx.keptMemory.forStatement();
  try {
    const format = new SessionEvalContext(ctx);
    const writer = new TableWriter(view, {
      txn,
      lock: lockOptions(ctx),
      format,
      isInBlock,
      checks: [],
    });
    const newRowId = (): bigint => ctx.shared.kv.uniqueInt();
    const removeNames = nameRemover(view.columns);
    const next =
      removeNames === undefined ? () => rows.next() : () => nextWithoutNames(rows, removeNames);
    return yield* write(next, {
      ...execPorts(ctx),
      memory,
      txn,
      writer,
      format,
      newRowId,
    });
  } finally {
    rows.close();
    memory.end();
  }
}

function* nextWithoutNames(
  rows: RowStream,
  removeNames: (row: Row) => Row,
): Steps<Row | undefined> {
  const row = yield* rows.next();
  return row && removeNames(row);
}

function queryOf({ schema, name, columns }: TableDescriptor): Query {
  const names = columns.filter(({ isHidden }) => !isHidden).map((column) => column.name);
  const position = 0;
  const named = { catalog: undefined, schema, name, position };
  const item = { name: named, only: false, alias: undefined, isDefinition: true, position };
  return selectOf(names, { kind: 'table ref', ...item }, position);
}
