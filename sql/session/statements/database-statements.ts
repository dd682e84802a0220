/**
 * The session's part of CREATE, ALTER and DROP DATABASE: checks where they may run, and waits for or terminates other
 * sessions that use the database.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { denied } from '../../catalog/roles/denials.ts';
import { privilegesOfRole, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import { SIGNAL_BACKEND } from '../../catalog/roles/roles-descriptor.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import type { DatabaseStatement } from '../../parser/ast/ast-databases.ts';
import { changeDatabase } from '../../objects/database/database-changes.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { notAllowed } from '../evaluation/backend-signals.ts';
import type { ReportedSession } from '../../activity/peer-sessions.ts';
import { allNodes, signalElsewhere, signalHere } from '../../activity/peer-sessions.ts';
import type { SessionContext, PrivilegeContext, SessionWith } from '../state/session-context.ts';
import type { RunMode, Job } from '../run/job.ts';
import { commitBlock } from './transaction-statements.ts';
import { insideTransactionBlock } from './block-checks.ts';
import { must } from '../../../base/assert.ts';
import { runSchemaChange } from './schema-changes.ts';
import { deleteSlotsOf } from '../../catalog/replication/slot-cleanup.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import { sessionWait, sessionBlockerId } from '../../../base/waits.ts';

/**
 * How long to wait for other sessions to leave, polling with exponential backoff. A client that has just disconnected
 * may still have a session.
 */
const LEAVING_MS_MAX = 5000;
const FIRST_PAUSE_MS = 1;
const PAUSE_MS_MAX = 100;

export function* runDatabaseStatement(
  ctx: SessionContext,
  job: Job,
  statement: DatabaseStatement,
  mode: RunMode,
): Steps<string> {
  const tag = statement.kind.toUpperCase();
  const isOwnTransaction = statement.kind !== 'alter database';
  // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
  const isFirst = ctx.block === undefined && (mode.isAlone || job.portal !== undefined);
  const isCreate = statement.kind === 'create database';
  let unusedTemplate: number | undefined;
  const otherSessions = function* (database: number, isForced: boolean): Steps<number> {
    // An online copy runs the statement again. It includes the writes of sessions that have connected since.
    if (database === unusedTemplate) return 0;
    const count = yield* waitForOtherSessions(ctx, database, isForced);
    if (isCreate && count === 0) unusedTemplate = database;
    return count;
  };
  const apply = (editor: SchemaEditor): Steps<void> => {
    if (isOwnTransaction && !isFirst) throw insideTransactionBlock(tag);
    const { txn } = must(ctx.block);
    const ports = {
      waitForOtherSessions: otherSessions,
      dropReplicationSlots: (database: number) =>
        wait(deleteSlotsOf(ctx.shared.kv, txn, { database, signal: ctx.signal })),
    };
    return changeDatabase(editor, ports, statement);
  };
  yield* runSchemaChange(ctx, job, mode, { tag, apply, mayRunOnline: isCreate });
  if (isOwnTransaction) {
    // Commit immediately, regardless of what the client sends before the next Sync.
    yield* commitBlock(ctx);
    ctx.effects.noteLasting('it changed a database');
  }
  return tag;
}

function* waitForOtherSessions(
  ctx: PrivilegeContext &
    SessionWith<
      'options' | 'signal' | 'shared.catalogCache' | 'shared.env' | 'shared.kv' | 'shared.sessions'
    >,
  database: number,
  isForced: boolean,
): Steps<number> {
  const { clock, scheduler } = ctx.shared.env;
  const untilMs = clock.monotonicMs() + LEAVING_MS_MAX;
  for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    const all = (yield* wait(allNodes(ctx.shared))).flatMap(({ sessions }) => sessions);
    const others = all.filter((each) => {
      return (each.database ?? FIRST_DATABASE) === database && each.pid !== ctx.options.processId;
    });
    if (others.length === 0 || clock.monotonicMs() >= untilMs) return others.length;
    if (isForced) yield* terminate(ctx, others);
    const paused = new Promise<void>((resolve) => scheduler.after(pauseMs, resolve));
    const blockers = (): string[] => others.map(({ pid }) => sessionBlockerId(pid));
    yield* wait(sessionWait(cancellationOf(ctx.signal), 'session wait', paused, blockers));
    ctx.signal.throwIfAborted();
  }
}

/** Terminates the sessions. Privileges are checked for all of them first, so either all are terminated or none. */
function* terminate(
  ctx: PrivilegeContext & SessionWith<'shared.catalogCache' | 'shared.kv' | 'shared.sessions'>,
  sessions: readonly ReportedSession[],
): Steps<void> {
  const { oid: role, isSuperuser } = ctx.settings.config.user;
  const privileges = privilegesOfRole(ctx.roles, role);
  for (const other of isSuperuser ? [] : sessions) {
    if (roleWithOid(ctx.roles, other.role)?.isSuperuser === true) {
      throw denied('must be a superuser to terminate superuser process');
    }
    if (!privileges.hasPrivilegesOf(other.role) && !privileges.hasPrivilegesOf(SIGNAL_BACKEND)) {
      throw notAllowed('terminate');
    }
  }
  for (const { pid } of sessions) {
    const request = { pid, signal: 'terminate', role, isSuperuser } as const;
    if (signalHere(ctx.shared, request) === 'nobody') {
      yield* wait(signalElsewhere(ctx.shared, request));
    }
  }
}
