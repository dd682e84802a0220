/** Builds the `SchemaEditor` for a DDL statement from the session's transaction, settings and planner. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { DdlJournal } from '../../ddl/ddl-journal.ts';
import type { RepeatedIds } from '../../ddl/repeated-ids.ts';
import { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { NamedBuild } from '../../ddl/schema-ports.ts';
import type { Notice } from '../../errors/notice.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { ReferentialWork } from '../../exec/constraints/referential-work.ts';
import { Yielder } from '../../exec/operator.ts';
import type { SchemaRows } from '../../exec/tables/schema-rows.ts';
import { TableRewrite, type RewritePorts } from '../../exec/tables/table-rewrite.ts';
import { KINDS } from '../../objects/all-kinds.ts';
import { parseTimestamptz } from '../../types/datetime/temporal-parse.ts';
import { takeTurnBeforeLock } from '../conflicts/table-modes.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { checkBody } from '../routines/routine-statements.ts';
import { execPorts, schemaLockOptions } from '../run/execution.ts';
import type { Job } from '../run/job.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { withReferentialWork } from './deferred-checks.ts';
import { settingOf } from './setting-statements.ts';
import { requireNoUnsentInserts } from './unsent-changes.ts';

/** Work on one object of the catalog counts as this many rows, so that the clock is read after every few objects. */
export const ROWS_PER_OBJECT = 64;

export interface EditorHooks {
  readonly note: (notice: Notice) => void;
  readonly buildLater: ((build: NamedBuild) => void) | undefined;
  readonly moveLater?: (table: TableDescriptor) => void;
  /** Replaces the `TableRewrite` that does all work on rows within the transaction. */
  readonly rowsOf?: ((ports: RewritePorts) => SchemaRows) | undefined;
  readonly repeatedIds?: RepeatedIds | undefined;
  readonly journal?: DdlJournal | undefined;
  readonly replaced?: Map<number, Descriptor | undefined>;
  readonly fillsLater?: boolean;
}

export function makeEditor(
  ctx: SessionContext,
  block: TransactionBlock,
  job: Pick<Job, 'text'>,
  {
    note,
    buildLater,
    moveLater,
    repeatedIds,
    journal,
    replaced,
    fillsLater = false,
    rowsOf = (ports) => new TableRewrite(ports),
  }: EditorHooks,
): SchemaEditor {
  const { planner, kv } = ctx.shared;
  block.useTemporary(ctx.temporary);
  const { txn, catalog } = block;
  const evalContext = new SessionEvalContext(ctx);
  const { searchPath, namedPath, user, sessionUser } = ctx.settings.config;
  const yielder = new Yielder(execPorts(ctx));
  const rowPorts = {
    kv,
    txn,
    newMemory: () => ctx.keptMemory.forStatement(),
    format: evalContext,
    checkPredicate: (table, check) => planner.check(table, check, evalContext),
  } satisfies Partial<RewritePorts>;
  return new SchemaEditor({
    catalog,
    txn,
    searchPath,
    namedPath,
    notice: (sqlState, message, detail) =>
      note({
        severity: 'NOTICE',
        sqlState,
        message,
        ...(detail === undefined ? {} : { detail }),
      }),
    warn: (sqlState, message, hint) =>
      note({ severity: 'WARNING', sqlState, message, ...(hint === undefined ? {} : { hint }) }),
    user: { oid: user.oid, sessionOid: sessionUser.oid, login: ctx.options.user },
    takeTurn: (tables) => takeTurnBeforeLock(ctx, tables),
    truncating: (tables, truncate) => truncating(ctx, block, tables, truncate),
    lockGuard: ctx.related.lockGuard,
    runCoordScript: ctx.shared.features.runCoordScript,
    kinds: KINDS,
    checkBody: (routine) => checkBody(ctx, routine, job.text),
    isChanging: (tableId) => ctx.routines.isChanging(tableId),
    mustBeUnrestricted: (what) => ctx.settings.mustBeUnrestricted(what),
    currentSetting: (name) => ctx.settings.show(name),
    settingOf: (change) => settingOf(ctx, change),
    timestampOf: (text) => parseTimestamptz(text, evalContext),
    randomBytes: (count) => ctx.shared.env.random.bytes(count),
    pause: ctx.pause,
    yieldIfDue: () => yielder.after(ROWS_PER_OBJECT),
    lastNumber: (sequence) => {
      const reading = ctx.allocatorOf(sequence).read(sequence, { closes: true });
      return wait(ctx.shared.sequences.asWait(sequence, ctx.signal, reading));
    },
    setLastNumber: (descriptor, { last, isCalled }) =>
      wait(ctx.allocatorOf(descriptor).setValue({ descriptor, isOwn: true }, last, isCalled)),
    copySequenceState: (row) => wait(ctx.shared.sequences.copyOf(row)),
    lock: schemaLockOptions(ctx),
    rows: rowsOf(Object.assign(execPorts(ctx), rowPorts)),
    expressions: planner.schemaExpressions(job.text, evalContext),
    objectIds: ctx.shared.objectIds.forSession(ctx.signal),
    copies: block.copies,
    fillsLater,
    journal,
    repeatedIds,
    versionsDefinitions: kv.shortcuts['partition-fences'],
    clusterVersion: () => kv.clusterVersion(),
    unsettled: new Map(),
    republished: new Map(),
    replaced,
    buildLater,
    moveLater,
    uniqueInt: () => kv.uniqueInt(),
    nodes: () => kv.nodes(),
    hasPendingEvents: (tableId) =>
      block.hasUnchecked && block.deferred.hasPendingEventsFor(tableId),
    at: (position, work) => {
      try {
        return work();
      } catch (error) {
        throw error instanceof SqlError ? error.at(job.text, position) : error;
      }
    },
  });
}

/** All BEFORE triggers fire before the first table is emptied. */
function* truncating(
  ctx: SessionContext,
  block: TransactionBlock,
  tables: readonly TableDescriptor[],
  truncate: () => Steps<void>,
): Steps<void> {
  if (tables.every(({ triggers }) => triggers === undefined)) yield* truncate();
  else yield* withReferentialWork(ctx, block, (work) => betweenTriggers(work, tables, truncate));
  for (const table of tables) yield* requireNoUnsentInserts(ctx, table);
}

function* betweenTriggers(
  work: ReferentialWork,
  tables: readonly TableDescriptor[],
  truncate: () => Steps<void>,
): Steps<void> {
  const scopes = tables.map((table) => work.scopeOf({ table, events: ['truncate'], columns: [] }));
  for (const scope of scopes) yield* scope.begin();
  yield* truncate();
  for (const scope of scopes) scope.end();
  yield* work.finish();
}
