/** A workload for the `coord` extension: leases, locks, fencing, counters, transaction outcomes and watches. */
import type { Random } from '../../../../../base/env/env.ts';
import type { SimClient } from '../../client.ts';
import type { Workload } from '../../workload.ts';
import { coordWorkload, type CoordClients, type CoordRun, type Role } from './coord-run.ts';
import { LeaseChecker } from './lease-checker.ts';
import { FENCING_LOCK, LockChecker, type FencedRow } from './lock-checker.ts';
import { ROW_COUNT, holdLease } from './lock-holder.ts';
import { NamedTransactions, type TicketRow } from './named-transactions.ts';
import { RevisionClients, SWAPPED_COUNT } from './revision-clients.ts';
import type { SwappedRow, TableWatch, WatchedRow } from './revision-clients.ts';

/** Fraction of the runs in which a table references the leases. */
const EPHEMERAL_SHARE = 0.7;

export function coord(): Workload {
  return coordWorkload({ name: 'coord', clients: 11, splits, start });
}

function splits(random: Random): string[] {
  const points = {
    'coord.outcomes': `0, ''`,
    'coord.leases': random.int(0, 2 ** 53),
    'coord.lease_renewals': random.int(0, 2 ** 53),
    'coord.locks': `'${random.next() < 0.5 ? FENCING_LOCK : 'b'}'`,
    'coord.lock_queue': `'${FENCING_LOCK}'`,
    fenced: random.int(1, ROW_COUNT),
    members: random.int(1, ROW_COUNT),
    swapped: random.int(1, SWAPPED_COUNT),
  };
  return Object.entries(points).map(
    ([table, at]) => `ALTER TABLE ${table} SPLIT AT VALUES (${at})`,
  );
}

async function start(run: CoordRun, client: SimClient): Promise<CoordClients> {
  const hasMembers = run.happens(EPHEMERAL_SHARE);
  const columns = 'id int PRIMARY KEY, write_id int';
  await run.create(
    client,
    `
    CREATE TABLE fenced (${columns}, token bigint, unlocks boolean) WITH (fenced_by = '${FENCING_LOCK}');
    CREATE TABLE members (${columns}, lease bigint ${hasMembers ? 'REFERENCES coord.leases ON DELETE CASCADE' : ''});
    CREATE TABLE tickets (${columns}, number bigint, name text);
    CREATE TABLE swapped (${columns}, based_on bigint);
    INSERT INTO swapped SELECT id, 0 FROM generate_series(1, ${SWAPPED_COUNT}) AS id`,
  );
  const fenced = run.table<FencedRow>('fenced');
  const members = run.table<WatchedRow & { lease: bigint }>('members');
  const tickets = run.table<TicketRow>('tickets');
  const swapped = run.table<SwappedRow>('swapped');

  const leases = new LeaseChecker(run);
  leases.checkOwned(members);
  const holding = { run, leases, locks: new LockChecker(run, leases, fenced), fenced, hasMembers };
  const named = new NamedTransactions(run, tickets);
  const revisions = new RevisionClients(run, swapped);
  const tables = [members, tickets, swapped];
  const watches: TableWatch[] = [{ tables }, { tables, prefix: 1 }];

  const hold: Role = (at) => holdLease(holding, at);
  const draw: Role = (at) => named.drawNumber(at);
  const swap: Role = (at) => revisions.swap(at);
  const follow = watches.map((watch): Role => async (at) => {
    await run.pauseUpTo(run.pick([0, 500, 2500]));
    await revisions.poll(watch, at, run.pick([0, 300, 5000]));
    if (run.happens(0.2)) at.close();
  });
  return {
    roles: [
      hold,
      hold,
      hold,
      hold,
      draw,
      draw,
      (at) => named.askOutcome(at),
      swap,
      swap,
      ...follow,
    ],
    async finish(at) {
      await leases.awaitExpiry(at);
      for (const watch of watches) await revisions.catchUp(watch, at);
    },
  };
}
