/**
 * A workload that tests locking scans (TXN-23). Producers add parcels to lots without reading anything.
 * Clerks count a lot's parcels with a locking scan, and store the count as the lot's next tally.
 * Observers read both. A clerk that comes after an observer must have counted every parcel that the observer saw.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const PARCELS_PER_LOT = 20;
const LOTS = 200;
/** Shared locks never skip a row here, because no client locks parcels exclusively. */
const CLAUSES = ['FOR SHARE', 'FOR SHARE SKIP LOCKED'];

/** The number of a lot's tally, and a number of parcels. */
interface Count {
  readonly lot: number;
  readonly tally: number;
  readonly parcels: number;
}

export function tallies(): Workload {
  const stored: Count[] = [];
  const observed: Count[] = [];
  let lastParcel = 0;
  return {
    name: 'tallies',
    clients: 5,

    async setUp(client, { random }) {
      await client.query(
        'CREATE TABLE tallies (id integer PRIMARY KEY, tally integer, parcels integer)',
      );
      await client.query('CREATE TABLE parcels (id integer PRIMARY KEY, lot integer)');
      await client.query('CREATE TABLE sightings (id integer PRIMARY KEY)');
      await client.query(`INSERT INTO tallies SELECT i, 0, 0 FROM generate_series(0, ${LOTS}) i`);
      if (random.next() < 0.5) await client.query('CREATE INDEX ON parcels (lot)');
    },

    splits: (random) => [`ALTER TABLE parcels SPLIT AT VALUES (${random.int(0, lastParcel + 20)})`],

    async step(client, context) {
      const lot = Math.floor(lastParcel / PARCELS_PER_LOT) % LOTS;
      const kind = context.random.next();
      if (kind < 0.4) await client.single(`INSERT INTO parcels VALUES (${++lastParcel}, ${lot})`);
      else if (kind < 0.7) stored.push(...(await count(client, context, lot)));
      else observed.push(...(await observe(client, context, lot)));
    },

    check(_, { fail }) {
      for (const { lot, tally, parcels } of stored) {
        const seen = observed.find((each) => {
          return each.lot === lot && each.tally < tally && each.parcels > parcels;
        });
        if (seen === undefined) continue;
        fail(
          `tallies: tally ${tally} of lot ${lot} counted ${parcels} parcels, but ${seen.parcels} were seen with tally ${seen.tally}`,
        );
      }
      return Promise.resolve();
    },
  };
}

async function count(
  client: SimClient,
  { random, pause }: WorkloadContext,
  lot: number,
): Promise<Count[]> {
  const clause = CLAUSES[random.int(0, CLAUSES.length - 1)];
  const outcome = await client.transaction(async () => {
    await client.query(`SELECT FROM tallies WHERE id = ${lot} FOR UPDATE`);
    const { length } = await client.query(`SELECT id FROM parcels WHERE lot = ${lot} ${clause}`);
    await pause(random.int(0, 80));
    const [[tally] = []] = await client.query(
      `UPDATE tallies SET tally = tally + 1, parcels = ${length} WHERE id = ${lot} RETURNING tally`,
    );
    return { lot, tally: Number(tally), parcels: length };
  });
  return outcome.kind === 'ok' ? [outcome.value] : [];
}

/** Reads the parcels first. The tally is then read at the same snapshot, or by a later statement of its own. */
async function observe(
  client: SimClient,
  { random, pause, history }: WorkloadContext,
  lot: number,
): Promise<Count[]> {
  const countParcels = `SELECT count(*) FROM parcels WHERE lot = ${lot}`;
  const readTally = `SELECT tally FROM tallies WHERE id = ${lot}`;
  if (random.next() < 0.3) {
    const parcels = await client.single(countParcels);
    const tally = await client.single(readTally);
    if (parcels.kind !== 'ok' || tally.kind !== 'ok') return [];
    return [
      { lot, tally: Number(tally.value.rows[0]?.[0]), parcels: Number(parcels.value.rows[0]?.[0]) },
    ];
  }
  const outcome = await client.transaction(async () => {
    await client.query('SET LOCAL read_reservations = off');
    const [[parcels] = []] = await client.query(countParcels);
    if (random.next() < 0.5) await pause(random.int(0, 80));
    const [[tally] = []] = await client.query(readTally);
    if (random.next() < 0.3)
      await client.query(`INSERT INTO sightings VALUES (${history.value()})`);
    return { lot, tally: Number(tally), parcels: Number(parcels) };
  });
  return outcome.kind === 'ok' ? [outcome.value] : [];
}
