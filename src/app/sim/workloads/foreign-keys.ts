/**
 * A workload that tests foreign keys across ranges. If one transaction deletes a parent row while another inserts a
 * child for it, they cannot both commit, so no child is ever orphaned.
 *
 * The foreign key of one table is added and dropped repeatedly. Every node must enforce it from the acknowledgement of
 * ADD CONSTRAINT until the next DROP CONSTRAINT, whatever plans the node has cached.
 */
import type { Random } from '../../../../base/env/env.ts';
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const PARENTS = 8;
const VIOLATION = '23503';
const DUPLICATE = '23505';
/**
 * Child tables with a permanent foreign key. In order: without an index on the key, with an index, with ON DELETE
 * CASCADE, and with a deferred constraint.
 */
const TABLES = ['children', 'indexed', 'pets', 'early'];

export function foreignKeys(): Workload {
  let lastId = 0;
  let isChanging = false;
  return {
    name: 'foreign-keys',
    clients: 6,

    async setUp(client) {
      await client.query('CREATE TABLE parents (id integer PRIMARY KEY, n integer DEFAULT 0)');
      const columns = '(id integer PRIMARY KEY, parent bigint';
      await client.query(`CREATE TABLE children ${columns} REFERENCES parents)`);
      await client.query(`CREATE TABLE indexed ${columns} REFERENCES parents)`);
      await client.query('CREATE INDEX ON indexed (parent)');
      await client.query(`CREATE TABLE pets ${columns} REFERENCES parents ON DELETE CASCADE)`);
      const later = 'REFERENCES parents DEFERRABLE INITIALLY DEFERRED';
      await client.query(`CREATE TABLE early ${columns} ${later})`);
      await client.query(`CREATE TABLE late ${columns})`);
      for (let id = 0; id < PARENTS; id++) await client.query(`INSERT INTO parents VALUES (${id})`);
      await client.query(`ALTER TABLE parents SPLIT AT VALUES (0), (${PARENTS / 2})`);
      for (const table of [...TABLES, 'late']) {
        await client.query(`ALTER TABLE ${table} SPLIT AT VALUES (0)`);
      }
    },

    splits: (random) => [
      `ALTER TABLE parents SPLIT AT VALUES (${random.int(1, PARENTS - 1)})`,
      `ALTER TABLE ${tableOf(random)} SPLIT AT VALUES (${random.int(1, 500)})`,
    ],

    async step(client, context) {
      const { random } = context;
      const parent = random.int(0, PARENTS - 1);
      const kind = random.next();
      if (kind < 0.35) {
        const table = tableOf(random);
        await insertChild(client, context, { table, parent, id: ++lastId });
      } else if (kind < 0.6) await deleteParent(client, context, parent);
      else if (kind < 0.75)
        await client.single(`INSERT INTO parents VALUES (${parent})`, [DUPLICATE]);
      else if (kind < 0.85) {
        await client.single(`UPDATE parents SET n = n + 1 WHERE id = ${parent}`);
      } else if (kind < 0.95 || isChanging) await checkNoOrphans(client, context, TABLES);
      else {
        isChanging = true;
        await addAndDropForeignKey(client, context, `known${++lastId}`);
        isChanging = false;
      }
    },

    check: (client, context) => checkNoOrphans(client, context, TABLES),
  };
}

function tableOf(random: Random): string {
  return TABLES[random.int(0, TABLES.length)] ?? 'late';
}

async function insertChild(
  client: SimClient,
  { random, pause }: WorkloadContext,
  { table, parent, id }: { readonly table: string; readonly parent: number; readonly id: number },
): Promise<void> {
  const insert = `INSERT INTO ${table} VALUES (${id}, ${parent})`;
  if (random.next() < 0.5) await client.single(insert, [VIOLATION]);
  else {
    await client.transaction(async () => {
      await client.query(insert);
      const next = random.next();
      // Give other clients time to delete the parent.
      if (next < 0.5) await pause(random.int(0, 50));
      else if (next < 0.75) await client.query('SELECT count(*) FROM parents');
      else if (table === 'early') await client.query(`INSERT INTO parents VALUES (${parent})`);
    }, [VIOLATION, DUPLICATE]);
  }
}

/** Tries to delete a parent, either alone or after deleting its children. */
async function deleteParent(
  client: SimClient,
  { random }: WorkloadContext,
  parent: number,
): Promise<void> {
  const goes = `DELETE FROM parents WHERE id = ${parent}`;
  if (random.next() < 0.3) {
    await client.single(goes, [VIOLATION]);
    return;
  }
  await client.transaction(async () => {
    for (const table of ['children', 'indexed', 'early', 'late']) {
      await client.query(`DELETE FROM ${table} WHERE parent = ${parent}`);
    }
    await client.query(goes);
  }, [VIOLATION]);
}

/**
 * Adds a foreign key to table `late`, checks it and drops it. `name` must be new each time, because an unanswered DROP
 * may still take effect later.
 */
async function addAndDropForeignKey(
  client: SimClient,
  context: WorkloadContext,
  name: string,
): Promise<void> {
  const { random, pause } = context;
  const added = await client.transaction(async () => {
    await client.query('DELETE FROM late WHERE parent NOT IN (SELECT id FROM parents)');
    await client.query(
      `ALTER TABLE late ADD CONSTRAINT ${name} FOREIGN KEY (parent) REFERENCES parents`,
    );
  }, [VIOLATION]);
  if (added.kind === 'ok') {
    await pause(random.int(100, 3000));
    await checkNoOrphans(client, context, ['late']);
  }
  while (!client.isLost) {
    const gone = await client.single(`ALTER TABLE late DROP CONSTRAINT IF EXISTS ${name}`);
    if (gone.kind === 'ok') return;
  }
}

async function checkNoOrphans(
  client: SimClient,
  { fail }: WorkloadContext,
  tables: readonly string[],
): Promise<void> {
  for (const table of tables) {
    const found = await client.single(
      `SELECT id, parent FROM ${table} WHERE parent NOT IN (SELECT id FROM parents)`,
    );
    const [orphan] = found.kind === 'ok' ? found.value.rows : [];
    if (orphan === undefined) continue;
    fail(
      `foreign-keys: row ${orphan[0]} of table ${table} references parent ${orphan[1]}, which does not exist`,
    );
  }
}
