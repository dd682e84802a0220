/**
 * A workload with multi-row invariants that hold only under serializable isolation. Each shift keeps at least one
 * doctor on call (write skew). Each show sells at most three seats (phantoms). Each name has at most one owner (unique
 * index).
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const SHIFTS = 3;
const DOCTORS = 3;
const SHOWS = 3;
const SEATS_MAX = 3;
const NAMES = 4;

export function skew(): Workload {
  /** The certain owner of each name, from the acknowledgement of its INSERT until just before its DELETE is sent. */
  const holders = new Map<string, number>();
  let lastOwner = 0;
  return {
    name: 'skew',
    clients: 5,

    async setUp(client) {
      await client.query(
        'CREATE TABLE doctors (shift integer, id integer, on_call boolean NOT NULL, PRIMARY KEY (shift, id))',
      );
      await client.query(
        'CREATE TABLE seats (show integer, seat integer, PRIMARY KEY (show, seat))',
      );
      await client.query('CREATE TABLE names (owner integer PRIMARY KEY, name text UNIQUE)');
      await client.query('ALTER TABLE doctors SPLIT AT VALUES (1, 1)');
      await client.query('ALTER TABLE seats SPLIT AT VALUES (1, 5)');
      for (let shift = 0; shift < SHIFTS; shift++) {
        for (let id = 0; id < DOCTORS; id++) {
          await client.query(`INSERT INTO doctors VALUES (${shift}, ${id}, true)`);
        }
      }
    },

    splits: (random) => [`ALTER TABLE seats SPLIT AT VALUES (${random.int(0, SHOWS)}, 4)`],

    async step(client, context) {
      const kind = context.random.next();
      if (kind < 0.4) await callOff(client, context);
      else if (kind < 0.7) await sell(client, context);
      else await takeName(client, context, holders, ++lastOwner);
    },

    check: (client, context) => checkIndex(client, context),
  };
}

async function callOff(client: SimClient, { random, fail }: WorkloadContext): Promise<void> {
  const shift = random.int(0, SHIFTS - 1);
  const id = random.int(0, DOCTORS - 1);
  const outcome = await client.transaction(async () => {
    const rows = await client.query(
      `SELECT id FROM doctors WHERE shift = ${shift} AND on_call ORDER BY id`,
    );
    const mayGo = rows.length > 1 && rows.some(([doctor]) => Number(doctor) === id);
    await client.query(
      `UPDATE doctors SET on_call = ${!mayGo} WHERE shift = ${shift} AND id = ${id}`,
    );
    return rows.length;
  });
  if (outcome.kind === 'ok' && outcome.value === 0)
    fail(`skew: no doctor is on call in shift ${shift}`);
}

async function sell(client: SimClient, { random, fail }: WorkloadContext): Promise<void> {
  const show = random.int(0, SHOWS - 1);
  const seat = random.int(0, 9);
  const outcome = await client.transaction(async () => {
    const rows = await client.query(`SELECT seat FROM seats WHERE show = ${show}`);
    const [first] = rows;
    if (rows.length < SEATS_MAX) await client.query(`INSERT INTO seats VALUES (${show}, ${seat})`);
    else if (first !== undefined) {
      await client.query(`DELETE FROM seats WHERE show = ${show} AND seat = ${first[0]}`);
    }
    return rows.length;
  }, ['23505']);
  if (outcome.kind === 'ok' && outcome.value > SEATS_MAX) {
    fail(`skew: show ${show} is oversold, with ${outcome.value} seats`);
  }
}

async function takeName(
  client: SimClient,
  { random, pause, fail }: WorkloadContext,
  holders: Map<string, number>,
  owner: number,
): Promise<void> {
  const name = `n${random.int(0, NAMES - 1)}`;
  const holder = holders.get(name);
  const taken = await client.single(`INSERT INTO names VALUES (${owner}, '${name}')`, ['23505']);
  if (taken.kind !== 'ok') {
    // The INSERT may have committed despite the unknown outcome, so the owner of the name is no longer certain.
    if (taken.kind === 'unknown') holders.delete(name);
    return;
  }
  // Fail if another client owned the name during the whole INSERT.
  if (holder !== undefined && holders.get(name) === holder) {
    fail(`skew: owner ${owner} inserted the unique name ${name} while owner ${holder} had it`);
  }
  holders.set(name, owner);
  await pause(random.int(1, 300));
  holders.delete(name);
  const released = await client.single(`DELETE FROM names WHERE owner = ${owner}`);
  if (released.kind === 'ok' && released.value.tag !== 'DELETE 1') {
    fail(`skew: the name ${name} that owner ${owner} had inserted is missing`);
  }
}

/** Checks that names are unique and that the index on `name` matches the table. */
async function checkIndex(client: SimClient, { fail }: WorkloadContext): Promise<void> {
  const rows = await client.query('SELECT owner, name FROM names');
  const names = new Set(rows.map(([, name]) => name));
  if (names.size !== rows.length) fail('skew: a unique name appears twice');
  for (const [owner, name] of rows) {
    const found = await client.query(`SELECT owner FROM names WHERE name = '${name}'`);
    if (found.length !== 1 || found[0]?.[0] !== owner) {
      fail(
        `skew: for the name ${name}, the index returns the owners ${JSON.stringify(found)}, but the table has owner ${owner}`,
      );
    }
  }
}
