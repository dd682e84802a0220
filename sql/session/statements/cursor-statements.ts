/**
 * DECLARE, FETCH, MOVE and CLOSE. Cursors and protocol portals are the same thing: a client can execute a cursor, and
 * fetch from a portal. A cursor sees the data as it was when it was declared, even if its own transaction changes the
 * data later.
 */
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CloseCursor, DeclareCursor, FetchCursor } from '../../parser/ast/ast-statement.ts';
import type { Keeping } from '../run/cursor-rows.ts';
import { cursorOf, openAsCursor } from '../run/open-cursor.ts';
import { microsOf } from '../../exec/session-env.ts';
import { Portal } from '../run/portal.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { Job, RunMode } from '../run/job.ts';
import { requireTransactionBlock } from './block-checks.ts';
import type { FromItem } from '../../parser/ast/ast.ts';
import type { Runner } from './runner.ts';
import { must } from '../../../base/assert.ts';

export function* declareCursor(
  { ctx, planned }: Runner,
  statement: DeclareCursor,
  job: Job,
  mode: RunMode,
): Steps<string> {
  const { name, query, withHold: isHeld, isBinary } = statement;
  const isInMessage = job.prepared === undefined && !mode.isAlone;
  if (!isHeld && !isInMessage) requireTransactionBlock(ctx, 'DECLARE CURSOR');
  checkOptions(statement);
  ctx.portals.checkNew(name);
  const { text, parsed } = job;
  const opened = yield* planned.openCursor(job, query, mode);
  const prepared = job.prepared ?? { text, parsed, declaredTypes: [], description: undefined };
  // The portal holds only the query, so an Execute message returns its rows instead of running DECLARE again.
  const inner = { ...prepared, parsed: { ...parsed, statement: query }, description: undefined };
  const portal = new Portal(name, inner, job.parameters, {
    isHeld,
    isBinary,
    text: text.slice(parsed.start, parsed.end).trim(),
    createdMicros: microsOf(ctx.time.statementMs),
  });
  yield* openAsCursor(ctx, portal, opened, keepingOf(statement, opened.plan.isReversible));
  const { cursorKeys, tables } = opened.plan;
  portal.keys = cursorKeys
    .filter(({ isInTree }) => !isInTree)
    .map((key) => ({ ...key, table: must(tables.find(({ id }) => id === key.tableId)) }));
  try {
    ctx.portals.add(portal);
  } catch (error) {
    portal.close();
    throw error;
  }
  return 'DECLARE CURSOR';
}

function keepingOf({ scroll }: DeclareCursor, isReversible: boolean): Keeping {
  if (scroll === true) return 'all';
  return scroll === undefined && isReversible ? 'some' : 'no';
}

function checkOptions(statement: DeclareCursor): void {
  if (statement.scroll === 'both') {
    throw new SqlError(
      SQLSTATE.INVALID_CURSOR_DEFINITION,
      'cannot specify both SCROLL and NO SCROLL',
    );
  }
  const {
    body,
    locking: [locking],
  } = statement.query;
  if (locking === undefined) return;
  // The clause has no effect if the query reads only functions, or nothing.
  const isLockable = ({ kind }: FromItem): boolean =>
    kind === 'table ref' || kind === 'derived table' || kind === 'join';
  if (body.kind === 'select' && !body.from.some(isLockable)) return;
  const refuse = (
    [before, after]: readonly [string, string],
    [what, sqlState]: readonly [string, '0A000' | '42P11'],
  ): never => {
    const clause = `FOR ${locking.strength.toUpperCase()}`;
    const isNot = sqlState === '0A000' ? 'supported' : 'valid';
    throw new SqlError(sqlState, `DECLARE ${before}CURSOR${after} ... ${clause} is not ${isNot}`, {
      detail: `${what} cursors must be READ ONLY.`,
    });
  };
  if (statement.withHold) refuse(['', ' WITH HOLD'], ['Holdable', '0A000']);
  if (statement.scroll === true) refuse(['SCROLL ', ''], ['Scrollable', '0A000']);
  if (statement.isInsensitive) refuse(['INSENSITIVE ', ''], ['Insensitive', '42P11']);
}

export function* fetchFrom(
  { ctx, planned }: Runner,
  statement: FetchCursor,
  mode: RunMode,
): Steps<string> {
  const portal = ctx.portals.use(statement.name);
  const { sink } = mode;
  portal.isRunning = true;
  try {
    if (portal.rows === undefined)
      yield* openAsCursor(ctx, portal, yield* planned.openPortal(portal, mode), 'no');
    const { rows, columns } = portal;
    if (rows === undefined || columns === undefined) throw notRows(statement.name);
    portal.cursor ??= cursorOf(ctx, { rows, columns }, 'no');
    if (statement.isMove) return `MOVE ${yield* portal.cursor.fetch(statement, undefined)}`;
    sink.columns(columns, portal.declared?.isBinary);
    return `FETCH ${yield* portal.cursor.fetch(statement, sink)}`;
  } finally {
    portal.isRunning = false;
  }
}

/**
 * Returns the columns that Describe reports for FETCH. Returns undefined for MOVE, or if the cursor does not exist yet.
 */
export function fetchedColumns(
  ctx: Pick<SessionContext, 'portals'>,
  { isMove, name }: FetchCursor,
): readonly ResultColumn[] | undefined {
  const portal = isMove ? undefined : ctx.portals.get(name);
  return portal?.columns ?? portal?.prepared.description?.columns;
}

export function closeCursors(ctx: Pick<SessionContext, 'portals'>, { name }: CloseCursor): string {
  if (name === undefined) {
    for (const portal of ctx.portals.all()) if (!portal.isRunning) ctx.portals.use(portal.name);
    ctx.portals.closeIdle();
    return 'CLOSE CURSOR ALL';
  }
  ctx.portals.use(name);
  ctx.portals.close(name);
  return 'CLOSE CURSOR';
}

function notRows(name: string): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cursor "${name}" has no rows to fetch`,
  );
}
