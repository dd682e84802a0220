/**
 * Checks that expensive function calls go to the `CallRunner` port, and give the same results as inline calls. No
 * worker process is started.
 */
import v8 from 'node:v8';
import { beforeAll, expect, it } from 'vitest';
import type { SqlError } from '../../../../sql/errors/sql-error.ts';
import type { CallOutcome, OffloadedCall } from '../../../../sql/functions/offloaded-call.ts';
import { evaluateOffloaded } from '../../../../sql/functions/offloaded-call.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { packScans } from '../../../support/packed-scans.ts';
import { VirtualTime, linesOf, sessionWith, virtualEnv } from '../../../support/sql-harness.ts';

const copyOf = <T>(value: T): T => v8.deserialize(v8.serialize(value)) as T;

/** Each offloaded call, recorded as `name outcome`. */
const calls: string[] = [];
const callRunner = {
  run(call: OffloadedCall): Promise<CallOutcome> {
    const outcome = copyOf(evaluateOffloaded(copyOf(call)));
    calls.push(`${call.target.name} ${outcome.kind}`);
    return Promise.resolve(outcome);
  },
};

const SETUP = `CREATE TABLE t (id int PRIMARY KEY, v text);
  INSERT INTO t VALUES (1, 'a'), (2, repeat('ab ', 90000)), (3, 'c');
  CREATE COLLATION ci (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
  CREATE EXTENSION ltree; CREATE SEQUENCE s; SET TIME ZONE 'Asia/Tokyo'`;
const LONG = `repeat('x', 270000)`;
const PATH = `(repeat('a.', 900) || 'a')::ltree`;
const LQUERY = `(repeat('*.a.', 200) || 'a')::lquery`;
const LTXTQUERY = `(repeat('b* | ', 30) || 'a')::ltxtquery`;

let offloading: Session;
let inline: Session;

beforeAll(async () => {
  offloading = await sessionWith(virtualEnv(new VirtualTime()), { callRunner });
  inline = await sessionWith(virtualEnv(new VirtualTime()), {});
  for (const session of [offloading, inline]) await linesOf(session, SETUP);
});

function outcomeOf(session: Session, sql: string): Promise<unknown> {
  return linesOf(session, sql).catch((error: unknown) => {
    const { sqlState, message, detail } = error as SqlError;
    return { sqlState, message, detail };
  });
}

it.each<[sql: string, call: string]>([
  [`SELECT md5(reverse(${LONG}))`, 'reverse value'],
  [`SELECT id, nextval('s'), md5(reverse(v)) FROM t`, 'reverse value'],
  [`SELECT md5(reverse(v)) FROM t WHERE id = 2`, 'reverse value'],
  [`SELECT id FROM t WHERE v LIKE 'A%' COLLATE ci`, '~~ value'],
  [`SELECT strpos(v COLLATE ci, 'B') FROM t`, 'strpos value'],
  [
    `SELECT count(*) FROM string_to_table(repeat('ax', 60000) COLLATE ci, 'X')`,
    'string_to_table value',
  ],
  [`SELECT regexp_matches('b', '[' || repeat('a', 41000) || 'b]')`, 'regexp_matches value'],
  [`SELECT id, v LIKE ALL ('{a%,%b_}') FROM t`, '~~ value'],
  [`SELECT id FROM t WHERE v ~ '^[ac]'`, '~ value'],
  [`SELECT id FROM t WHERE ${LONG} ~ 'x$'`, '~ value'],
  [`SELECT id FROM t ORDER BY md5(reverse(v))`, 'reverse value'],
  [`SELECT count(*), max(md5(reverse(v))) FILTER (WHERE id > 1) FROM t`, 'reverse value'],
  [`SELECT a.id FROM t a JOIN (VALUES ('^a')) b (p) ON a.v ~ b.p OR b.p IS NULL`, '~ value'],
  [`UPDATE t SET v = reverse(v) WHERE id = 2; SELECT left(v, 3) FROM t`, 'reverse value'],
  [`UPDATE t SET id = id RETURNING md5(reverse(v))`, 'reverse value'],
  [`DO $$ BEGIN RAISE '%', md5(reverse(${LONG})); END $$`, 'reverse value'],
  [`SELECT (repeat(' ', 270000) || '{2024-01-01}')::timestamptz[]`, 'explicit value'],
  [`SELECT ('[1,' || repeat(' ', 270000))::jsonb`, 'explicit error'],
  [`SELECT md5(repeat('x', 2200000))`, 'md5 value'],
  [`SELECT length(factorial(10000)::text)`, 'factorial value'],
  [
    `SELECT count(*) FROM jsonb_path_query('{"a":1}', '$${'.keyvalue()'.repeat(8)}')`,
    'jsonb_path_query value',
  ],
  [`SELECT ${PATH} ~ ${LQUERY}`, '~ value'],
  [`SELECT ${PATH} ^~ ${LQUERY}`, '^~ value'],
  [`SELECT ${PATH} ^? ARRAY[${LQUERY}]`, '^? value'],
  [`SELECT ${PATH} ^@ ${LTXTQUERY}`, '^@ value'],
  [`SELECT ltq_regex(${PATH}, ${LQUERY})`, '~ value'],
  [`SELECT * FROM ltq_regex(${PATH}, ${LQUERY})`, '~ value'],
  [`SELECT _lt_q_rregex(ARRAY[${LQUERY}], ARRAY[${PATH}])`, '? value'],
  [`SELECT _ltxtq_extract_exec(ARRAY[${PATH}], ${LTXTQUERY})`, '?@ value'],
  [`SELECT v IS JSON FROM t`, 'IS_JSON value'],
  [
    `SELECT json_value('{"a":1}', '$${'.keyvalue()'.repeat(8)}' DEFAULT nextval('s') ON ERROR)`,
    'JSON_VALUE value',
  ],
  [
    `SELECT max(key) FROM json_table('{"a":1}', '$${'.keyvalue()'.repeat(8)}' COLUMNS (key text))`,
    'JSON_TABLE value',
  ],
])('%s', async (sql, call) => {
  calls.length = 0;
  expect(await outcomeOf(offloading, sql)).toEqual(await outcomeOf(inline, sql));
  expect(calls).toEqual([call]);
});

it('hashes a value of 270 KB inline', async () => {
  calls.length = 0;
  await linesOf(offloading, `SELECT md5(v), sha256(v::bytea) FROM t`);
  expect(calls).toEqual([]);
});

const COSTLY = `length(reverse(${LONG}))`;
const INCREMENT = `set_config('app.n', (current_setting('app.n')::int + 1)::text, false)`;

it.each([
  `SELECT nextval('s'); SELECT currval('s'), lastval(), nextval('s'), ${COSTLY}`,
  `SET app.n = 0; DO $$ BEGIN RAISE '% %', ${INCREMENT}, ${COSTLY}; END $$`,
  `SELECT md5(json_build_array(${LONG}, 'english'::regconfig)::text)`,
])('gives the same result after a wait: %s', async (sql) => {
  expect(await outcomeOf(offloading, sql)).toEqual(await outcomeOf(inline, sql));
});

const HEX = `(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 5000) g)`;
const SLOW = `'[0-7].{200}x'`;

it('limits the work of a call that cannot be offloaded', async () => {
  const sql = `CREATE TEMP TABLE c (v text CHECK (v !~ ${SLOW})); INSERT INTO c SELECT ${HEX}`;
  expect(await outcomeOf(offloading, sql)).toMatchObject({ sqlState: '54000' });
});

it('produces the matches in a long text one at a time', async () => {
  calls.length = 0;
  const sql = `SELECT length(regexp_split_to_table(${LONG} || ',,a', ','))`;
  expect(await linesOf(offloading, sql)).toEqual(['270000', '0', '1']);
  expect(calls).toEqual([]);
});

it('returns each packed row once if its filter waits in the middle of a page', async () => {
  packScans();
  const sql = `BEGIN; SELECT id FROM t WHERE reverse(v) <> clock_timestamp()::text; COMMIT`;
  expect(await linesOf(offloading, sql)).toEqual(['1', '2', '3']);
});

it('computes small calls inline', async () => {
  calls.length = 0;
  await linesOf(offloading, `SELECT md5(v), v ~ 'a', sqrt(id::numeric) FROM t WHERE id <> 2`);
  expect(calls).toEqual([]);
});

it('repeats no side effect when it yields between two calls', async () => {
  const env = virtualEnv(new VirtualTime());
  let nowMs = 0;
  const clock = { wallMs: () => 0, monotonicMs: () => (nowMs += 50) };
  const session = await sessionWith({ ...env, clock }, { callRunner });
  const sql = `SELECT nextval('s'), md5(v) = md5(v || '') FROM (SELECT repeat('x', 9000) || g AS v FROM generate_series(1, 3) g) s`;
  expect(await linesOf(session, `CREATE SEQUENCE s; ${sql}`)).toEqual(['1|t', '2|t', '3|t']);
});

it('matches a regular expression with 2000 alternatives', async () => {
  const sql = `SELECT (SELECT string_agg(md5(g::text), '') FROM generate_series(1, 300) g)
    ~ (SELECT string_agg(left(md5((-g)::text), 8), '|') FROM generate_series(1, 2000) g)`;
  expect(await linesOf(inline, sql)).toEqual(['f']);
});
