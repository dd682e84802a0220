/** Takes snapshots of both databases that must contain the same transactions. */
import { randomBytes } from 'node:crypto';
import { must } from '../../../../base/assert.ts';
import type { Link } from '../link.ts';
import { LINK_PREFIX, hasApplied } from '../link.ts';
import type { Migration } from '../migration.ts';
import type { Session } from '../server.ts';
import type { Snapshots } from './compare-tables.ts';

const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY';

/** Opens a session in each database. They have no snapshots yet. */
export function withSessions<T>(
  { postgres, quorate, signal }: Migration,
  use: (sessions: Snapshots) => Promise<T>,
): Promise<T> {
  return postgres.withSession(signal, (first) =>
    quorate.withSession(signal, (second) => use({ postgres: first, quorate: second })),
  );
}

/** Exporting fixes the snapshot. Otherwise Quorate may advance it while nothing that was read has changed. */
export async function takeSnapshot(session: Session): Promise<void> {
  await session.run(`${BEGIN}; SELECT pg_export_snapshot()`);
}

/**
 * Takes the snapshots while PostgreSQL is being written. A temporary slot gives a snapshot together with its position
 * in the WAL. The subscription waits meanwhile, and then applies exactly the transactions before that position.
 */
export async function takeSnapshotsUnderLoad(
  migration: Migration,
  link: Link,
  sessions: Snapshots,
): Promise<void> {
  const { postgres, signal } = migration;
  try {
    await link.alter('DISABLE');
    const position = await postgres.withSession(
      signal,
      async (sender) => {
        const name = `${LINK_PREFIX}snapshot_${randomBytes(4).toString('hex')}`;
        const [slot] = await whileWaitingForTransactions(
          migration,
          sender.rows<'consistent_point' | 'snapshot_name'>(
            `CREATE_REPLICATION_SLOT ${name} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT`,
          ),
        );
        const { consistent_point: point, snapshot_name: snapshot } = must(slot);
        await sessions.postgres.run(`${BEGIN}; SET TRANSACTION SNAPSHOT '${snapshot}'`);
        await sender.run(`DROP_REPLICATION_SLOT ${name}`);
        return point;
      },
      { kind: 'replication' },
    );
    await link.alter(`SET (stop_lsn = '${position}')`);
    await link.alter('ENABLE');
    await link.waitFor(
      signal,
      (status) => status.state === 'waiting' && hasApplied(status, position),
    );
    await takeSnapshot(sessions.quorate);
  } finally {
    await link.resume();
  }
}

const SLOW_SLOT_MS = 5000;

/** Explains the wait if PostgreSQL takes long to create a slot. */
export async function whileWaitingForTransactions<T>(
  migration: Migration,
  creation: Promise<T>,
): Promise<T> {
  const timer = setTimeout(() => {
    migration.print('Waiting for the open transactions in PostgreSQL to end, to create a slot.');
  }, SLOW_SLOT_MS);
  return creation.finally(() => clearTimeout(timer));
}
