/** COPY between a table or query and the client. */
import { must } from '../../../base/assert.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor, ColumnDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { SqlError, internalError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { BinaryCopyWriter } from '../../exec/copy/copy-binary.ts';
import { newCopyCounts, type CopyCounts } from '../../exec/copy/copy-counts.ts';
import { copyFrom } from '../../exec/copy/copy-from.ts';
import type { CopyFormat } from '../../exec/copy/copy-options.ts';
import { resolveCopyOptions } from '../../exec/copy/copy-options.ts';
import { TextCopyWriter } from '../../exec/copy/copy-writer.ts';
import type { Batch, Operator, YielderPorts } from '../../exec/operator.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { ChangeScope } from '../../exec/triggers/statement-triggers.ts';
import type { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import { checksNewRows } from '../../exec/constraints/referential-work.ts';
import { TableWriter } from '../../exec/tables/table-writer.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import type { Copy } from '../../parser/ast/ast-statement.ts';
import { parseStatements } from '../../parser/parse.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { containsObjectNames } from '../../types/sql-type.ts';
import { TableOutput } from './copy-table-output.ts';
import { withReferentialWork } from './deferred-checks.ts';
import { execPorts, executionOf } from '../run/execution.ts';
import type { HistoricalReads } from '../run/historical-reads.ts';
import { RowSkipper } from '../../exec/copy/copy-skipper.ts';
import type { Datum } from '../../types/datum.ts';
import { planForHistoricalSchema } from '../run/historical-reads.ts';
import type { PlannedRunner } from '../run/planned-runner.ts';
import { sourceOf } from '../run/planned-runner.ts';
import type { SessionContext, CatalogContext, SessionWith } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { requireColumnPrivilege, isFilteredForSession } from './privilege-checks.ts';
import { restarting } from '../run/statement-restart.ts';
import type { Job, RunMode } from '../run/job.ts';
import { withCatalog, findRelation, findTable } from '../catalog/table-lookup.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import { defaultSqlOf } from '../../catalog/types/embedded-types.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned, tablesOf } from '../../catalog/partitions/inheritance-tree.ts';
import { currentPartitionTree } from '../../exec/constraints/partition-references.ts';
import { InheritanceWriter } from '../../exec/tables/inheritance-writer.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { materializedOf } from '../../catalog/tables/table-kinds.ts';
import { hasInsteadOf, isTableOfView, tableOfView } from '../../catalog/tables/triggered-views.ts';
import { hasParentLock } from '../../catalog/partitions/partition-groups.ts';
import { ViewWriter } from '../../exec/triggers/view-writer.ts';
import { isReg } from '../../binder/named-oids.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { expressionsOfWrite } from '../../plan/changes/write-calls.ts';
import { requireExecutePrivilege, routineIdsOf } from '../../routines/execute-checks.ts';
import type { ExecutionContext } from '../run/execution.ts';
import { checkOutdatedDefaults } from '../run/outdated-defaults.ts';
import { insertUsesOf } from '../../plan/column-uses.ts';
import { takeTurn } from '../conflicts/table-modes.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { checkStatement } from '../conflicts/newer-rows.ts';
import { checkReadOnly, openPlan } from '../run/open-plan.ts';
import { protectRerun } from '../conflicts/protect-rerun.ts';
import { domainsSeeWrites } from '../../compile/domain-checks.ts';
import { checksSeeWrites } from '../../compile/table-checks.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';

interface CopyCall {
  readonly job: Job;
  readonly statement: Copy;
  readonly mode: RunMode;
  readonly counts: CopyCounts;
  readonly memory: StatementMemory;
}

export function* runCopy(
  ctx: SessionContext,
  planned: PlannedRunner,
  call: Omit<CopyCall, 'counts' | 'memory'>,
): Steps<string> {
  const counts = newCopyCounts(call.statement.direction);
  ctx.reportCopy(counts);
  const memory = ctx.keptMemory.forStatement();
  try {
    return yield* copy(ctx, planned, { ...call, counts, memory });
  } finally {
    memory.end();
    ctx.reportCopy(undefined);
  }
}

function* copy(ctx: SessionContext, planned: PlannedRunner, call: CopyCall): Steps<string> {
  const { statement } = call;
  if (statement.target !== 'stdio') {
    throw notSupported(
      'COPY to or from a file or program on the server is not supported',
      "Use COPY ... FROM STDIN or TO STDOUT, or psql's \\copy.",
    );
  }
  const { encoding } = ctx.settings.config;
  const format = resolveCopyOptions(statement.options, statement.direction, encoding);
  if (statement.direction === 'to') ctx.recorder.forbidReplay('it ran COPY TO');
  // TXN-42: COPY evaluates expressions although it opens no plan.
  if (ctx.ensureBlock().txn.hasDeferred) yield* endDeferral(ctx);
  ctx.sequences.begin(sequenceNames(ctx));
  if (statement.direction === 'to') {
    const past = planned.historicalReadsOf(call.job);
    try {
      return yield* copyTo(ctx, { ...call, planned, past }, format);
    } finally {
      past?.close();
    }
  }
  if (statement.table === undefined) throw notSupported('COPY FROM requires a table');
  const { table: name } = statement;
  return yield* withReferentialWork(ctx, must(ctx.block), (references) =>
    copyToTable(ctx, call, { name, references }, format),
  );
}

function* copyToTable(
  ctx: SessionContext,
  call: CopyCall,
  { name, references }: { readonly name: QualifiedName; readonly references: ReferentialWork },
  format: CopyFormat,
): Steps<string> {
  const { table, tree } = yield* restarting(ctx, () => currentTargetTable(ctx, name, references), {
    isWriting: true,
  });
  call.counts.tableId = table.id;
  ctx.block?.drawOrder.uses.add(insertUsesOf({ table, tree }));
  try {
    return yield* copyIn(ctx, call, { table, tree, references }, format);
  } catch (error) {
    yield* checkOutdatedDefaults(ctx, error, [table]);
    throw error;
  }
}

interface CopyInto {
  readonly table: TableDescriptor;
  /** The partition tree, if the table is partitioned. */
  readonly tree: Member | undefined;
  readonly references: ReferentialWork;
}

/**
 * Looks up the target table and checks its schema fence. This must happen before data arrives, because the statement
 * cannot restart after that.
 */
function* currentTargetTable(
  ctx: CatalogContext & Pick<SessionContext, 'related'>,
  name: QualifiedName,
  references: ReferentialWork,
): Steps<Omit<CopyInto, 'references'>> {
  const table = yield* tableToCopy(ctx, name, 'to');
  const { block } = ctx;
  if (block === undefined) return { table, tree: undefined };
  // A write requires the newest schema.
  if (block.catalog.isAtSnapshot) throw new SchemaMismatch(table.id, table.version);
  const tree = isPartitioned(table)
    ? yield* currentPartitionTree(table, ctx.related, block.txn)
    : undefined;
  for (const each of tablesOf({ table, tree })) {
    const codec = codecOf(each);
    yield* wait(block.txn.get(codec.prefix, codec.fence));
    if (checksNewRows(each) || each.triggers !== undefined) yield* references.constraintsOf(each);
  }
  return { table, tree };
}

function* tableToCopy(
  ctx: CatalogContext,
  name: QualifiedName,
  direction: 'from' | 'to',
): Steps<TableDescriptor> {
  const found = yield* findRelation(ctx, name.schema, name.name);
  const materialized = materializedOf(found);
  if (materialized !== undefined && direction === 'to') {
    throw new SqlError(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `cannot copy to materialized view "${name.name}"`,
    );
  }
  if (materialized?.isPopulated === false) {
    throw notSupported(
      `cannot copy from unpopulated materialized view "${name.name}"`,
      'Use the REFRESH MATERIALIZED VIEW command.',
    );
  }
  if (found?.kind !== 'view') return yield* findTable(ctx, name);
  if (direction === 'to' && hasInsteadOf(found, 'insert')) return tableOfView(found);
  const message = `cannot copy ${direction} view "${name.name}"`;
  const hint =
    direction === 'from'
      ? 'Try the COPY (SELECT ...) TO variant.'
      : 'To enable copying to a view, provide an INSTEAD OF INSERT trigger.';
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, { hint });
}

function* copyIn(
  ctx: SessionContext,
  call: CopyCall,
  into: CopyInto,
  format: CopyFormat,
): Steps<string> {
  const { statement, mode, job } = call;
  const { table, tree, references } = into;
  const { block, shared } = ctx;
  if (block === undefined) return 'COPY 0';
  if (block.isReadOnly && !isTemporary(table)) {
    throw new SqlError(
      SQLSTATE.READ_ONLY_SQL_TRANSACTION,
      'cannot execute COPY FROM in a read-only transaction',
    );
  }
  const { planner } = shared;
  const evalContext = new SessionEvalContext(ctx);
  const ordinals = copyOrdinals(table, statement);
  requireColumnPrivilege(ctx, table, 'a', ordinals);
  if (isFilteredForSession(ctx, table)) {
    const message = 'COPY FROM not supported with row-level security';
    throw notSupported(message, 'Use INSERT statements instead.');
  }
  yield* takeTurn(ctx, tablesOf(into));
  const { txn, drawOrder } = block;
  const [ts, waitCount, timeUses] = [shared.kv.now(), txn.waitCount, drawOrder.timeUses];
  if (ctx.reruns.isDue) yield* protectRerun(ctx);
  const hasOlderTime = drawOrder.hasTime && txn.waitCount > waitCount;
  const hasMarker = statement.options.default !== undefined;
  yield* requireExecuteOnInsert(ctx, into, hasMarker ? [] : ordinals, evalContext.userPrivileges);
  // The parsers of COPY cannot wait for the catalog, which a value such as a `regrole` needs.
  if (table.columns.some(({ type }) => containsObjectNames(type))) yield* evalContext.findObjects();
  const defaultOf = (column: ColumnDescriptor): (() => Datum) | undefined => {
    if (column.isHidden) return () => shared.kv.uniqueInt();
    const sql = defaultSqlOf(column);
    if (sql === undefined) return undefined;
    const computed = planner.columnDefault(sql, column.type, column.defaultTypes);
    return () => computed(evalContext);
  };
  const defaults = table.columns.flatMap((column, ordinal) => {
    const evaluate = ordinals.includes(ordinal) ? undefined : defaultOf(column);
    return evaluate === undefined ? [] : [{ ordinal, evaluate }];
  });
  const columns = ordinals.map((ordinal) => must(table.columns[ordinal]));
  const markerDefaults = hasMarker ? columns.map(defaultOf) : undefined;
  const notice = (message: string): void =>
    ctx.notice(mode.sink, { severity: 'NOTICE', sqlState: '00000', message });
  const skipping = format.format === 'binary' ? undefined : format.skipping;
  const skipper =
    skipping && new RowSkipper({ ...skipping, table: table.name, columns, evalContext, notice });
  const condition =
    statement.where === undefined
      ? undefined
      : planner.condition(table, statement.where, job.text, evalContext);
  // Reading these columns requires SELECT: the condition sees their default values, and the row count reveals its
  // result.
  if (condition !== undefined && condition.ordinals.length > 0)
    requireColumnPrivilege(ctx, table, 'r', condition.ordinals);
  const where = condition?.holds;
  const warn = (message: string, hint: string): void =>
    ctx.notice(mode.sink, { severity: 'WARNING', sqlState: SQLSTATE.WARNING, message, hint });
  const ports = { ...execPorts(ctx), memory: call.memory, format: evalContext, warn };
  const scope = references.scopeOf({ table, tree, events: ['insert'], columns: [] });
  // A stable function in a check, a default or the condition must not see the rows of this statement.
  evalContext.reads = yield* wait(txn.view());
  yield* scope.begin();
  const writer = yield* writerInto(ctx, { ...into, scope }, ordinals, evalContext);
  const input = ctx.copyInputs.open(job, () => mode.sink.copyIn(format.format, ordinals.length));
  const target = {
    writer,
    ordinals,
    defaults,
    markerDefaults,
    skipper,
    where,
    triggers: ctx.triggers,
    counts: call.counts,
    isRowByRow: checksSeeWrites(tablesOf(into)) || domainsSeeWrites(table),
  };
  const count = yield* copyFrom(target, input, format, ports);
  scope.end();
  yield* ctx.routines.around(tablesOf(into), references.finish());
  // TXN-41: a default or a trigger may have combined that time with rows that the wait has revealed.
  if (hasOlderTime && drawOrder.timeUses > timeUses)
    yield* checkStatement(ctx, { ts, lockCount: txn.lockCount });
  if (tree === undefined) block.changes.add(table.id, 'insert', count);
  return `COPY ${count}`;
}

/** Fails with 42501 unless the user may execute the functions that an INSERT of these columns would call. */
function* requireExecuteOnInsert(
  ctx: CatalogContext,
  into: CopyInto,
  ordinals: readonly number[],
  user: RolePrivileges | undefined,
): Steps<void> {
  if (user === undefined) return;
  const defaults = into.table.columns
    .filter(({ generatedSql }, i) => generatedSql === undefined && !ordinals.includes(i))
    .map(({ defaultTypes }) => ({ types: defaultTypes }));
  for (const expression of [...defaults, ...expressionsOfWrite(into, user)]) {
    const routines: (Descriptor | undefined)[] = [];
    for (const id of routineIdsOf(expression))
      routines.push(yield* withCatalog(ctx, (catalog) => catalog.byId(id)));
    requireExecutePrivilege(expression, routines, user);
  }
}

function* writerInto(
  ctx: CatalogContext & SessionWith<'related'> & YielderPorts,
  { table, tree, references, scope }: CopyInto & { readonly scope: ChangeScope },
  ordinals: readonly number[],
  format: SessionEvalContext,
): Steps<RowWriter> {
  const { txn, isExplicit: isInBlock, changes } = must(ctx.block);
  const shape = { table, supplied: ordinals.map((ordinal) => must(table.columns[ordinal]).name) };
  const shapes = { insert: shape, update: shape };
  const ports = {
    txn,
    lock: ctx.settings.parsed.implicitLock,
    format,
    shapes,
    isInBlock,
    yielding: ctx,
  };
  const writerOf = function* (each: TableDescriptor): Steps<TableWriter> {
    const checks = ctx.related.checksOf(each, format);
    const isWatched = checksNewRows(each) || scope.watches(each);
    const watcher = isWatched ? yield* references.watcherOf(scope, each) : undefined;
    return new TableWriter(each, { ...ports, checks, watcher, lockGuard: ctx.related.lockGuard });
  };
  if (isTableOfView(table)) {
    if (hasParentLock(table)) yield* wait(txn.shareParents([table.id], ports.lock));
    return new ViewWriter(table, scope);
  }
  if (tree === undefined) return yield* writerOf(table);
  return new InheritanceWriter(tree, {
    ...ports,
    scope,
    checks: [],
    writerOf,
    newRowId: () => ctx.shared.kv.uniqueInt(),
    count: (tableId, kind, rows) => changes.add(tableId, kind, rows),
  });
}

interface OutputCall extends CopyCall {
  readonly planned: PlannedRunner;
  readonly past: HistoricalReads | undefined;
}

interface CopySource {
  readonly names: readonly string[];
  readonly types: readonly SqlType[];
  readonly rows: Operator;
}

interface StartedCopy {
  readonly source: CopySource;
  readonly first: Batch | undefined;
}

function* copyTo(ctx: SessionContext, call: OutputCall, format: CopyFormat): Steps<string> {
  const { sink } = call.mode;
  const evalContext = new SessionEvalContext(ctx);
  // Fetch the first rows before sending CopyOutResponse. Until then, the statement can still restart transparently.
  const { source, first } = yield* restarting(ctx, function* (): Steps<StartedCopy> {
    const started = yield* copySource(ctx, call, evalContext);
    try {
      return { source: started, first: yield* started.rows.next() };
    } catch (error) {
      started.rows.close();
      throw error;
    }
  });
  const { names, types, rows } = source;
  const output =
    format.format === 'binary'
      ? new BinaryCopyWriter(types, format.encoding)
      : new TextCopyWriter({ names, types }, format, evalContext, ctx.settings.config.encoding);
  const { counts } = call;
  const send = (data: string | Uint8Array): MaybePromise<void> => {
    counts.bytes += Buffer.byteLength(data);
    return sink.copyData(data);
  };
  try {
    sink.copyOut(format.format, names.length);
    const header = output.header();
    if (header !== undefined) yield* wait(send(header));
    for (let batch = first; batch !== undefined; batch = yield* rows.next()) {
      for (const row of batch) {
        const isFull = send(output.row(row));
        counts.rows++;
        if (isFull !== undefined) yield* wait(isFull);
      }
    }
    const end = output.end();
    if (end !== undefined) yield* wait(send(end));
  } finally {
    rows.close();
  }
  sink.copyDone();
  return `COPY ${counts.rows}`;
}

function* copySource(
  ctx: SessionContext,
  { statement, job, planned, past, counts, memory }: OutputCall,
  evalContext: SessionEvalContext,
): Steps<CopySource> {
  if (statement.table !== undefined) {
    const table = yield* tableToCopy(ctx, statement.table, 'from');
    counts.tableId = table.id;
    const ordinals = copyOrdinals(table, statement);
    requireColumnPrivilege(ctx, table, 'r', ordinals);
    if (isPartitioned(table)) {
      const message = `cannot copy from partitioned table "${table.name}"`;
      const hint = 'Try the COPY (SELECT ...) TO variant.';
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, { hint });
    }
    if (ctx.block?.isExplicit === true) yield* takeTurn(ctx, [table]);
    if (statement.columns.length === 0) ctx.block?.txn.dependOnColumns([storageIdOf(table)]);
    if (materializedOf(table) !== undefined) ctx.block?.noteReadView(storageIdOf(table));
    const names = ordinals.map((ordinal) => table.columns[ordinal]?.name ?? '');
    // Use a query, because a plain table scan neither applies policies nor looks up the names of `reg*` values.
    if (isFilteredForSession(ctx, table) || table.columns.some(({ type }) => isReg(type))) {
      return yield* rowsByQuery(ctx, planned, { table, names }, evalContext);
    }
    return {
      names,
      types: ordinals.flatMap((ordinal) => table.columns[ordinal]?.type ?? []),
      rows: new TableOutput(ctx, table, ordinals, memory),
    };
  }
  const { query } = statement;
  if (query === undefined) throw notSupported('COPY TO requires a table or a query');
  const plan = yield* planForHistoricalSchema(past, () => planned.plan(sourceOf(job), query, past));
  if (plan.columns === undefined) {
    throw notSupported('COPY query must have a RETURNING clause');
  }
  const { columns } = plan;
  checkReadOnly(ctx, plan);
  const rows = yield* openPlan(ctx, plan, { parameters: [], isSuspending: false, past });
  if (rows === undefined) throw notSupported('COPY TO is not supported for a latest read');
  return {
    names: columns.map((column) => column.name),
    types: columns.map((column) => column.type),
    rows: { next: () => rows.takeBatch(), close: () => rows.close() },
  };
}

/** Reads a table for COPY TO by running a SELECT on it. */
function* rowsByQuery(
  ctx: ExecutionContext,
  planned: PlannedRunner,
  { table, names }: { readonly table: TableDescriptor; readonly names: readonly string[] },
  evalContext: SessionEvalContext,
): Steps<CopySource> {
  const from = `${quoteIdentifier(table.schema)}.${quoteIdentifier(table.name)}`;
  const text = `SELECT ${names.map(quoteIdentifier).join(', ')} FROM ONLY ${from}`;
  const [parsed] = parseStatements(text);
  if (parsed?.statement.kind !== 'query')
    throw internalError('the statement generated for COPY is not a query');
  const plan = yield* planned.plan({ text, declaredTypes: [] }, parsed.statement);
  if (plan.asksForNames) yield* evalContext.findObjects();
  const running = yield* plan.open(executionOf(ctx, { parameters: [], evalContext }));
  if (running === undefined) throw internalError('COPY of a table must run in a transaction');
  return { names, types: (plan.columns ?? []).map(({ type }) => type), rows: running.rows };
}

/** Returns the ordinals of the columns to copy: those listed, or else all that are neither hidden nor generated. */
function copyOrdinals(table: TableDescriptor, statement: Copy): number[] {
  if (statement.columns.length === 0) {
    return table.columns.flatMap(({ isHidden, generatedSql }, ordinal) =>
      isHidden || generatedSql !== undefined ? [] : [ordinal],
    );
  }
  const ordinals = statement.columns.map(({ name }) => {
    const ordinal = table.columns.findIndex((column) => column.name === name && !column.isHidden);
    if (table.columns[ordinal]?.generatedSql !== undefined) {
      throw new SqlError(
        SQLSTATE.INVALID_COLUMN_REFERENCE,
        `column "${name}" is a generated column`,
        {
          detail: 'Generated columns cannot be used in COPY.',
        },
      );
    }
    if (ordinal >= 0) return ordinal;
    throw new SqlError(
      SQLSTATE.UNDEFINED_COLUMN,
      `column "${name}" of relation "${table.name}" does not exist`,
    );
  });
  const twice = ordinals.find((ordinal, i) => ordinals.indexOf(ordinal) !== i);
  if (twice !== undefined) {
    throw new SqlError(
      SQLSTATE.DUPLICATE_COLUMN,
      `column "${table.columns[twice]?.name ?? ''}" specified more than once`,
    );
  }
  return ordinals;
}
