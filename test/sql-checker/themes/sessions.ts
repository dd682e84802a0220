/**
 * Session state that a retry or a replay must restore: `currval`, `lastval`, and the positions of a held cursor and of
 * a large object descriptor.
 */
import type { Theme } from './theme.ts';
import { ESSENTIAL, NAP, configure, read, write } from './theme.ts';

export const SESSIONS: Theme = {
  name: 'sessions',
  create: `${NAP};
    CREATE TABLE config (id int PRIMARY KEY, level int);
    CREATE TABLE orders (id serial PRIMARY KEY, tag int);
    CREATE TABLE audit (id int GENERATED ALWAYS AS IDENTITY (START 1000000), level int);
    CREATE TABLE customer (id int PRIMARY KEY, tag int);
    CREATE TABLE document AS SELECT lo_create(0) AS body;
    CREATE TABLE handled (item int, level int);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO audit (level) SELECT level FROM config; PERFORM nap(10); RETURN NULL;
    END $$;
    CREATE TRIGGER audit AFTER UPDATE ON customer FOR EACH ROW EXECUTE FUNCTION audit();
    CREATE FUNCTION handle_next(items refcursor) RETURNS void LANGUAGE plpgsql AS $$ DECLARE item int; BEGIN
      FETCH items INTO item; INSERT INTO handled SELECT item, level FROM config; PERFORM nap(10);
    END $$`,
  reset: `DELETE FROM config; DELETE FROM orders; DELETE FROM audit; DELETE FROM customer; DELETE FROM handled;
    INSERT INTO config VALUES (1, 0); INSERT INTO customer VALUES (1, 0), (2, 0);
    SELECT lo_truncate(lo_open(body, 131072), 0) FROM document`,
  dump: [
    'SELECT level FROM config',
    'SELECT tag FROM orders',
    'SELECT level FROM audit',
    'SELECT * FROM customer',
    'SELECT * FROM handled',
    // One row per byte, so that an append only adds rows.
    'SELECT i, get_byte(lo_get(body), i) FROM document, generate_series(0, length(lo_get(body)) - 1) i',
  ],
  appendOnly: [1, 2, 4, 5],
  splits: ['orders SPLIT AT VALUES (0)', 'customer SPLIT AT VALUES (2)'],
  recover:
    'CLOSE ALL; DISCARD SEQUENCES; DECLARE items CURSOR WITH HOLD FOR SELECT generate_series(1, 50)',
  moves: {
    'change the level': () => write('UPDATE config SET level = level + 1 WHERE id = {1}'),
    'order, then use lastval': (d) => [
      configure(`INSERT INTO orders (tag) VALUES ({${d.fresh()}})`),
      read('SELECT tag FROM orders WHERE id = (SELECT lastval())'),
    ],
    'place an order': (d) => configure(`INSERT INTO orders (tag) VALUES ({${d.fresh()}})`),
    'store lastval': (d) =>
      configure(`UPDATE customer SET tag = (lastval() < 1000000)::int WHERE id = ${d.value(1, 2)}`),
    // While there are no orders, the plan decides whether the first call runs. The second one then fails in every plan.
    'store currval': (d) =>
      configure(
        "UPDATE customer SET tag = coalesce((SELECT tag FROM orders WHERE id = (SELECT currval('orders_id_seq'))), " +
          `0 * currval('orders_id_seq')) WHERE id = ${d.value(1, 2)}`,
      ),
    'fetch in a function': () => configure("SELECT handle_next('items')"),
    'fetch from a held cursor': () => configure('FETCH 1 FROM items'),
    'read the level': () => read('SELECT level FROM config WHERE id = {1}'),
    'read a large object': () => read('SELECT lo_get(body) FROM document'),
    'append to a large object': () => [
      write('SELECT lo_lseek(lo_open(body, 131072), 0, 2) >= 0 FROM document', ESSENTIAL),
      write('SELECT lowrite(0, level::text::bytea) FROM config'),
    ],
  },
  changingShare: 0,
  changes: {},
};
