/**
 * The table of statements: for each kind, how it runs, how it is described, and its traits. A kind of `Statement` that
 * has no entry does not compile. A statement whose row program is known skips this table (run-statement.ts).
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { collectCommands } from '../../objects/event-trigger/collect-commands.ts';
import {
  createEventTrigger,
  alterEventTrigger,
} from '../../objects/event-trigger/event-triggers.ts';
import { truncate } from '../../objects/table/truncate.ts';
import type { DatabaseStatement } from '../../parser/ast/ast-databases.ts';
import type { AlterCluster, AlterNode, FinalizeUpgrade } from '../../parser/ast/ast-schema.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import type { PlannedStatement } from '../../parser/planned-statement.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import { alterCollation, createCollation } from '../../objects/collation/collations.ts';
import { alterStatistics, createStatistics } from '../../objects/statistics/column-groups.ts';
import { alterLargeObject } from '../../objects/large-object/statements.ts';
import { commentOn } from '../../objects/comment-statement.ts';
import { createIndex } from '../../objects/table/indexes/create-index.ts';
import { createView } from '../../objects/view/create-view.ts';
import { dropObjects } from '../../objects/drop-statement.ts';
import { createExtension, dropExtension } from '../../objects/extension/extensions.ts';
import { alterTableWithDescendants } from '../../objects/table/partitions/inheritance-alter.ts';
import { createTableWithInheritance } from '../../objects/table/partitions/inheritance-create.ts';
import { changePolicies } from '../../objects/policy/policies.ts';
import { cluster, reindex } from '../../objects/table/indexes/reindex.ts';
import { renameSchema } from '../../objects/schema/rename-schema.ts';
import { alterDefaultPrivileges } from '../../objects/role/default-privileges.ts';
import { grantPrivileges } from '../../objects/role/grants.ts';
import { changeOwned } from '../../objects/role/owned-objects.ts';
import { alterSchemaOwner } from '../../objects/role/owners.ts';
import { alterRole, createRole, dropRole, grantRole } from '../../objects/role/role-changes.ts';
import { createDerived } from '../../objects/routine/create-derived.ts';
import { createRoutine } from '../../objects/routine/create-routine.ts';
import { alterRoutine, dropRoutines } from '../../objects/routine/routine-changes.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { createSchemaWith } from '../../objects/schema/schema-elements.ts';
import { alterExtension } from '../../objects/extension/alter-extension.ts';
import { changeSearchObject } from '../../objects/text-search/search-objects.ts';
import { alterSequence, createSequence } from '../../objects/sequence/sequence-change.ts';
import {
  createTrigger,
  dropTrigger,
  renameTrigger,
} from '../../objects/trigger/trigger-changes.ts';
import { alterType, createType } from '../../objects/type/user-types.ts';
import { describeCall, runCall, runDo } from '../routines/routine-statements.ts';
import { explainOptions } from '../run/explain-options.ts';
import type { Job, RunMode } from '../run/job.ts';
import type { PreparedStatement } from '../run/prepared-statement.ts';
import type { PreparedDescription } from '../session-api.ts';
import { NODE_COLUMNS, alterCluster, showNodes } from './cluster-statements.ts';
import { setConstraints } from './constraint-statements.ts';
import { runCopy } from './copy-statements.ts';
import { createTableAs } from './create-table-as.ts';
import { closeCursors, declareCursor, fetchFrom, fetchedColumns } from './cursor-statements.ts';
import { runDatabaseStatement } from './database-statements.ts';
import { DdlEvents } from './ddl-events.ts';
import { explain, explainColumns, explainedPart } from './explain-statement.ts';
import { maintain } from './maintenance.ts';
import { requireCheckpointPrivilege } from './privilege-checks.ts';
import { runAlterSplit, RANGE_COLUMNS, showRanges, transferLeader } from './range-statements.ts';
import { runMaterialized } from './refresh.ts';
import type { Runner } from './runner.ts';
import { runSchemaChange } from './schema-changes.ts';
import {
  discard,
  resetVariable,
  setWithCurrentRoles,
  showColumns,
  showVariable,
} from './setting-statements.ts';
import { deallocate, executePrepared, prepareFromSql, describeExecute } from './sql-prepared.ts';
import type { StatementTraits } from './statement-traits.ts';
import { DEFAULT_TRAITS, QUERY_TRAITS } from './statement-traits.ts';
import { lockTables } from './table-locks.ts';
import {
  begin,
  commit,
  rollback,
  rollbackToSavepoint,
  setTransaction,
  releaseSavepoint,
  savepoint,
} from './transaction-statements.ts';
import { alterPublication, createPublication } from '../../objects/publication/publications.ts';
import type { FeatureKind, FeatureStatements } from '../node/features.ts';

export type StatementsByKind = { [S in Statement as S['kind']]: S };
type Kind = keyof StatementsByKind;

export interface Behavior<S> {
  /** Returns the command tag, or undefined if the portal was suspended at its row limit. */
  readonly run: (
    runner: Runner,
    statement: S,
    job: Job,
    mode: RunMode,
  ) => string | Steps<string | undefined>;
  /** Omitted if the statement has neither parameters nor result columns. */
  readonly describe?:
    | ((runner: Runner, statement: S, prepared: PreparedStatement) => Steps<PreparedDescription>)
    | undefined;
  /** The catalog change that a DDL statement makes. CREATE SCHEMA applies those of its elements. */
  readonly apply?: ((editor: SchemaEditor, statement: S) => Steps<void>) | undefined;
}

type StatementKind<S> = Behavior<S> & StatementTraits;

export function statementKind<K extends Kind>(kind: K): StatementKind<StatementsByKind[K]> {
  return STATEMENT_KINDS[kind];
}

function define<S>(declared: Behavior<S> & Partial<StatementTraits>): StatementKind<S> {
  const all = { ...DEFAULT_TRAITS, ...declared };
  // One literal gives all kinds the same hidden class. Every statement reads these properties several times.
  return {
    isAllowedInFailedBlock: all.isAllowedInFailedBlock,
    endsBlock: all.endsBlock,
    keepsBlockFresh: all.keepsBlockFresh,
    replay: all.replay,
    dataStatement: all.dataStatement,
    usesRows: all.usesRows || all.dataStatement !== undefined,
    isTracked: all.isTracked,
    inRoutine: all.inRoutine,
    isReadOnly: all.isReadOnly,
    roles: all.roles,
    run: all.run,
    describe: all.describe,
    apply: all.apply,
  };
}

/** The DDL statements that may rewrite or index existing rows. A DROP does so if it cascades to a primary key. */
const WRITING_ROWS: ReadonlySet<Kind> = new Set(['alter table', 'create index', 'reindex', 'drop']);

/** Defines a DDL statement. Its command tag defaults to its kind in upper case. */
function ddl<S extends Statement>(
  apply: (editor: SchemaEditor, statement: S) => Steps<void>,
  tagOf: (statement: S) => string = ({ kind }) => kind,
): StatementKind<S> {
  const upperTag = (statement: S): string => tagOf(statement).toUpperCase();
  return define({
    apply: (editor, statement) =>
      collectCommands(editor, statement, upperTag(statement), () => apply(editor, statement)),
    run: ({ ctx }, statement, job, mode) =>
      runSchemaChange(ctx, job, mode, {
        tag: upperTag(statement),
        events: new DdlEvents(ctx, statement, upperTag(statement)),
        isConcurrent: 'concurrently' in statement && statement.concurrently,
        apply: (editor) => apply(editor, statement),
        mayRunOnline: WRITING_ROWS.has(statement.kind) && ctx.block === undefined && mode.isAlone,
      }),
  });
}

const OF_CLUSTER = { roles: 'confirmed' } as const;
/** An operator needs these statements most while the cluster is unavailable. They show no rows of tables. */
const DIAGNOSIS = { roles: 'cached' } as const;

/** Defines a statement that a feature above the session implements. */
function ofFeature<K extends FeatureKind>(
  kind: K,
  traits?: Partial<StatementTraits>,
): StatementKind<StatementsByKind[K]> {
  const behavior = ({ ctx }: Runner): FeatureStatements[K] => ctx.shared.features.statements[kind];
  return define({
    ...OF_CLUSTER,
    ...traits,
    run: (runner, ...rest) => behavior(runner).run(runner, ...rest),
    describe: (runner, ...rest) =>
      behavior(runner).describe?.(runner, ...rest) ?? returning(undefined),
  });
}

export function applyElement(editor: SchemaEditor, element: Statement): Steps<void> {
  return must(statementKind(element.kind).apply)(editor, element);
}

function routineTag({ kind, word }: { readonly kind: string; readonly word: string }): string {
  return kind.replace('routine', word);
}

export function returning(columns: PreparedDescription['columns']): Steps<PreparedDescription> {
  return wait({ columns, parameterTypes: [] });
}

/** Describes a statement that has the parameters of the embedded statement `part`, but its own columns. */
function* withParametersOf(
  { planned }: Runner,
  prepared: PreparedStatement,
  part: PlannedStatement | undefined,
  columns?: PreparedDescription['columns'],
): Steps<PreparedDescription> {
  if (part === undefined) return { columns, parameterTypes: [] };
  return { columns, parameterTypes: (yield* planned.describe(prepared, part)).parameterTypes };
}

const QUERY = define<PlannedStatement>({
  ...QUERY_TRAITS,
  run: ({ planned }, statement, job, mode) => planned.run(job, statement, mode),
  describe: ({ planned }, statement, prepared) => planned.describe(prepared, statement),
});
const CHANGE = define({ ...QUERY, dataStatement: 'with effects', isReadOnly: false });
const DATABASE = define<DatabaseStatement>({
  run: ({ ctx }, statement, job, mode) => runDatabaseStatement(ctx, job, statement, mode),
});
const MEMBERSHIP = define<AlterNode | AlterCluster | FinalizeUpgrade>({
  ...OF_CLUSTER,
  run: ({ ctx }, statement) => alterCluster(ctx, statement),
});
const ALTER_TABLE = ddl(alterTableWithDescendants, ({ objectType }) => `alter ${objectType}`);

const TOP_LEVEL = { inRoutine: 'top level' } as const;
const SETTING = { replay: 'repeated', keepsBlockFresh: true, roles: 'cached' } as const;
const IN_BLOCK = { ...SETTING, inRoutine: 'transaction control' } as const;
/** With AND CHAIN, COMMIT and ROLLBACK leave a new, unused transaction block. */
const ENDS_BLOCK = {
  ...IN_BLOCK,
  replay: 'left out',
  isAllowedInFailedBlock: true,
  endsBlock: true,
} as const;
/** Some drivers deallocate each statement after using it, which must not prevent a replay. */
const PREPARING = {
  replay: 'left out',
  isTracked: false,
  inRoutine: 'session state',
} as const;

export const STATEMENT_KINDS: { readonly [K in Kind]: StatementKind<StatementsByKind[K]> } = {
  // Queries and DML
  query: QUERY,
  insert: CHANGE,
  update: CHANGE,
  delete: CHANGE,
  merge: CHANGE,
  copy: define({
    usesRows: true,
    inRoutine: 'copy',
    replay: 'repeated',
    run: ({ ctx, planned }, statement, job, mode) =>
      runCopy(ctx, planned, { job, statement, mode }),
  }),
  explain: define({
    usesRows: true,
    isReadOnly: true,
    run: explain,
    describe: (runner, statement, prepared) => {
      const columns = explainColumns(explainOptions(prepared.text, statement.options));
      return withParametersOf(runner, prepared, explainedPart(statement), columns);
    },
  }),
  call: define({
    replay: 'repeated',
    dataStatement: 'with effects',
    isReadOnly: true,
    run: ({ ctx }, statement, job, mode) => runCall(ctx, job, statement, mode),
    describe: ({ ctx }, statement, prepared) =>
      describeCall(ctx, { text: prepared.text, prepared }, statement),
  }),
  do: define({
    replay: 'repeated',
    run: ({ ctx }, statement, job, mode) => runDo(ctx, job, statement, mode),
  }),

  // Transactions
  begin: define({
    ...IN_BLOCK,
    run: ({ ctx }, statement, job, { sink }) => begin(ctx, job, statement, sink),
  }),
  commit: define({
    ...ENDS_BLOCK,
    run: ({ ctx }, statement, _job, { sink }) => commit(ctx, statement, sink),
  }),
  rollback: define({
    ...ENDS_BLOCK,
    run: ({ ctx }, statement, _job, { sink }) => rollback(ctx, statement, sink),
  }),
  savepoint: define({ ...IN_BLOCK, run: ({ ctx }, { name }) => savepoint(ctx, name) }),
  'release savepoint': define({
    ...IN_BLOCK,
    run: ({ ctx }, { name }) => releaseSavepoint(ctx, name),
  }),
  'rollback to savepoint': define({
    replay: 'repeated',
    inRoutine: 'transaction control',
    isAllowedInFailedBlock: true,
    roles: 'cached',
    run: ({ ctx }, { name }) => rollbackToSavepoint(ctx, name),
  }),
  'set transaction': define({
    ...SETTING,
    run: ({ ctx }, statement, job, mode) => setTransaction(ctx, job, statement, mode),
  }),
  'set constraints': define({
    replay: 'repeated',
    run: ({ ctx }, statement, _job, { sink }) => setConstraints(ctx, statement, sink),
  }),
  'lock table': define({
    replay: 'repeated',
    run: ({ ctx }, statement) => lockTables(ctx, statement),
  }),

  // Settings
  set: define({
    ...SETTING,
    run: ({ ctx }, statement, _job, mode) => setWithCurrentRoles(ctx, statement, mode),
  }),
  reset: define({
    ...SETTING,
    run: ({ ctx }, statement, _job, mode) => resetVariable(ctx, statement, mode),
  }),
  show: define({
    ...SETTING,
    isReadOnly: true,
    run: ({ ctx }, statement, _job, { sink }) => showVariable(ctx, statement, sink),
    describe: (_runner, statement) => returning(showColumns(statement)),
  }),
  discard: define({
    inRoutine: 'session state',
    run: ({ ctx }, statement) => discard(ctx, statement),
  }),

  // Prepared statements and cursors
  prepare: define({ ...PREPARING, run: prepareFromSql }),
  deallocate: define({
    ...PREPARING,
    run: ({ ctx }, statement) => deallocate(ctx, statement),
  }),
  execute: define({
    replay: 'repeated',
    dataStatement: 'with effects',
    run: executePrepared,
    describe: describeExecute,
  }),
  'declare cursor': define({
    usesRows: true,
    isReadOnly: true,
    run: declareCursor,
    describe: (runner, { query }, prepared) => withParametersOf(runner, prepared, query),
  }),
  fetch: define({
    isReadOnly: true,
    run: (runner, statement, _job, mode) => fetchFrom(runner, statement, mode),
    describe: ({ ctx }, statement) => returning(fetchedColumns(ctx, statement)),
  }),
  close: define({ isReadOnly: true, run: ({ ctx }, statement) => closeCursors(ctx, statement) }),

  // Notifications
  listen: define({
    replay: 'repeated',
    inRoutine: 'session state',
    run: ({ ctx }, { channel }) => {
      ctx.notifications.listen(channel);
      return 'LISTEN';
    },
  }),
  unlisten: define({
    replay: 'repeated',
    inRoutine: 'session state',
    run: ({ ctx }, { channel }) => {
      ctx.notifications.unlisten(channel);
      return 'UNLISTEN';
    },
  }),
  notify: define({
    replay: 'repeated',
    run: ({ ctx }, { channel, payload = '' }) => {
      ctx.notifications.notify(channel, payload);
      return 'NOTIFY';
    },
  }),

  // Relations
  'create table': ddl(createTableWithInheritance),
  'create table as': define({
    run: (runner, statement, job, mode) =>
      (statement.isMaterialized === true ? runMaterialized : createTableAs)(
        runner,
        statement,
        job,
        mode,
      ),
    describe: (runner, { query, isMaterialized }, prepared) =>
      withParametersOf(runner, prepared, isMaterialized === true ? undefined : plannedOf(query)),
  }),
  refresh: define({ run: runMaterialized }),
  'alter table': define({
    ...ALTER_TABLE,
    run: (runner, statement, job, mode) =>
      statement.actions.some(({ kind }) => kind === 'split at')
        ? runAlterSplit(runner.ctx, job, statement)
        : ALTER_TABLE.run(runner, statement, job, mode),
  }),
  truncate: ddl(truncate, () => 'truncate table'),
  'create index': ddl(createIndex),
  'create view': ddl(createView),
  'create sequence': ddl(createSequence),
  'alter sequence': ddl(alterSequence),
  'create trigger': ddl(createTrigger),
  'alter trigger': ddl(renameTrigger),
  'drop trigger': ddl(dropTrigger),
  'create event trigger': ddl(createEventTrigger),
  'alter event trigger': ddl(alterEventTrigger),
  'create policy': ddl(changePolicies),
  'alter policy': ddl(changePolicies),
  'drop policy': ddl(changePolicies),
  'create publication': ddl(createPublication),
  'alter publication': ddl(alterPublication),
  'create statistics': ddl(createStatistics),
  'alter statistics': ddl(alterStatistics),
  'alter large object': ddl(alterLargeObject),

  // Types and routines
  'create type': ddl(createType, ({ definition }) =>
    definition.kind === 'domain' ? 'create domain' : 'create type',
  ),
  'alter type': ddl(alterType, ({ isDomain }) =>
    isDomain === true ? 'alter domain' : 'alter type',
  ),
  'create collation': ddl(createCollation),
  'alter collation': ddl(alterCollation),
  'text search': ddl(
    changeSearchObject,
    ({ action, objectType }) => `${action.kind === 'create' ? 'create' : 'alter'} ${objectType}`,
  ),
  'create routine': ddl(createRoutine, routineTag),
  'alter routine': ddl(alterRoutine, routineTag),
  'drop routine': ddl(dropRoutines, routineTag),
  'create aggregate': ddl(createDerived),
  'create operator': ddl(createDerived),
  'create cast': ddl(createDerived),

  // Databases, schemas, extensions, and objects of any kind
  'create database': define({ ...DATABASE, inRoutine: 'top level' }),
  'alter database': DATABASE,
  'drop database': define({ ...DATABASE, inRoutine: 'top level' }),
  restore: ofFeature('restore', TOP_LEVEL),
  'create schema': ddl((editor, statement) => createSchemaWith(editor, statement, applyElement)),
  'alter schema': ddl((editor, { name, owner }) => alterSchemaOwner(editor, name, owner)),
  'rename schema': ddl(renameSchema, () => 'alter schema'),
  'create extension': ddl(createExtension),
  'alter extension': ddl(alterExtension),
  'drop extension': ddl(dropExtension),
  drop: ddl(dropObjects, ({ objectType }) => `drop ${objectType}`),
  comment: ddl(commentOn),

  // Subscriptions
  'create subscription': ofFeature('create subscription'),
  'alter subscription': ofFeature('alter subscription'),
  'drop subscription': ofFeature('drop subscription'),

  // Roles and privileges
  'create role': ddl(createRole),
  'alter role': ddl(alterRole),
  'drop role': ddl(dropRole),
  'grant role': ddl(grantRole, ({ isAlterGroup, isGrant }) =>
    isAlterGroup ? 'alter role' : isGrant ? 'grant role' : 'revoke role',
  ),
  grant: ddl(grantPrivileges, ({ isGrant }) => (isGrant ? 'grant' : 'revoke')),
  'alter default privileges': ddl(alterDefaultPrivileges),
  'reassign owned': ddl(changeOwned),
  'drop owned': ddl(changeOwned),

  // Maintenance
  vacuum: define({
    inRoutine: 'top level',
    run: ({ ctx }, statement, job, mode) => maintain(ctx, job, statement, mode),
  }),
  analyze: define({ run: ({ ctx }, statement, job, mode) => maintain(ctx, job, statement, mode) }),
  reindex: ddl(reindex),
  cluster: ddl(cluster),
  checkpoint: define({
    run: ({ ctx }) => {
      requireCheckpointPrivilege(ctx);
      return 'CHECKPOINT';
    },
  }),

  // Backups
  backup: ofFeature('backup', TOP_LEVEL),
  'cancel backup': ofFeature('cancel backup', TOP_LEVEL),
  'show backups': ofFeature('show backups', TOP_LEVEL),
  'show backup jobs': ofFeature('show backup jobs', TOP_LEVEL),
  'show backup tables': ofFeature('show backup tables', TOP_LEVEL),
  'verify backup': ofFeature('verify backup', TOP_LEVEL),

  // Nodes and ranges
  'show nodes': define({
    ...DIAGNOSIS,
    run: ({ ctx }, _statement, _job, { sink }) => showNodes(ctx, sink),
    describe: () => returning(NODE_COLUMNS),
  }),
  'show cluster status': ofFeature('show cluster status', DIAGNOSIS),
  'show ranges by table': ofFeature('show ranges by table', DIAGNOSIS),
  'show ranges': define({
    ...DIAGNOSIS,
    run: ({ ctx }, statement, _job, { sink }) => showRanges(ctx, statement, sink),
    describe: () => returning(RANGE_COLUMNS),
  }),
  'alter node': MEMBERSHIP,
  'alter cluster': MEMBERSHIP,
  'finalize upgrade': MEMBERSHIP,
  'alter range transfer': define({
    ...OF_CLUSTER,
    run: ({ ctx }, statement) => transferLeader(ctx, statement),
  }),

  // Statements that are parsed only to be refused
  'alter index split': define({
    run: () => {
      const hint = 'Use ALTER TABLE ... SPLIT AT instead.';
      throw notSupported('splitting an index is not supported', hint);
    },
  }),
  unsupported: define({
    run: ({ ctx }, { phrase, missing }, _job, { sink }) => {
      if (missing === undefined)
        throw notSupported(`${phrase} is not supported`, HINTS.get(phrase));
      const message = `${missing} does not exist, skipping`;
      ctx.notice(sink, { severity: 'NOTICE', sqlState: '00000', message });
      return phrase;
    },
  }),
};

const HINTS: ReadonlyMap<string, string> = new Map([
  ['CREATE RULE', 'Use a trigger instead. On a view, use an INSTEAD OF trigger.'],
]);
