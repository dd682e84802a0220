/**
 * Copies, refreshes and temporary tables, beside writers that act on them, and the remaining statements that read or
 * write rows. Every relation has the columns `id` and `n`, so that any query can fill any of them.
 */
import type { Statement } from '../script.ts';
import { control, withLiterals } from '../script.ts';
import type { Dice, Move, Theme } from './theme.ts';
import { ESSENTIAL, advisoryLock, read, write } from './theme.ts';

const SOURCES = ['entry', 'account'];
const VIEWS = ['entry_sum', 'account_sum'];
const TABLES = ['copy_1', 'copy_2'];
const REPORT = 'report';
const PERMANENT = [...SOURCES, ...VIEWS, 'log', 'live'];
const UNPREPARED = { isUnprepared: true };

const source = (d: Dice): string => d.pick('entry', ...SOURCES);
const view = (d: Dice): string => d.pick('entry_sum', ...VIEWS);
const table = (d: Dice): string => d.pick('copy_1', ...TABLES);
const anyCopy = (d: Dice): string => d.pick(table(d), table(d), REPORT, 'live');
const total = (relation: string): string =>
  `(SELECT coalesce(sum(n), 0)::int % 1000 FROM ${relation})`;
const copy = (sql: string): Statement => write(sql, { isCopy: true, isUnprepared: true });
const essential = (statement: Statement): Statement => ({ ...statement, isEssential: true });

/** `into` is the clause of SELECT INTO. */
function query(d: Dice, into = ''): string {
  return d.pick(
    `SELECT id, n ${into}FROM ${source(d)}`,
    `SELECT id, n ${into}FROM ${source(d)} WHERE id ${d.pick('=', '>')} ${d.int(1, 2)}`,
    `SELECT count(*)::int AS id, sum(n)::int AS n ${into}FROM ${source(d)}`,
    `SELECT id, entry.n + account.n AS n ${into}FROM entry JOIN account USING (id)`,
  );
}

/** Stores a value, usually in a source. */
function store(d: Dice, value: string, target = source(d)): Statement {
  return write(
    d.pick(
      `INSERT INTO ${target} VALUES ({${d.fresh()}}, ${value})`,
      `UPDATE ${target} SET n = n + 1 + ${value} WHERE id = ${d.value(1, 2)}`,
      `UPDATE ${target} SET n = ${d.fresh()} + ${value} WHERE id = ${d.value(1, 2)}`,
      `INSERT INTO log VALUES ({${d.fresh()}}, ${value})`,
    ),
  );
}

/** The value reaches the write through the client, or through a subquery. */
function actOn(d: Dice, value: string, target = source(d)): Statement | Statement[] {
  return d.chance(0.6)
    ? [read(`SELECT ${value}`, UNPREPARED), store(d, '{last}', target)]
    : { ...store(d, value, target), ...UNPREPARED };
}

function lookFor(name: string, value: string, ifMissing: string): Statement {
  return read(`SELECT ${value}`, { lookup: { name, ifMissing } });
}

const change = (d: Dice): Statement => store(d, d.value(1, 9));
const refresh = (d: Dice, how: string): Statement =>
  copy(`REFRESH MATERIALIZED VIEW ${how}${view(d)}`);
const createAs = (d: Dice): Statement => copy(`CREATE TABLE ${table(d)} AS ${query(d)}`);
const intoScratch = (d: Dice): Statement => copy(`INSERT INTO temp_scratch ${query(d)}`);

/** Returns the transactions of a routine. */
function parts(d: Dice): Statement[] {
  const part = (): Statement =>
    d.pick(
      change,
      change,
      createAs,
      intoScratch,
      (): Statement => refresh(d, d.pick('', 'CONCURRENTLY ')),
      () => store(d, total(d.pick(source(d), view(d), 'temp_scratch'))),
    )(d);
  return Array.from({ length: d.int(2, 3) }, part);
}

const COPYING: Record<string, Move> = {
  'create a table as a query': createAs,
  'select into a table': (d) => copy(query(d, `INTO ${table(d)} `)),
  'copy through another statement': (d) =>
    copy(
      d.pick(
        `CREATE TABLE ${table(d)} AS EXECUTE entries_from (${d.int(1, 2)})`,
        `DO $$ BEGIN ${createAs(d).sql}; END $$`,
      ),
    ),
  'create a materialized view': (d) => copy(`CREATE MATERIALIZED VIEW ${REPORT} AS ${query(d)}`),
  'create a table, then fill it': (d) => {
    const name = table(d);
    return [
      write(`CREATE TABLE ${name} (id int${d.pick('', ' PRIMARY KEY')}, n int)`, ESSENTIAL),
      copy(`INSERT INTO ${name} ${query(d)}`),
    ];
  },
  'swap a copy in': (d) =>
    [
      copy(`CREATE TABLE staged AS ${query(d)}`),
      write('DROP TABLE live'),
      write('ALTER TABLE staged RENAME TO live'),
    ].map(essential),
  refresh: (d) => refresh(d, ''),
  'refresh concurrently': (d) => refresh(d, 'CONCURRENTLY '),
  'copy into a new temporary table': (d) => [
    essential(copy(`CREATE TEMP TABLE temp_draft ${d.pick('', 'ON COMMIT DROP ')}AS ${query(d)}`)),
    ...d.pick([], [actOn(d, total('temp_draft'))].flat()),
  ],
  'fill a temporary table': (d) =>
    d.chance(0.7)
      ? intoScratch(d)
      : [
          write('CREATE TEMP TABLE temp_draft (id int, n int)', ESSENTIAL),
          copy(`INSERT INTO temp_draft ${query(d)}`),
        ],
  'commit in a procedure': (d) => {
    const all = parts(d);
    const texts = all.map(({ sql }) => `$$${withLiterals(sql)}$$`);
    return write(`CALL in_steps(ARRAY[${texts.join(', ')}])`, { isAlone: true, parts: all });
  },
  'commit in a DO block': (d) => {
    const all = parts(d);
    const body = all
      .map(({ sql }) => withLiterals(sql))
      .join("; COMMIT; RAISE NOTICE 'committed'; ");
    return write(`DO $$ BEGIN ${body}; END $$`, { isAlone: true, parts: all });
  },
};

const ACTING: Record<string, Move> = {
  'act on a view': (d) => actOn(d, total(view(d))),
  "act on a view's own source": (d) => {
    const name = source(d);
    return actOn(d, total(`${name}_sum`), name);
  },
  'act on a swapped table': (d) => actOn(d, total('live')),
  'act on a copy': (d) => {
    const name = anyCopy(d);
    return [lookFor(name, `total_of('${name}')`, '0'), store(d, '{last}')];
  },
  'act on whether a copy exists': (d) => {
    const name = anyCopy(d);
    return [lookFor(name, `(to_regclass('${name}') IS NULL)::int`, '1'), store(d, '{last}')];
  },
  'act on an error for a missing copy': (d) => [
    control('SAVEPOINT probe'),
    read(`SELECT ${total(anyCopy(d))}`, UNPREPARED),
    control('ROLLBACK TO probe'),
    store(d, '{last}'),
  ],
  'change a source': change,
  'change a source under a lock': (d) => [advisoryLock(d, d.pick('xact_lock', 'lock')), change(d)],
};

export const COPIES: Theme = {
  name: 'copies',
  create: `
    CREATE TABLE entry (id int PRIMARY KEY, n int);
    CREATE TABLE account (id int PRIMARY KEY, n int);
    CREATE TABLE log (id int PRIMARY KEY DEFERRABLE, n int);
    CREATE TABLE live (id int, n int);
    CREATE MATERIALIZED VIEW entry_sum AS SELECT id % 2 AS id, sum(n)::int AS n FROM entry GROUP BY 1;
    CREATE MATERIALIZED VIEW account_sum AS SELECT 0 AS id, coalesce(sum(n), 0)::int AS n FROM account;
    CREATE UNIQUE INDEX ON entry_sum (id);
    CREATE UNIQUE INDEX ON account_sum (id);
    CREATE FUNCTION total_of(name text) RETURNS int LANGUAGE plpgsql AS $$ DECLARE result int; BEGIN
      EXECUTE 'SELECT 1 + coalesce(sum(n), 0) % 1000 FROM ' || name INTO result; RETURN result;
    EXCEPTION WHEN undefined_table THEN RETURN 0;
    END $$;
    CREATE FUNCTION rows_of(name text) RETURNS text LANGUAGE plpgsql AS $$ DECLARE result text; BEGIN
      EXECUTE 'SELECT array_agg(t ORDER BY id, n)::text FROM ' || name || ' t' INTO result; RETURN result;
    EXCEPTION WHEN undefined_table THEN RETURN 'absent';
    END $$;
    CREATE PROCEDURE in_steps(steps text[]) LANGUAGE plpgsql AS $$ DECLARE step text; BEGIN
      FOREACH step IN ARRAY steps LOOP EXECUTE step; COMMIT; RAISE NOTICE 'committed'; END LOOP;
    END $$`,
  // The views begin outdated, so that a reader can tell whether it comes before the first refresh.
  reset: `DROP TABLE IF EXISTS ${TABLES.join(', ')}; DROP MATERIALIZED VIEW IF EXISTS ${REPORT};
    DELETE FROM entry; DELETE FROM account; DELETE FROM log; DELETE FROM live;
    REFRESH MATERIALIZED VIEW entry_sum; REFRESH MATERIALIZED VIEW account_sum;
    INSERT INTO entry VALUES (1, 10), (2, 20); INSERT INTO account VALUES (1, 30), (2, 40)`,
  dump: [
    ...PERMANENT.map((name) => `SELECT * FROM ${name}`),
    ...[...TABLES, REPORT].map((name) => `SELECT rows_of('${name}')`),
  ],
  targets: [...PERMANENT, ...TABLES, REPORT],
  sessionDump: "SELECT rows_of('temp_scratch'), rows_of('temp_draft')",
  sources: SOURCES,
  splits: ['entry SPLIT AT VALUES (2)', 'account SPLIT AT VALUES (0)', 'log SPLIT AT VALUES (0)'],
  login: `CREATE TEMP TABLE temp_scratch (id int, n int);
    PREPARE entries_from (int) AS SELECT id, n FROM entry WHERE id >= $1`,
  programsMax: 2,
  rivals: [
    [['copy before and after a lock'], ['change a source under a lock']],
    [Object.keys(COPYING), Object.keys(ACTING)],
    [Object.keys(COPYING), ['change a source', 'change a source under a lock']],
    [
      ['refresh', 'refresh concurrently', 'commit in a procedure', 'commit in a DO block'],
      ['act on a view'],
    ],
    [['refresh', 'refresh concurrently'], ["act on a view's own source"]],
  ],
  moves: {
    ...COPYING,
    ...ACTING,
    'act on a source': (d) => actOn(d, total(source(d))),
    'act on a temporary table': (d) =>
      actOn(d, `total_of('${d.pick('temp_scratch', 'temp_draft')}')`),
    'observe a source, then a copy': (d) => {
      const name = d.pick(view(d), anyCopy(d));
      return [read(`SELECT ${total(source(d))}`), lookFor(name, `rows_of('${name}')`, 'absent')];
    },
    'copy before and after a lock': (d) => {
      const copying = (): Statement =>
        d.pick(createAs, () => refresh(d, d.pick('', 'CONCURRENTLY ')))(d);
      return [copying(), advisoryLock(d, d.pick('xact_lock', 'lock')), copying()];
    },
    'take a lock': (d) => advisoryLock(d, d.pick('xact_lock', 'lock')),
    'lock a source': (d) => [
      read(
        `LOCK TABLE ${source(d)} IN ${d.pick('SHARE', 'ROW EXCLUSIVE', 'ACCESS EXCLUSIVE')} MODE`,
      ),
      d.pick(change, createAs)(d),
    ],
    'lock a row of a source': (d) =>
      read(`SELECT n FROM ${source(d)} WHERE id = ${d.value(1, 2)} FOR UPDATE`),
    'write to a copy': (d) => write(`UPDATE ${d.pick(table(d), 'live')} SET n = n + 1`, UNPREPARED),
    'drop a copy': (d) =>
      write(d.pick(`DROP TABLE ${table(d)}`, `DROP MATERIALIZED VIEW ${REPORT}`)),
    'discard the temporary tables': () => write('DISCARD TEMP'),
    'empty a table': (d) =>
      write(`${d.pick('TRUNCATE', 'DELETE FROM')} ${d.pick(source(d), 'log')}`),
    'archive into an old table': (d) => write(`INSERT INTO live ${query(d)}`),
    'upsert with subqueries': (d) => {
      const name = source(d);
      return write(
        `INSERT INTO ${name} AS t VALUES ({1}, ${total(view(d))}), (${d.value(2, 3)}, 1) ON CONFLICT (id) DO UPDATE ` +
          `SET n = excluded.n + ${total(source(d))} RETURNING (SELECT n FROM ${name} o WHERE o.id = t.id)`,
      );
    },
    'merge a view': (d) =>
      write(
        `MERGE INTO ${source(d)} t USING ${view(d)} v ON t.id = v.id + 2 WHEN MATCHED THEN UPDATE SET n = v.n % 1000 ` +
          'WHEN NOT MATCHED THEN INSERT VALUES (v.id + 2, v.n % 1000)',
      ),
    'load rows': (d) =>
      write(`COPY ${source(d)} FROM STDIN`, {
        input: `${d.fresh()}\t1\n${d.pick(3, d.fresh())}\t2\n`,
      }),
    'export rows': (d) =>
      d.chance(0.7)
        ? read(`COPY ${d.pick(source(d), `(TABLE ${view(d)})`)} TO STDOUT`)
        : write(`COPY (UPDATE ${source(d)} SET n = n + 1 RETURNING *) TO STDOUT`),
    'explain a write': (d) =>
      write(`EXPLAIN ANALYZE ${withLiterals(store(d, total(source(d))).sql)}`),
    'execute a query': (d) => read(`EXECUTE entries_from (${d.int(1, 2)})`),
    'move a cursor': (d) => [
      read(
        `DECLARE v SCROLL CURSOR FOR SELECT n FROM ${d.pick(source(d), view(d))} ORDER BY id`,
        ESSENTIAL,
      ),
      read('MOVE 1 IN v'),
      change(d),
      read(`FETCH ${d.pick('NEXT', 'FIRST', 'LAST')} FROM v`),
      store(d, '{last}'),
      read('CLOSE v', ESSENTIAL),
    ],
    'defer a unique key': (d) => [
      write('SET CONSTRAINTS ALL DEFERRED'),
      write(`INSERT INTO log VALUES (${d.value(1, 2)}, ${total(source(d))})`),
      essential(write('SET CONSTRAINTS ALL IMMEDIATE')),
    ],
    notify: () => write('NOTIFY copied'),
    'maintain a table': (d) => {
      const name = source(d);
      return d.chance(0.25)
        ? write(`VACUUM ${d.pick('', 'FULL ')}${name}`, { isAlone: true })
        : write(
            d.pick(
              `ANALYZE ${name}`,
              `REINDEX TABLE ${name}`,
              `CLUSTER ${name} USING ${name}_pkey`,
            ),
          );
    },
  },
  changingShare: 0.05,
  changes: {
    'index a source': (d) => `CREATE INDEX ON ${source(d)} (n)`,
    'check the log': (d) => `ALTER TABLE log ADD CHECK (n < ${d.int(5, 50)})`,
  },
};
