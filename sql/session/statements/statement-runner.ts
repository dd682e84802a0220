/**
 * Dispatches each statement by its kind. Queries and DML go to `PlannedRunner`, and every other statement goes to the
 * module that implements it. The result is the command tag, or undefined if a portal was suspended at its row limit.
 */
import { unreachable } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AnalyzeRelations } from '../../schema/analyze.ts';
import type { ParsedStatement, Statement } from '../../parser/ast/ast-statement.ts';
import { noParameter } from '../../parser/parse.ts';
import type { Datum } from '../../types/datum.ts';
import type { TableOfQuery } from '../../schema/table-of-query.ts';
import { REPLAYABLE } from '../conflicts/replayable-statements.ts';
import { runCopy } from './copy-statements.ts';
import { createTableAs } from './create-table-as.ts';
import { closeCursors, declareCursor, fetchFrom, fetchedColumns } from './cursor-statements.ts';
import { explainOptions } from '../run/explain-options.ts';
import { lockTables } from './table-locks.ts';
import { PlannedRunner } from '../run/planned-runner.ts';
import { explain, explainColumns, explainedPart } from './explain-statement.ts';
import type { Portal } from '../run/portal.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import { descriptionOf } from '../run/prepared-statement.ts';
import { hasTypeDefinition } from '../../types/enumeration.ts';
import { runAlterSplit, runSchemaStatement } from './schema-statements.ts';
import { maintain } from './maintenance.ts';
import { NODE_COLUMNS, alterCluster, showNodes } from './cluster-statements.ts';
import { requireCheckpointPrivilege, requireOwner, requireSuperuser } from './privilege-checks.ts';
import type { SchemaStatement } from './schema-statements.ts';
import { RANGE_COLUMNS, showRanges, transferLeader } from './range-statements.ts';
import type { Plan, PlannedStatement } from '../../plan/statement-planner.ts';
import type { PreparedDescription, ResultSink } from '../session-api.ts';
import type { SessionContext } from '../session-context.ts';
import {
  discard,
  resetVariable,
  setVariable,
  showColumns,
  showVariable,
} from './setting-statements.ts';
import { setConstraints } from './constraint-statements.ts';
import { deallocate, executePrepared, prepareFromSql } from './sql-prepared.ts';
import { findTable } from '../table-lookup.ts';
import {
  begin,
  commit,
  requireTransactionBlock,
  rollback,
  rollbackToSavepoint,
  importSnapshot,
  setTransaction,
} from './transaction-statements.ts';
import type { MaintenanceStatement } from '../../parser/ast/ast-maintenance.ts';
import type { Materializing } from '../../schema/materialized-views.ts';
import { runMaterialized } from './refresh.ts';
import type { Variables } from '../../binder/variables.ts';
import { describeCall, runCall, runDo } from '../routines/routine-statements.ts';

export interface Job {
  readonly text: string;
  readonly parsed: ParsedStatement;
  readonly parameters: readonly Datum[];
  readonly prepared?: PreparedStatement;
  readonly portal?: Portal;
  /** Variables of the routine that contains the statement. */
  readonly variables?: Variables;
}

export interface RunMode {
  readonly sink: ResultSink;
  /** Row limit. 0 means no limit. */
  readonly maxRows: number;
  /** True for the last statement of a Query message or before a Sync. An implicit transaction ends with it. */
  readonly isLast: boolean;
  /** True if the statement is both the first and the last. Outside a transaction block, it runs in autocommit mode. */
  readonly isAlone: boolean;
  /** Prevents an automatic retry, after an action that cannot be repeated. */
  readonly pin: () => void;
}

export class StatementRunner {
  readonly #ctx: SessionContext;
  readonly #planned: PlannedRunner;

  constructor(ctx: SessionContext) {
    this.#ctx = ctx;
    this.#planned = new PlannedRunner(ctx);
  }

  *run(job: Job, mode: RunMode): Steps<string | undefined> {
    const { statement, parameterCount } = job.parsed;
    if (
      parameterCount > 0 &&
      (job.prepared ?? job.variables) === undefined &&
      statement.kind !== 'prepare'
    ) {
      throw noParameter(job.text, job.parsed);
    }
    if (!REPLAYABLE.has(statement.kind)) {
      this.#ctx.recorder.forbidReplay(`it ran ${statement.kind.toUpperCase()}`);
    }
    switch (statement.kind) {
      case 'query':
      case 'insert':
      case 'update':
      case 'delete':
      case 'merge':
        return yield* this.#planned.run(job, statement, mode);
      case 'explain':
        return yield* explain(this.#ctx, this.#planned, this, { job, statement, mode });
      case 'prepare':
        mode.pin();
        return yield* prepareFromSql(this.#ctx, this, job, statement);
      case 'execute':
        return yield* executePrepared(this.#ctx, this, { job, statement, mode });
      case 'deallocate':
        mode.pin();
        return deallocate(this.#ctx, statement);
      case 'call':
        return yield* runCall(this.#ctx, job, statement, mode);
      case 'do':
        return yield* runDo(this.#ctx, job, statement, mode);
      case 'copy':
        return yield* runCopy(this.#ctx, this.#planned, { job, statement, mode });
      default:
        return yield* this.#runUtility(job, statement, mode);
    }
  }

  *describe(prepared: PreparedStatement): Steps<PreparedDescription> {
    const known = descriptionOf(this.#ctx, prepared);
    if (known !== undefined) return known;
    const { generation } = this.#ctx.shared.catalogCache;
    const { parameterTypes, columns } = yield* this.#describe(prepared);
    const description = {
      parameterTypes,
      // Keep the columns that the client was first told, even if they have changed since.
      columns: prepared.description?.columns ?? columns,
      madeAt: parameterTypes.some(hasTypeDefinition) ? generation : undefined,
    };
    // The description of FETCH is not cached, because it depends on which cursor has that name at the time.
    if (prepared.parsed?.statement.kind !== 'fetch') prepared.description = description;
    return description;
  }

  *#describe(prepared: PreparedStatement): Steps<PreparedDescription> {
    const statement = prepared.parsed?.statement;
    switch (statement?.kind) {
      case 'query':
      case 'insert':
      case 'update':
      case 'delete':
      case 'merge': {
        const { columns, parameterTypes } = yield* this.#planOf(prepared, statement);
        return { columns, parameterTypes };
      }
      case 'call':
        return yield* describeCall(this.#ctx, { text: prepared.text, prepared }, statement);
      case 'show':
        return { columns: showColumns(statement), parameterTypes: [] };
      case 'create table as':
      case 'declare cursor': {
        const { query } = statement;
        const isKept = statement.kind === 'create table as' && statement.isMaterialized === true;
        if (query.kind === 'execute' || isKept) return { columns: undefined, parameterTypes: [] };
        const { parameterTypes } = yield* this.#planOf(prepared, query);
        return { columns: undefined, parameterTypes };
      }
      case 'fetch':
        return { columns: fetchedColumns(this.#ctx, statement), parameterTypes: [] };
      case 'show ranges':
        return { columns: RANGE_COLUMNS, parameterTypes: [] };
      case 'show nodes':
        return { columns: NODE_COLUMNS, parameterTypes: [] };
      case 'explain': {
        const options = explainOptions(prepared.text, statement.options);
        const columns = explainColumns(options);
        const inner = explainedPart(statement);
        if (inner === undefined) return { columns, parameterTypes: [] };
        const { parameterTypes } = yield* this.#planOf(prepared, inner);
        return { columns, parameterTypes };
      }
      case 'execute': {
        const named = this.#ctx.prepared.get(statement.name);
        const columns = named === undefined ? undefined : (yield* this.describe(named)).columns;
        return { columns, parameterTypes: [] };
      }
      default:
        return { columns: undefined, parameterTypes: [] };
    }
  }

  /**
   * Plans a statement to describe it. If it has parameters, an AS OF SYSTEM TIME clause may depend on them, so the
   * current schema is used.
   */
  *#planOf(prepared: PreparedStatement, statement: PlannedStatement): Steps<Plan> {
    const { text, parsed } = prepared;
    const isOpen = parsed === undefined || parsed.parameterCount > 0;
    return isOpen
      ? yield* this.#planned.plan(prepared, statement)
      : yield* this.#planned.planNow({ text, parsed, parameters: [] }, statement, prepared);
  }

  *#runUtility(
    job: Job,
    statement: Exclude<Statement, PlannedKinds>,
    mode: RunMode,
  ): Steps<string | undefined> {
    const ctx = this.#ctx;
    const { sink } = mode;
    switch (statement.kind) {
      case 'begin':
        return begin(ctx, job, statement, sink);
      case 'commit':
        return yield* commit(ctx, statement, sink);
      case 'rollback':
        return yield* rollback(ctx, statement, sink);
      case 'savepoint':
        requireTransactionBlock(ctx, 'SAVEPOINT').savepoint(statement.name, ctx.settings);
        return 'SAVEPOINT';
      case 'release savepoint':
        requireTransactionBlock(ctx, 'RELEASE SAVEPOINT').release(statement.name, ctx.settings);
        return 'RELEASE';
      case 'rollback to savepoint':
        return yield* rollbackToSavepoint(ctx, statement.name);
      case 'set':
        this.#joinMessage(mode);
        return setVariable(ctx, statement, sink);
      case 'set transaction':
        this.#joinMessage(mode);
        if (statement.snapshot !== undefined)
          return yield* importSnapshot(ctx, statement.snapshot, sink);
        return setTransaction(ctx, job, statement, sink);
      case 'set constraints':
        return yield* setConstraints(ctx, statement, sink);
      case 'reset':
        this.#joinMessage(mode);
        return resetVariable(ctx, statement);
      case 'show':
        return yield* showVariable(statement, ctx, sink);
      case 'discard':
        mode.pin();
        return yield* discard(ctx, statement);
      case 'vacuum':
        if (ctx.block?.isExplicit === true) throw inBlock('VACUUM');
        yield* maintain(ctx, job, statement, mode);
        return 'VACUUM';
      case 'analyze':
        yield* maintain(ctx, job, statement, mode);
        return 'ANALYZE';
      case 'refresh':
        return yield* runMaterialized(ctx, this.#planned, { job, statement, mode });
      case 'reindex':
      case 'cluster':
      case 'create statistics':
      case 'alter statistics':
        return yield* runSchemaStatement(ctx, job, statement, mode);
      case 'checkpoint':
        requireCheckpointPrivilege(ctx);
        return 'CHECKPOINT';
      case 'show ranges':
        return yield* this.#showRanges(statement, sink);
      case 'show nodes':
        return yield* showNodes(ctx, sink);
      case 'alter range transfer':
        requireSuperuser(ctx);
        return yield* transferLeader(ctx, statement);
      case 'alter node':
      case 'alter cluster':
        requireSuperuser(ctx);
        if (ctx.block?.isExplicit === true) throw inBlock(statement.kind.toUpperCase());
        return yield* alterCluster(ctx, statement);
      case 'alter index split':
        throw notSupported(
          'splitting an index is not supported',
          'Use ALTER TABLE ... SPLIT AT instead.',
        );
      case 'alter table':
        if (statement.actions.some((action) => action.kind === 'split at')) {
          return yield* runAlterSplit(ctx, job, statement);
        }
        return yield* runSchemaStatement(ctx, job, statement, mode);
      default:
        return yield* this.#runRest(job, statement, mode);
    }
  }

  /**
   * Opens the implicit transaction of a multi-statement message, so that an error in a later statement undoes this one.
   */
  #joinMessage({ isAlone }: RunMode): void {
    if (!isAlone) this.#ctx.block ??= this.#ctx.newBlock(false);
  }

  *#runRest(
    job: Job,
    statement:
      | Exclude<
          SchemaStatement,
          AnalyzeRelations | TableOfQuery | Materializing | MaintenanceStatement
        >
      | RefusedStatement,
    mode: RunMode,
  ): Steps<string> {
    switch (statement.kind) {
      case 'create table':
      case 'create index':
      case 'create schema':
      case 'create extension':
      case 'drop extension':
      case 'alter schema':
      case 'rename schema':
      case 'create sequence':
      case 'create view':
      case 'alter sequence':
      case 'alter table':
      case 'comment':
      case 'alter type':
      case 'alter collation':
      case 'create collation':
      case 'text search':
      case 'create type':
      case 'drop':
      case 'truncate':
      case 'create routine':
      case 'create aggregate':
      case 'create operator':
      case 'create cast':
      case 'alter routine':
      case 'drop routine':
      case 'create trigger':
      case 'alter trigger':
      case 'drop trigger':
      case 'create policy':
      case 'alter policy':
      case 'drop policy':
      case 'create role':
      case 'alter role':
      case 'drop role':
      case 'grant role':
      case 'grant':
      case 'alter default privileges':
      case 'create database':
      case 'alter database':
      case 'drop database':
      case 'reassign owned':
      case 'drop owned':
        return yield* runSchemaStatement(this.#ctx, job, statement, mode);
      case 'create table as':
        if (statement.isMaterialized === true) {
          return yield* runMaterialized(this.#ctx, this.#planned, { job, statement, mode });
        }
        return yield* createTableAs(this.#ctx, this.#planned, this, { job, statement, mode });
      case 'close':
        return closeCursors(this.#ctx, statement);
      case 'declare cursor':
        return yield* declareCursor(this.#ctx, this.#planned, { job, statement, mode });
      case 'fetch':
        return yield* fetchFrom(this.#ctx, this.#planned, { statement, mode });
      case 'lock table':
        return yield* lockTables(this.#ctx, statement);
      case 'listen':
        this.#ctx.notifications.listen(statement.channel);
        return 'LISTEN';
      case 'unlisten':
        this.#ctx.notifications.unlisten(statement.channel);
        return 'UNLISTEN';
      case 'notify':
        this.#ctx.notifications.notify(statement.channel, statement.payload ?? '');
        return 'NOTIFY';
      case 'unsupported':
        if (statement.missing !== undefined) {
          const message = `${statement.missing} does not exist, skipping`;
          this.#ctx.notice(mode.sink, { severity: 'NOTICE', sqlState: '00000', message });
          return statement.phrase;
        }
        throw notSupported(`${statement.phrase} is not supported`, HINTS.get(statement.phrase));
      default:
        return unreachable(statement);
    }
  }

  *#showRanges(
    statement: Extract<Statement, { kind: 'show ranges' }>,
    sink: ResultSink,
  ): Steps<string> {
    if (statement.index !== undefined)
      throw notSupported('SHOW RANGES FROM INDEX is not supported');
    const table =
      statement.table === undefined ? undefined : yield* findTable(this.#ctx, statement.table);
    // Range boundaries reveal key values, so only the table's owner or a superuser may see them.
    if (table === undefined) requireSuperuser(this.#ctx);
    else requireOwner(this.#ctx, table);
    return yield* showRanges(this.#ctx, table, sink);
  }
}

type PlannedKinds = Extract<
  Statement,
  {
    kind:
      | 'query'
      | 'insert'
      | 'update'
      | 'delete'
      | 'merge'
      | 'explain'
      | 'prepare'
      | 'execute'
      | 'deallocate'
      | 'call'
      | 'do'
      | 'copy';
  }
>;

type RefusedStatement = Extract<
  Statement,
  {
    kind:
      | 'create table as'
      | 'declare cursor'
      | 'fetch'
      | 'close'
      | 'lock table'
      | 'listen'
      | 'notify'
      | 'unlisten'
      | 'unsupported';
  }
>;

const HINTS: ReadonlyMap<string, string> = new Map([
  ['CREATE RULE', 'Use a trigger instead. On a view, use an INSTEAD OF trigger.'],
]);

function inBlock(what: string): SqlError {
  return new SqlError(
    SQLSTATE.ACTIVE_SQL_TRANSACTION,
    `${what} cannot run inside a transaction block`,
  );
}
