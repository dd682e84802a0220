/**
 * Runs DDL statements in a session: sets up their transaction, restarts them when the snapshot moves, and returns their
 * command tags.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { alterTableWithDescendants } from '../../schema/inheritance-alter.ts';
import type { AnalyzeRelations } from '../../schema/analyze.ts';
import { analyzeRelations } from '../../schema/analyze.ts';
import { commentOn } from '../../schema/comment.ts';
import { createExtension, dropExtension } from '../../schema/extensions.ts';
import { createTableWithInheritance } from '../../schema/inheritance-create.ts';
import { propagateToChildren } from '../../schema/inheritance-propagation.ts';
import type { TableOfQuery } from '../../schema/table-of-query.ts';
import { createTableOf } from '../../schema/table-of-query.ts';
import { alterDefaultPrivileges } from '../../schema/roles/default-privileges.ts';
import { grantPrivileges } from '../../schema/roles/grants.ts';
import { changeOwned } from '../../schema/roles/owned-objects.ts';
import { alterSchemaOwner } from '../../schema/roles/owners.ts';
import { alterRole, createRole, dropRole, grantRole } from '../../schema/roles/role-changes.ts';
import { createView } from '../../schema/create-view.ts';
import { alterCollation, createCollation } from '../../schema/collations.ts';
import { alterType, createType } from '../../schema/user-types.ts';
import { createIndex } from '../../schema/create-objects.ts';
import { dropObjects, truncate } from '../../schema/drop-objects.ts';
import { changePolicies } from '../../schema/policies.ts';
import type { NamedBuild } from '../../schema/index-build.ts';
import type { SchemaEditor } from '../../schema/schema-change.ts';
import { renameSchema } from '../../schema/rename-schema.ts';
import { alterSequence, createSequence } from '../../schema/sequence-change.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { ordinalsOf } from '../../exec/tables/table-codec.ts';
import type { AlterTable } from '../../parser/ast/ast-schema.ts';
import type { PolicyStatement } from '../../parser/ast/ast-policy.ts';
import type { RoleStatement } from '../../parser/ast/ast-roles.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import type { Datum } from '../../types/datum.ts';
import { completeIndex } from './index-completion.ts';
import { splitTable } from './range-statements.ts';
import type { Notice } from '../../errors/notice.ts';
import type { SessionContext } from '../session-context.ts';
import { SessionEvalContext } from '../session-eval-context.ts';
import { requireOwner } from './privilege-checks.ts';
import { restarting } from '../run/statement-restart.ts';
import type { Job, RunMode } from './statement-runner.ts';
import { findTable, sequenceNames } from '../table-lookup.ts';
import type { DatabaseStatement } from '../../parser/ast/ast-databases.ts';
import { endDatabaseStatement, runDatabaseStatement } from './database-statements.ts';
import type { MaintenanceStatement } from '../../parser/ast/ast-maintenance.ts';
import { alterStatistics, createStatistics } from '../../schema/column-groups.ts';
import type { Materializing } from '../../schema/materialized-views.ts';
import { materialize } from '../../schema/materialized-views.ts';
import { cluster, reindex } from '../../schema/reindex.ts';
import { createSchemaWith } from '../../schema/schema-elements.ts';
import type { RoutineStatement } from '../../parser/ast/ast-routine.ts';
import { createRoutine } from '../../schema/routines/create-routine.ts';
import { alterRoutine, dropRoutines } from '../../schema/routines/routine-changes.ts';
import { makeEditor } from './session-editor.ts';
import { createDerived } from '../../schema/routines/create-derived.ts';
import {
  createTrigger,
  dropTrigger,
  renameTrigger,
} from '../../schema/triggers/trigger-changes.ts';
import { changeSearchObject } from '../../schema/search-objects.ts';
import { noParameter } from '../../parser/parse.ts';

export type SchemaStatement =
  | RoleStatement
  | DatabaseStatement
  | PolicyStatement
  | RoutineStatement
  | AnalyzeRelations
  | TableOfQuery
  | Materializing
  | Exclude<MaintenanceStatement, { kind: 'refresh' }>
  | Extract<
      Statement,
      {
        kind:
          | 'create table'
          | 'create index'
          | 'create schema'
          | 'create extension'
          | 'drop extension'
          | 'alter schema'
          | 'rename schema'
          | 'create sequence'
          | 'create view'
          | 'alter sequence'
          | 'alter table'
          | 'comment'
          | 'alter type'
          | 'alter collation'
          | 'create collation'
          | 'text search'
          | 'create type'
          | 'drop'
          | 'truncate';
      }
    >;

export function* runSchemaStatement(
  ctx: SessionContext,
  job: Job,
  statement: SchemaStatement,
  mode: RunMode,
): Steps<string> {
  // DDL cannot have parameters. CREATE TABLE AS is the exception, because it stores only the query's columns and not
  // the query.
  if (job.parsed.parameterCount > 0 && statement.kind !== 'create table as') {
    throw noParameter(job.text, job.parsed);
  }
  const { sink } = mode;
  const isAlone = ctx.block === undefined && mode.isAlone;
  // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
  const isFirst = isAlone || (ctx.block === undefined && job.portal !== undefined);
  const isConcurrent = 'concurrently' in statement && statement.concurrently;
  if (isConcurrent && ctx.block?.isExplicit === true) {
    throw new SqlError(
      SQLSTATE.ACTIVE_SQL_TRANSACTION,
      `${tagOf(statement)} CONCURRENTLY cannot run inside a transaction block`,
    );
  }
  ctx.block ??= ctx.newBlock(false);
  const { block } = ctx;
  // ANALYZE is allowed in a read-only transaction because statistics are not user data. A historical transaction cannot
  // write at all.
  const isData = statement.kind !== 'analyze' || block.asOf !== undefined;
  if (block.isReadOnly && isData) {
    throw new SqlError(
      SQLSTATE.READ_ONLY_SQL_TRANSACTION,
      `cannot execute ${tagOf(statement)} in a read-only transaction`,
    );
  }
  const builds: NamedBuild[] = [];
  const attempt = function* (): Steps<string> {
    // Buffer notices until the attempt succeeds, so that a restart does not send them twice.
    const notices: Notice[] = [];
    builds.length = 0;
    ctx.sequences.begin(sequenceNames(ctx));
    const editor = makeEditor(ctx, block, job, {
      note: (notice) => notices.push(notice),
      buildLater: isAlone ? (build) => builds.push(build) : undefined,
    });
    yield* isAboutDatabase(statement)
      ? runDatabaseStatement(ctx, { editor, block }, statement, isFirst)
      : ctx.routines.around([], apply(editor, statement));
    yield* propagateToChildren(editor);
    for (const notice of notices) ctx.notice(sink, notice);
    return tagOf(statement);
  };
  const tag = yield* restarting(ctx, attempt);
  if (block.catalog.uncommittedRoles !== undefined) ctx.settings.renewUser();
  for (const build of builds) yield* completeIndex(ctx, build, mode);
  if (isAboutDatabase(statement)) yield* endDatabaseStatement(ctx, statement, mode);
  return tag;
}

/** Runs ALTER TABLE ... SPLIT AT VALUES. The splits are not transactional. */
export function* runAlterSplit(
  ctx: SessionContext,
  job: Job,
  statement: AlterTable,
): Steps<string> {
  const table = yield* findTable(ctx, statement.table);
  requireOwner(ctx, table);
  const ordinals = ordinalsOf(table, table.primary);
  const evalContext = new SessionEvalContext(ctx);
  const rows: Datum[][] = [];
  for (const action of statement.actions) {
    if (action.kind !== 'split at')
      throw notSupported('SPLIT AT cannot be combined with other ALTER TABLE actions');
    for (const row of action.rows) {
      rows.push(
        row.map((expr, i) => {
          const type = table.columns[ordinals[i] ?? 0]?.type;
          if (type === undefined)
            throw notSupported('SPLIT AT is not supported on a table without columns');
          return ctx.shared.planner.constant(expr, type, job.text)(evalContext);
        }),
      );
    }
  }
  return yield* splitTable(ctx, table, rows);
}

function isAboutDatabase(statement: SchemaStatement): statement is DatabaseStatement {
  return statement.kind.endsWith(' database');
}

function apply(
  editor: SchemaEditor,
  statement: Exclude<SchemaStatement, DatabaseStatement>,
): Steps<void> {
  switch (statement.kind) {
    case 'analyze':
      return analyzeRelations(editor, statement);
    case 'create table':
      return createTableWithInheritance(editor, statement);
    case 'create table as':
      return createTableOf(editor, statement);
    case 'create index':
      return createIndex(editor, statement);
    case 'create schema':
      return createSchemaWith(editor, statement, apply);
    case 'create materialized view':
    case 'refresh materialized view':
      return materialize(editor, statement);
    case 'reindex':
      return reindex(editor, statement);
    case 'cluster':
      return cluster(editor, statement);
    case 'create statistics':
      return createStatistics(editor, statement);
    case 'alter statistics':
      return alterStatistics(editor, statement);
    case 'create extension':
      return createExtension(editor, statement);
    case 'drop extension':
      return dropExtension(editor, statement);
    case 'alter schema':
      return alterSchemaOwner(editor, statement.name, statement.owner);
    case 'rename schema':
      return renameSchema(editor, statement);
    case 'create sequence':
      return createSequence(editor, statement);
    case 'create view':
      return createView(editor, statement);
    case 'alter sequence':
      return alterSequence(editor, statement);
    case 'alter table':
      return alterTableWithDescendants(editor, statement);
    case 'comment':
      return commentOn(editor, statement);
    case 'alter type':
      return alterType(editor, statement);
    case 'create type':
      return createType(editor, statement);
    case 'text search':
      return changeSearchObject(editor, statement);
    case 'create collation':
      return createCollation(editor, statement);
    case 'alter collation':
      return alterCollation(editor, statement);
    case 'drop':
      return dropObjects(editor, statement);
    case 'truncate':
      return truncate(editor, statement);
    case 'create aggregate':
    case 'create operator':
    case 'create cast':
      return createDerived(editor, statement);
    case 'create routine':
      return createRoutine(editor, statement);
    case 'alter routine':
      return alterRoutine(editor, statement);
    case 'drop routine':
      return dropRoutines(editor, statement);
    case 'create trigger':
      return createTrigger(editor, statement);
    case 'alter trigger':
      return renameTrigger(editor, statement);
    case 'drop trigger':
      return dropTrigger(editor, statement);
    case 'create policy':
    case 'alter policy':
    case 'drop policy':
      return changePolicies(editor, statement);
    default:
      return applyToRoles(editor, statement);
  }
}

function applyToRoles(editor: SchemaEditor, statement: RoleStatement): Steps<void> {
  switch (statement.kind) {
    case 'create role':
      return createRole(editor, statement);
    case 'alter role':
      return alterRole(editor, statement);
    case 'drop role':
      return dropRole(editor, statement);
    case 'grant role':
      return grantRole(editor, statement);
    case 'grant':
      return grantPrivileges(editor, statement);
    case 'alter default privileges':
      return alterDefaultPrivileges(editor, statement);
    case 'reassign owned':
    case 'drop owned':
      return changeOwned(editor, statement);
  }
}

function tagOf(statement: SchemaStatement): string {
  switch (statement.kind) {
    case 'drop':
      return `DROP ${statement.objectType.toUpperCase()}`;
    case 'create type':
      return statement.definition.kind === 'domain' ? 'CREATE DOMAIN' : 'CREATE TYPE';
    case 'alter type':
      return statement.isDomain === true ? 'ALTER DOMAIN' : 'ALTER TYPE';
    case 'truncate':
      return 'TRUNCATE TABLE';
    case 'text search':
      return `${statement.action.kind === 'create' ? 'create' : 'alter'} ${statement.objectType}`.toUpperCase();
    case 'create routine':
    case 'alter routine':
    case 'drop routine':
      return statement.kind.replace('routine', statement.word).toUpperCase();
    case 'rename schema':
      return 'ALTER SCHEMA';
    case 'alter table':
      return `ALTER ${statement.objectType.toUpperCase()}`;
    case 'grant':
      return statement.isGrant ? 'GRANT' : 'REVOKE';
    case 'grant role':
      if (statement.isAlterGroup) return 'ALTER ROLE';
      return statement.isGrant ? 'GRANT ROLE' : 'REVOKE ROLE';
    default:
      return statement.kind.toUpperCase();
  }
}
