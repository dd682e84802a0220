/** Queries and changes of every kind on two tables with a foreign key, a unique column, a check and a trigger. */
import type { Dice, Theme } from './theme.ts';
import { ESSENTIAL, read, write } from './theme.ts';

const id = (d: Dice): string => d.value(1, 6);
const team = (d: Dice): string => d.value(1, 3);
const points = (d: Dice): string => d.value(0, 4);
const newRow = (d: Dice): string => `(${id(d)}, ${team(d)}, ${points(d)})`;
const lock = (d: Dice): string =>
  d.pick('FOR UPDATE', 'FOR NO KEY UPDATE', 'FOR SHARE', 'FOR KEY SHARE') +
  d.pick('', '', ' NOWAIT');

function condition(d: Dice): string {
  return d.pick(
    `team = ${team(d)}`,
    `team = ${team(d)}`,
    `points = ${points(d)}`,
    `points >= ${points(d)}`,
    `id < ${id(d)}`,
    `id = ${id(d)} AND points < ${points(d)}`,
    `team = ${team(d)} AND points <> ${points(d)}`,
    `(points = ${points(d)} OR slot IS NOT NULL)`,
    `slot = ${d.value(1, 2)}`,
    `team IN (SELECT id FROM team WHERE budget > ${points(d)})`,
    'NOT EXISTS (SELECT FROM item other WHERE other.team = item.team AND other.points > item.points)',
  );
}

export const ITEMS: Theme = {
  name: 'items',
  create: `
    CREATE TABLE team (id int PRIMARY KEY, budget int NOT NULL CHECK (budget >= 0), moves int NOT NULL DEFAULT 0);
    CREATE TABLE item (id int PRIMARY KEY, team int NOT NULL REFERENCES team ON DELETE CASCADE,
      points int NOT NULL, slot int UNIQUE);
    CREATE INDEX ON item (team);
    CREATE INDEX ON item (points) WHERE points >= 3;
    CREATE TABLE note (item int REFERENCES item DEFERRABLE INITIALLY DEFERRED);
    CREATE VIEW total AS SELECT team, sum(points) AS points FROM item GROUP BY team;
    CREATE FUNCTION count_move() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      UPDATE team SET moves = moves + 1 WHERE id = NEW.team; RETURN NULL;
    END $$;
    CREATE TRIGGER count_move AFTER UPDATE OF team ON item FOR EACH ROW EXECUTE FUNCTION count_move();
    CREATE FUNCTION bonus(n int) RETURNS int LANGUAGE sql AS 'SELECT n + 1'`,
  reset: `DELETE FROM note; DELETE FROM team; INSERT INTO team VALUES (1, 1), (2, 3), (3, 2);
    INSERT INTO item VALUES (1, 1, 0, NULL), (2, 1, 2, 1), (4, 2, 1, NULL), (5, 2, 3, NULL)`,
  dump: ['SELECT * FROM team', 'SELECT * FROM item', 'SELECT * FROM note'],
  splits: ['team SPLIT AT VALUES (2)', 'item SPLIT AT VALUES (3)', 'item SPLIT AT VALUES (5)'],
  moves: {
    'upsert, and tell if it inserted': (d) =>
      write(
        `INSERT INTO item VALUES ${newRow(d)} ON CONFLICT (id) DO UPDATE SET points = item.points + 1 RETURNING xmax = 0`,
      ),
    'update by row version': (d) =>
      write(
        `UPDATE item SET points = ${points(d)} WHERE id = ${id(d)} AND xmin = (SELECT xmin FROM item o WHERE o.id = item.id) RETURNING xmin <> 0`,
      ),
    'read a row': (d) => read(`SELECT ${d.pick('points', 'team')} FROM item WHERE id = ${id(d)}`),
    'read rows': (d) =>
      read(`SELECT id, ${d.pick('points', 'team')} FROM item WHERE ${condition(d)}`),
    aggregate: (d) =>
      read(
        `SELECT ${d.pick('count(*)', 'sum(points)', 'max(id)')} FROM item WHERE ${condition(d)}`,
      ),
    'read a view': (d) => read(`SELECT points FROM total WHERE team = ${team(d)}`),
    limit: (d) =>
      read(
        `SELECT id FROM item WHERE ${condition(d)} ORDER BY ${d.pick('id', 'id DESC', 'points, id')} ` +
          `LIMIT ${d.value(1, 2)}${d.pick('', '', ' OFFSET 1')}`,
      ),
    join: (d) =>
      read(
        `SELECT budget, points FROM team ${d.pick('JOIN', 'LEFT JOIN')} item ON item.team = team.id ` +
          `WHERE ${d.pick(`team.id = ${team(d)}`, `item.id = ${id(d)}`, `budget > ${points(d)}`)}`,
      ),
    'lock a row': (d) => read(`SELECT points FROM item WHERE id = ${id(d)} ${lock(d)}`),
    'lock rows': (d) =>
      read(
        `SELECT id, points FROM item WHERE ${condition(d)} ORDER BY id${d.pick('', ' LIMIT 1')} ${lock(d)}`,
      ),
    'lock a join': (d) =>
      read(
        `SELECT item.id, budget FROM item JOIN team ON team.id = item.team WHERE points >= ${points(d)} ` +
          `FOR UPDATE OF ${d.pick('item', 'team')}`,
      ),
    'lock a table': (d) => [
      read(`LOCK TABLE item IN ${d.pick('SHARE', 'EXCLUSIVE')} MODE`),
      read('SELECT sum(points) FROM item'),
    ],
    'update a row': (d) =>
      write(
        `UPDATE item SET points = ${points(d)} WHERE id = ${id(d)}${d.pick('', ' RETURNING team')}`,
      ),
    'update rows': (d) => write(`UPDATE item SET points = bonus(points) % 5 WHERE ${condition(d)}`),
    'update from a join': (d) =>
      write(
        `UPDATE item SET points = budget FROM team WHERE team.id = item.team AND team.id = ${team(d)}`,
      ),
    'update a counter': (d) =>
      write(
        `UPDATE team SET budget = budget + ${d.pick('{1}', '{2}', '{-2}')} WHERE id = ${d.value(1, 2)}`,
      ),
    'update a unique column': (d) =>
      write(`UPDATE item SET slot = ${d.value(1, 2)} WHERE id = ${id(d)}`),
    'fire a trigger': (d) => write(`UPDATE item SET team = ${team(d)} WHERE id = ${id(d)}`),
    'store an aggregate': (d) =>
      write(
        `UPDATE team SET budget = (SELECT count(*) FROM item WHERE ${condition(d)}) WHERE id = ${team(d)}`,
      ),
    insert: (d) => write(`INSERT INTO item VALUES ${newRow(d)}`),
    'insert rows': (d) =>
      write(
        `INSERT INTO item VALUES (${id(d)}, {1}, ${points(d)}), ({${d.fresh()}}, {1}, ${points(d)})`,
      ),
    upsert: (d) =>
      write(
        `INSERT INTO item VALUES ${newRow(d)} ON CONFLICT (id) DO ` +
          d.pick(
            'NOTHING',
            'UPDATE SET points = item.points + excluded.points',
            'UPDATE SET points = excluded.points WHERE item.points < excluded.points RETURNING team',
          ),
      ),
    merge: (d) =>
      write(
        `MERGE INTO item USING (SELECT id + ${d.value(0, 3)} AS k, id AS t, budget FROM team WHERE id = ${team(d)}) s ` +
          `ON item.id = k WHEN MATCHED AND points > budget THEN DELETE WHEN MATCHED THEN UPDATE SET points = points + 1 ` +
          'WHEN NOT MATCHED THEN INSERT (id, team, points) VALUES (k, t, budget)',
      ),
    delete: (d) => write(`DELETE FROM item WHERE ${d.pick(`id = ${id(d)}`, condition(d))}`),
    'delete a parent': (d) => write(`DELETE FROM team WHERE id = ${d.value(2, 3)}`),
    'insert a parent': (d) => write(`INSERT INTO team VALUES (${d.value(2, 4)}, ${points(d)})`),
    'defer a foreign key': (d) => write(`INSERT INTO note VALUES (${id(d)})`),
    'write in WITH': (d) =>
      write(
        `WITH gone AS (DELETE FROM item WHERE id = ${id(d)} RETURNING team, points) ` +
          'UPDATE team SET budget = budget + gone.points FROM gone WHERE id = gone.team',
      ),
    'read, then write back': (d) => {
      const key = d.value(1, 2);
      return [
        read(`SELECT budget + 1 FROM team WHERE id = ${key}`),
        write(`UPDATE team SET budget = {last} WHERE id = ${key}`),
      ];
    },
    'take an advisory lock': (d) => [
      read(d.pick("SELECT to_regclass('team') IS NULL", 'SELECT points FROM item WHERE id = {1}')),
      read("SELECT pg_advisory_xact_lock('team'::regclass::int)", {
        lock: { key: 0, isShared: false },
      }),
      read('SELECT budget + 1 FROM team WHERE id = {1}'),
      write('UPDATE team SET budget = {last} WHERE id = {1}'),
    ],
    'count, then insert': (d) => {
      const key = d.value(1, 2);
      return [
        read(`SELECT count(*) FROM item WHERE team = ${key}`),
        write(`INSERT INTO item VALUES ({${d.fresh()}}, ${key}, {last})`),
      ];
    },
    'read, then write elsewhere': (d) => [
      read(`SELECT count(*) FROM item WHERE ${condition(d)}`),
      write(`UPDATE item SET points = {last} WHERE id = ${id(d)}`),
    ],
    cursor: (d) => [
      read(
        `DECLARE c CURSOR FOR SELECT id, points FROM item WHERE ${condition(d)} ORDER BY id`,
        ESSENTIAL,
      ),
      read('FETCH 1 FROM c'),
      write(`UPDATE item SET points = ${points(d)} WHERE id = ${id(d)}`),
      read('FETCH 2 FROM c'),
      read('CLOSE c', ESSENTIAL),
    ],
    'update through a cursor': (d) => [
      read(
        `DECLARE u CURSOR FOR SELECT id FROM item WHERE id >= ${id(d)} ORDER BY id FOR UPDATE`,
        ESSENTIAL,
      ),
      read('FETCH 1 FROM u'),
      write('UPDATE item SET points = points + 1 WHERE CURRENT OF u', { isUnprepared: true }),
      read('CLOSE u', ESSENTIAL),
    ],
  },
  changingShare: 0.15,
  changes: {
    'create an index': (d) => `CREATE ${d.pick('', 'UNIQUE ')}INDEX ON item (team, points)`,
    'add a column': () => 'ALTER TABLE item ADD COLUMN extra int DEFAULT 7',
    'add a check': (d) => `ALTER TABLE team ADD CHECK (moves < ${d.int(1, 2)})`,
    'widen a column': () => 'ALTER TABLE team ALTER budget TYPE bigint',
    'disable a trigger': () => 'ALTER TABLE item DISABLE TRIGGER count_move',
    'replace a view': () =>
      'CREATE OR REPLACE VIEW total AS SELECT team, count(*) AS points FROM item GROUP BY team',
    'drop a foreign key': () => 'ALTER TABLE item DROP CONSTRAINT item_team_fkey',
    truncate: () => 'TRUNCATE item, note',
  },
};
