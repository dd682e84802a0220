/** Settings, roles and row security on a partitioned table. */
import type { Dice, Theme } from './theme.ts';
import { ESSENTIAL, configure, read, write } from './theme.ts';

const tenant = (d: Dice): string => d.value(1, 2);
const id = (d: Dice): string => d.pick('{1}', '{2}', '{3}', '{11}', '{12}');
const CURRENT = "current_setting('app.tenant')::int";

export const TENANTS: Theme = {
  name: 'tenants',
  create: `DO $$ BEGIN CREATE ROLE tenant; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
    CREATE TABLE token (id int PRIMARY KEY, tenant int);
    CREATE TABLE share (owner int, reader int, PRIMARY KEY (owner, reader));
    CREATE TABLE doc (id int PRIMARY KEY, owner int, size int) PARTITION BY RANGE (id);
    CREATE TABLE doc_low PARTITION OF doc FOR VALUES FROM (0) TO (10);
    CREATE TABLE doc_high PARTITION OF doc FOR VALUES FROM (10) TO (1000);
    ALTER TABLE doc ENABLE ROW LEVEL SECURITY;
    CREATE POLICY own ON doc USING (owner = ${CURRENT});
    CREATE POLICY shared ON doc FOR SELECT USING (owner IN (SELECT owner FROM share WHERE reader = ${CURRENT}));
    GRANT ALL ON token, share, doc TO tenant`,
  reset: `DELETE FROM token; DELETE FROM share; DELETE FROM doc; INSERT INTO token VALUES (1, 1), (2, 2);
    INSERT INTO doc VALUES (1, 1, 0), (2, 2, 0), (11, 1, 0)`,
  dump: [
    'SELECT * FROM token',
    'SELECT * FROM share',
    'SELECT * FROM doc_low',
    'SELECT * FROM doc_high',
  ],
  splits: ['doc_low SPLIT AT VALUES (2)', 'doc_high SPLIT AT VALUES (10)'],
  login: "SET app.tenant = '1'",
  inspection: () => read(`SELECT ${CURRENT}, current_user = 'tenant'`),
  moves: {
    'set the tenant': (d) => configure(`SET app.tenant = '${d.int(1, 2)}'`),
    'look up the tenant': (d) =>
      configure(
        `SELECT set_config('app.tenant', tenant::text, ${d.pick('true', 'false')}) FROM token WHERE id = ${tenant(d)}`,
      ),
    'change the role': (d) => configure(d.pick('SET ROLE tenant', 'SET ROLE tenant', 'RESET ROLE')),
    'work as a tenant': (d) => [
      read('SET LOCAL ROLE tenant', ESSENTIAL),
      read(`SET LOCAL app.tenant = '${d.int(1, 2)}'`),
      read('SELECT count(*) FROM doc'),
      write(
        d.pick(
          `UPDATE doc SET size = {last} WHERE id = ${id(d)}`,
          `INSERT INTO doc VALUES ({${d.fresh()}}, ${tenant(d)}, {last})`,
        ),
      ),
    ],
    'read documents': (d) => read(`SELECT * FROM doc WHERE id ${d.pick('=', '<', '>=')} ${id(d)}`),
    'store the tenant': (d) =>
      write(`UPDATE doc SET size = size * 3 + ${CURRENT} WHERE id = ${id(d)}`),
    'move to another partition': (d) =>
      write(`UPDATE doc SET id = (id + 10) % 20 WHERE id = ${id(d)}`),
    'give a document away': (d) => write(`UPDATE doc SET owner = ${tenant(d)} WHERE id = ${id(d)}`),
    'add a document': (d) => write(`INSERT INTO doc VALUES (${id(d)}, ${CURRENT}, 0)`),
    'change a token': (d) => write(`UPDATE token SET tenant = 3 - tenant WHERE id = ${tenant(d)}`),
    'share documents': (d) =>
      write(
        d.pick(
          `INSERT INTO share VALUES (${tenant(d)}, ${tenant(d)}) ON CONFLICT DO NOTHING`,
          `DELETE FROM share WHERE owner = ${tenant(d)}`,
        ),
      ),
  },
  changingShare: 0.2,
  changes: {
    'change a policy': () => `ALTER POLICY own ON doc USING (owner <> ${CURRENT})`,
    'disable row security': () => 'ALTER TABLE doc DISABLE ROW LEVEL SECURITY',
    'detach a partition': () => 'ALTER TABLE doc DETACH PARTITION doc_high',
    'revoke a privilege': () => 'REVOKE UPDATE ON doc FROM tenant',
  },
};
