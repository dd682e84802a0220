/**
 * Moves the application's writes from one database to the other, in either direction.
 *
 * At most one of the two is open to the application at any time. The old primary becomes read-only first. The record
 * changes its primary only when the new one has every transaction and sequence value, and the slot for the way back
 * exists. Before that update a failure is undone, and after it a later run completes the cut-over. Nothing in the write
 * pause reads the rows of a table, unless the user asks for that.
 */
import { randomUUID } from 'node:crypto';
import { formatFindings, hasProblem } from './check/findings.ts';
import { checkPublishing } from './check/table-checks.ts';
import type { Comparison } from './compare/compare-tables.ts';
import { compareTables, describeComparison } from './compare/compare-tables.ts';
import { withSessions } from './compare/snapshots.ts';
import { verify } from './compare/verify.ts';
import { runHook } from './hooks.ts';
import { lateWriteError, saveWriteCounts } from './late-writes.ts';
import { Link } from './link.ts';
import { refreshMaterializedViews } from './materialized-views.ts';
import type { Migration } from './migration.ts';
import { answerFrom, listed, withTimeLimit } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { overtaken, replaceRecord, updateRecord } from './record.ts';
import { listTables, namesOf } from './relations.ts';
import {
  requireSameTables,
  requireUnchangedSchema,
  saveFingerprint,
  takeFingerprint,
} from './schema/fingerprint.ts';
import type { ServerName } from './server.ts';
import { MigrationError, StatementError, explained } from './server.ts';
import { awaitCopy } from './start.ts';
import { commandToReach, describePhase } from './status.ts';
import type { UndoOptions } from './undo.ts';
import { revoke, undo, undoAfter } from './undo.ts';
import {
  allowWrites,
  checkLockOut,
  checkWriteFence,
  dropTriggers,
  prepareTriggers,
} from './write-fence.ts';
import type { PauseOptions } from './write-pause.ts';
import { WritePause } from './write-pause.ts';

export interface CutOverOptions extends PauseOptions, UndoOptions {
  readonly to: ServerName;
  readonly isUndo: boolean;
  readonly onSwitch: string | undefined;
}

/** The pause begins once catching up has taken no more than this share of the timeout. */
const CAUGHT_UP_SHARE = 1 / 4;
const CATCH_UP_ROUNDS_MAX = 10;

export async function cutOver(
  migration: Migration,
  found: MigrationRecord,
  options: CutOverOptions,
): Promise<void> {
  const { to } = options;
  let record = found;
  if (record.phase === 'switching' && record.primary !== to) {
    record = await undo(migration, await revoke(migration, record), options);
    migration.print(`Undid an interrupted cut-over. ${describePhase(record)}`);
    if (options.isUndo) return;
  } else if (options.isUndo) {
    throw new MigrationError(`there is no cut-over to undo. ${describePhase(record)}`);
  }
  if (record.primary === to && record.phase !== 'copying' && record.phase !== 'switching') {
    if (record.phase !== 'switched') {
      migration.print(`Nothing to do. ${describePhase(record)}`);
      return;
    }
    let failure = await announce(migration, record, options);
    failure = (await complete(migration, record)) ?? failure;
    migration.print('The interrupted cut-over is complete. Its checksums were not compared.');
    if (failure !== undefined) throw failure;
    return;
  }
  if (record.phase !== 'replicating') {
    throw new MigrationError(`${to} is not up to date. ${describePhase(record)}`);
  }
  await switchOver(migration, record, options);
}

async function switchOver(
  migration: Migration,
  found: MigrationRecord,
  options: CutOverOptions,
): Promise<void> {
  const { quorate, postgres } = migration;
  const record = await checkReadiness(migration, found, options);
  const link = new Link(migration, record);
  const tables = await listTables(postgres, record.excluded);
  const pause = await WritePause.prepare(migration, link, record.excluded, options);

  await withSessions(migration, async (snapshots) => {
    const compare = async (): Promise<Comparison> => {
      // The snapshots' table locks would keep the fence's triggers from being dropped.
      const comparison = await compareTables(migration, snapshots, tables).finally(() => {
        for (const session of [snapshots.postgres, snapshots.quorate]) session.destroy();
      });
      migration.print(describeComparison(comparison));
      return comparison;
    };
    await prepare(migration, link, record.excluded, options);
    const switching = await updateRecord(quorate, record, {
      phase: 'switching',
      attempt: randomUUID(),
    });
    let stoppedAt: string;
    try {
      stoppedAt = await pause.stopWrites(snapshots);
      if (options.checksums === 'during') {
        const { mismatches, unreadable } = await compare();
        if (mismatches.length > 0) throw new MigrationError('the checksums differ.');
        if (unreadable.length > 0) throw new MigrationError('some tables were not compared.');
        await pause.requireNoWritesAfter(stoppedAt, migration.signal);
      }
      migration.signal.throwIfAborted();
    } catch (error) {
      throw await undoAfter(error, migration, switching, options);
    }
    const switched = await decide(migration, switching, stoppedAt, options);
    if (switched === undefined) throw await undoAfter(overtaken(), migration, switching, options);
    let failure = await announce(migration, switched, options);
    migration.print(`The write pause took ${pause.elapsed}.`);
    try {
      failure = (await complete(migration, switched)) ?? failure;
      if (switched.replicatesBack)
        failure = (await awaitFollower(migration, link.reverse)) ?? failure;
      if (options.checksums === 'after' && (await compare()).mismatches.length > 0) {
        throw new MigrationError('the checksums at the moment of the cut-over differ.');
      }
    } catch (error) {
      throw explained(
        error,
        `The cut-over has taken place, and the application belongs on ${options.to}. See "quorate migrate status".`,
      );
    }
    if (failure !== undefined) throw failure;
  });
}

/** Everything that can fail or take long happens before the pause. */
async function checkReadiness(
  migration: Migration,
  found: MigrationRecord,
  { allowsReads, checksums, replicatesBack }: CutOverOptions,
): Promise<MigrationRecord> {
  const link = new Link(migration, found);
  const { publisher, subscriber } = link;
  await link.reverse.remove();
  await requireUnchangedSchema(migration, publisher);
  const ofLockOut = allowsReads ? [] : await checkLockOut(publisher);
  const findings = [...(await checkWriteFence(publisher)), ...ofLockOut];
  if (replicatesBack) {
    await requireSameTables(migration, found.excluded);
    findings.push(...(await checkPublishing(subscriber, found.excluded)));
  }
  if (hasProblem(findings)) {
    throw new MigrationError(`the cut-over has not begun.\n${formatFindings(findings)}`);
  }
  await link.resume();
  await requireSubscribedTables(link, found.excluded);
  await awaitCopy(migration, link);
  const mustVerify = !found.isVerified && checksums === 'after' && found.primary === 'PostgreSQL';
  const record = mustVerify ? await verify(migration, found) : found;
  await link.catchUp(migration.signal);
  await refreshMaterializedViews(migration, publisher, subscriber);
  await saveFingerprint(migration.quorate, subscriber.name, await takeFingerprint(subscriber));
  return record;
}

/** A table that was dropped and created again at the subscriber has left the subscription, and gets no changes. */
async function requireSubscribedTables(link: Link, excluded: readonly string[]): Promise<void> {
  const subscribed = await link.tableStates();
  const tables = namesOf(await listTables(link.publisher, excluded));
  const missing = tables.filter((name) => !subscribed.has(name));
  if (missing.length === 0) return;
  throw new MigrationError(
    `these tables are not replicated to ${link.subscriber.name}: ${listed(missing)}.\n` +
      'The cut-over has not begun. Create them there if they are missing, and run "quorate migrate refresh".',
  );
}

/** Sets up the fence's triggers and the way back except for its slot, and waits until the lag is small. */
async function prepare(
  migration: Migration,
  link: Link,
  excluded: readonly string[],
  options: CutOverOptions,
): Promise<void> {
  try {
    if (options.replicatesBack) {
      await link.reverse.publish();
      await link.reverse.subscribeWithoutSlot().catch((error: unknown) => {
        if (!(error instanceof StatementError) || !error.code.startsWith('08')) throw error;
        const flag = options.to === 'Quorate' ? '--cluster-from-source' : '--source-from-nodes';
        throw explained(
          error,
          `If ${link.publisher.name} needs another address or login, give it with ${flag}.`,
        );
      });
    }
    await prepareTriggers(link.publisher, excluded, migration.signal);
    for (let round = 1; ; round++) {
      const startMs = performance.now();
      await link.catchUp(migration.signal);
      if (performance.now() - startMs <= options.timeoutMs * CAUGHT_UP_SHARE) return;
      if (round < CATCH_UP_ROUNDS_MAX) continue;
      throw new MigrationError(
        `${options.to} stays too far behind for a short pause. Reduce the writes, or raise --timeout.`,
      );
    }
  } catch (error) {
    await link.reverse.remove();
    await dropTriggers(link.publisher, migration);
    throw explained(error, 'The cut-over has not begun.');
  }
}

/** Returns undefined if another run has revoked this one's attempt. */
async function decide(
  migration: Migration,
  record: MigrationRecord,
  stoppedAt: string,
  { to, replicatesBack }: CutOverOptions,
): Promise<MigrationRecord | undefined> {
  const changes = { phase: 'switched', primary: to, replicatesBack, stoppedAt } as const;
  const switched = { ...record, ...changes, attempt: undefined };
  const isDecided = await withTimeLimit(migration, answerFrom('Quorate'), () =>
    replaceRecord(migration.quorate, record, switched),
  ).catch((error: unknown) => {
    // The update may have committed, so the old primary cannot be opened again without reading the record.
    throw explained(
      error,
      `It is unknown whether the cut-over was recorded, and ${record.primary} stays read-only. ` +
        `Keep the application paused, and run ${commandToReach(to)} again.`,
    );
  });
  return isDecided ? switched : undefined;
}

/** Opens the new primary to the application. Returns an error of `--on-switch`, so that the later steps still run. */
async function announce(
  migration: Migration,
  record: MigrationRecord,
  { to, onSwitch }: CutOverOptions,
): Promise<Error | undefined> {
  const { publisher } = new Link(migration, record);
  await withTimeLimit(migration, answerFrom(to), () => allowWrites(publisher)).catch(
    (error: unknown) => {
      throw explained(error, `${to} may still be read-only. ${describePhase(record)}`);
    },
  );
  migration.print(`Point the application at ${to} now.`);
  return runHook('--on-switch', onSwitch).then(
    () => undefined,
    (error: unknown) =>
      explained(error, `The cut-over has taken place. Point the application at ${to} yourself.`),
  );
}

/** Returns the error if the way back does not work, so that the checksums are still compared. */
async function awaitFollower(migration: Migration, link: Link): Promise<Error | undefined> {
  const [primary, follower] = [link.publisher.name, link.subscriber.name];
  try {
    await link.catchUp(migration.signal);
  } catch (error) {
    return explained(
      error,
      `The application belongs on ${primary}, but ${follower} does not follow it yet.`,
    );
  }
  migration.print(`${follower} now follows ${primary}.`);
  return undefined;
}

/** Returns an error if the former primary has been written since the pause, so that the later steps still run. */
async function complete(migration: Migration, record: MigrationRecord): Promise<Error | undefined> {
  const link = new Link(migration, record);
  const former = link.subscriber.name;
  await saveWriteCounts(migration, record);
  const failure = await link.reverse.hasChangesAfter(record.stoppedAt ?? '', migration.signal).then(
    (wasWritten) =>
      wasWritten ? lateWriteError(`${former} after the pause`, record.primary) : undefined,
    (error: unknown) => {
      // A slot that was invalidated during a long interruption must not block the cut-over forever.
      if ((error as MigrationError).code !== '55000') throw error;
      return explained(error, `It is unknown whether ${former} was written after the pause.`);
    },
  );
  await link.reverse.remove();
  if (record.replicatesBack) await link.resume();
  const phase = record.replicatesBack ? 'replicating' : 'detached';
  await updateRecord(migration.quorate, record, { phase, isVerified: false, stoppedAt: undefined });
  await dropTriggers(link.publisher, migration);
  return failure;
}
