/** Tests that a foreign key without an index depends only on the rows that reference the changed key (TXN-20). */
import { describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

async function withClients(work: (owner: Client, other: Client) => Promise<void>): Promise<void> {
  const setting = await Setting.startUnsealed(1);
  const run = async (): Promise<void> => {
    const owner = await setting.connect(setting.others[0]);
    const other = await setting.connect(setting.leader);
    await owner.run('SET transaction_replay = off; SET read_reservations = off');
    // Without foreign key checks, this session does not wait for the owner's constraint locks.
    await other.run('SET session_replication_role = replica');
    await work(owner, other);
  };
  await setting.world.settle(run(), 600_000);
}

interface Keys {
  readonly parent: string;
  readonly child: string;
  /** Two keys of the parent, and a child's way to write the first one. */
  readonly values: readonly [string, string, string];
}

const NARROWED: readonly Keys[] = [
  { parent: 'int', child: 'int', values: ['1', '2', '1'] },
  { parent: 'int', child: 'bigint', values: ['1', '2', '1'] },
  { parent: 'bigint', child: 'smallint', values: ['1', '2', '1'] },
  { parent: 'text', child: 'varchar(3)', values: ['a', 'b', 'a'] },
  { parent: 'char(2)', child: 'char(5)', values: ['a', 'b', 'a  '] },
  { parent: 'citext', child: 'citext', values: ['a', 'b', 'A'] },
  { parent: 'numeric', child: 'numeric(5, 2)', values: ['1.0', '2', '1.00'] },
  { parent: 'float8', child: 'float8', values: ['0', '2', '-0'] },
  { parent: 'float8', child: 'float8', values: ['NaN', '2', 'NaN'] },
  { parent: 'interval', child: 'interval', values: ['1 day', '2 days', '24 hours'] },
  { parent: 'mood', child: 'mood', values: ['sad', 'glad', 'sad'] },
  { parent: 'int', child: 'positive', values: ['1', '2', '1'] },
];
const WIDE: readonly Keys[] = [
  { parent: 'text', child: 'text COLLATE "und-x-icu"', values: ['a', 'A', 'a'] },
  { parent: 'numeric', child: 'int', values: ['1.0', '2', '1'] },
  { parent: 'int[]', child: 'int[]', values: ['{1}', '{2}', '{1}'] },
];

/** Returns how a block that runs `change` ends if `write` commits meanwhile. */
async function endOf(owner: Client, other: Client, change: string, write: string): Promise<string> {
  expect(await owner.run(`BEGIN; ${change}`)).toMatch(/DELETE|UPDATE/);
  expect(await other.run(write), write).toMatch(/INSERT|UPDATE/);
  return owner.run('COMMIT');
}

describe('the search for referencing rows', () => {
  it('conflicts with a new child of the deleted row only, for every kind of key', () =>
    withClients(async (owner, other) => {
      await owner.run(`CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'glad');
        CREATE DOMAIN positive AS int CHECK (VALUE > 0)`);
      for (const keys of [...NARROWED, ...WIDE]) {
        const [deleted, kept, respelled] = keys.values;
        const created = await owner.run(`DROP TABLE IF EXISTS child, parent;
          CREATE TABLE parent (id ${keys.parent} PRIMARY KEY);
          CREATE TABLE child (parent ${keys.child} REFERENCES parent ON DELETE CASCADE)`);
        expect(created, keys.child).toMatch(/CREATE TABLE$/);
        await owner.run(`INSERT INTO parent VALUES ('${deleted}'), ('${kept}')`);
        const change = `DELETE FROM parent WHERE id = '${deleted}'`;
        const ends = [await endOf(owner, other, change, `INSERT INTO child VALUES ('${kept}')`)];
        await owner.run(`INSERT INTO parent VALUES ('${deleted}') ON CONFLICT DO NOTHING`);
        ends.push(await endOf(owner, other, change, `INSERT INTO child VALUES ('${respelled}')`));
        expect.soft(ends, keys.child).toEqual([WIDE.includes(keys) ? '40001' : 'COMMIT', '40001']);
      }
    }));

  const LAYOUTS = [
    ['no index', ')'],
    ['an index on one column', '); CREATE INDEX ON child (a)'],
    ['a primary key on one column', ', PRIMARY KEY (a, id))'],
    ['partitions', ') PARTITION BY LIST (a); CREATE TABLE part PARTITION OF child DEFAULT'],
  ];
  it.each(LAYOUTS)('covers every changed key of a statement, with %s', (_, layout) =>
    withClients(async (owner, other) => {
      for (const action of ['NO ACTION', 'CASCADE']) {
        await owner.run(`DROP TABLE IF EXISTS child, parent;
          CREATE TABLE parent (a int, b int, PRIMARY KEY (a, b));
          CREATE TABLE child (id int, a int, b int,
            FOREIGN KEY (a, b) REFERENCES parent ON DELETE ${action} ON UPDATE ${action} ${layout}`);
        for (const change of ['DELETE FROM parent', 'UPDATE parent SET b = b + 10']) {
          for (const b of [1, 2, 3]) {
            for (const write of [
              `INSERT INTO child VALUES (2, 1, ${b})`,
              `UPDATE child SET b = ${b}`,
            ]) {
              await owner.run(`DELETE FROM child; DELETE FROM parent;
                INSERT INTO parent SELECT 1, generate_series(1, 4); INSERT INTO child VALUES (1, 1, 4)`);
              const end = await endOf(owner, other, `${change} WHERE b < 3`, write);
              expect.soft(end, `${action}: ${change}; ${write}`).toBe(b < 3 ? '40001' : 'COMMIT');
            }
          }
        }
      }
    }),
  );
});
