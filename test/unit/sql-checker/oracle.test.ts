/** The SQL checker's verdicts on histories that are written by hand, and the validity of its moves. */
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/app/sim/world.ts';
import { Counters } from '../../../base/counters.ts';
import type { Reply } from '../../sql-checker/connection.ts';
import { isSuccess } from '../../sql-checker/connection.ts';
import type { Allowed, Exception } from '../../sql-checker/exceptions.ts';
import { ALLOWED, EXCEPTION } from '../../sql-checker/exceptions.ts';
import { THEMES } from '../../sql-checker/generator.ts';
import { Oracle } from '../../sql-checker/oracle.ts';
import { HISTORICAL_COPIES } from '../../sql-checker/past-reads.ts';
import type { Request } from '../../sql-checker/player.ts';
import { referenceEndpoint } from '../../sql-checker/reference.ts';
import type { Fixture, Round, Statement } from '../../sql-checker/script.ts';
import { control, statementsOf, withLiterals } from '../../sql-checker/script.ts';
import { shrink } from '../../sql-checker/shrink.ts';
import { SKIPPED } from '../../sql-checker/skipped-rows.ts';
import { SESSIONS } from '../../sql-checker/themes/sessions.ts';
import { Dice, read, write } from '../../sql-checker/themes/theme.ts';

const FIXTURE: Fixture = {
  name: 'numbers',
  create: `CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u (id int);
    CREATE MATERIALIZED VIEW v AS TABLE t; CREATE UNIQUE INDEX ON v (id)`,
  reset: `DROP TABLE IF EXISTS w; DELETE FROM u; DELETE FROM t; REFRESH MATERIALIZED VIEW v;
    INSERT INTO t VALUES (1)`,
  sources: ['t'],
  dump: ['SELECT id FROM t', 'TABLE u', 'TABLE v'],
  splits: [],
};
const ROUND: Round = {
  fixture: FIXTURE,
  sessions: [[], [], [], [HISTORICAL_COPIES]].map((tuning) => ({ node: 1, tuning, programs: [] })),
};

/** A session, its statement, and the response: the ids of the rows, a command tag or a SQLSTATE. */
type Line = readonly [number, Statement, readonly number[] | string];

const begin = (session: number, modes = ''): Line => [session, control(`BEGIN${modes}`), 'BEGIN'];
const commit = (session: number, result = 'COMMIT'): Line => [session, control('COMMIT'), result];
const sees = (session: number, ...ids: number[]): Line => [session, read('SELECT id FROM t'), ids];
const insert = (session: number, id: number, result = 'INSERT 0 1'): Line => [
  session,
  write(`INSERT INTO t VALUES (${id})`, { queue: { kind: 'insert', id } }),
  result,
];
const skips = (session: number, kind: 'skip' | 'claim', from: number, ...ids: number[]): Line => [
  session,
  read(
    `SELECT id FROM t WHERE id >= ${from} ${SKIPPED} ORDER BY id LIMIT 5 FOR UPDATE SKIP LOCKED`,
    { queue: { kind } },
  ),
  ids,
];

const seesView = (session: number, ...ids: number[]): Line => [
  session,
  read('SELECT id FROM v'),
  ids,
];
const refresh = (session: number, how = ''): Line => [
  session,
  write(`REFRESH MATERIALIZED VIEW ${how}v`, { isCopy: true }),
  'REFRESH MATERIALIZED VIEW',
];
const showsTime = (session: number, seconds: number): Line => [
  session,
  read('SELECT now()', { isEchoed: true, showsTime: true }),
  [seconds],
];
const locks = (session: number): Line => [
  session,
  read('SELECT lock()', { isEchoed: true, lock: { key: 1, isShared: false } }),
  [1],
];
const missesTable = (session: number): Line => [
  session,
  read("SELECT (to_regclass('w') IS NULL)::int", { lookup: { name: 'w', ifMissing: '1' } }),
  [1],
];
const CREATES_TABLE: Line = [1, write('CREATE TABLE w AS TABLE t'), 'SELECT 1'];
const CONCURRENTLY = 'CONCURRENTLY ';
const PREVIOUS_HOLDER = [begin(1), locks(1), insert(1, 2), commit(1)];

/** The writer sees the old view, and the new view lacks its row. */
const refreshSkew = (session: number, how = '', modes = ''): Line[] => [
  begin(session, modes),
  refresh(session, how),
  begin(1),
  seesView(1),
  insert(1, 2),
  commit(1),
  commit(session),
  seesView(2, 1),
];

/** A block reads, a row is added, and the block goes on as if it had seen that row. */
const afterNewRow = (...lines: Line[]): Line[] => [begin(0), sees(0, 1), insert(1, 2), ...lines];
const storesDraw = (exception: NonNullable<Statement['storesDraw']>): Line[] =>
  afterNewRow(
    [
      0,
      write('INSERT INTO u SELECT max(id) FROM t RETURNING id', { storesDraw: exception }),
      'INSERT 0 2',
    ],
    commit(0, '40001'),
  );

/** Each line is answered before the next is sent, and line `i` at second `i`. */
async function verdictOf(
  lines: readonly Line[],
  hasFaults = false,
  allowed?: Allowed,
): Promise<string | undefined> {
  const inBlock = new Set<number>();
  const requests = lines.map(([session, statement, result], i): Request => {
    if (statement.sql.startsWith('BEGIN')) inBlock.add(session);
    if (statement.sql === 'COMMIT') inBlock.delete(session);
    const rows = typeof result === 'string' ? [] : result.map((id) => [String(id)]);
    const tag = typeof result === 'string' ? result : `SELECT ${rows.length}`;
    const message = tag === '42501' ? 'permission denied' : '';
    const end = /^\d\w{4}$|^XX/.test(tag) ? { error: { code: tag, message } } : { tag };
    const reply: Reply = {
      responses: [{ rows, notices: [], ...end }],
      status: inBlock.has(session) ? 'T' : 'I',
    };
    return {
      session,
      form: 'simple',
      statements: [statement],
      reply,
      sent: 2 * i,
      received: 2 * i + 1,
      receivedMs: 1000 * i,
    };
  });
  const oracle = new Oracle(referenceEndpoint());
  return oracle.check({ round: ROUND, hasFaults, requests }, allowed).finally(() => oracle.close());
}

/** For each exception, a history that the checker accepts only because of it. */
const EXCEPTIONAL: Partial<Record<Exception, readonly Line[]>> = {
  [EXCEPTION.sequenceOrder]: storesDraw(EXCEPTION.sequenceOrder),
  [EXCEPTION.clockOrder]: storesDraw(EXCEPTION.clockOrder),
  [EXCEPTION.skippedRows]: [begin(0), skips(0, 'skip', 1, 1), skips(1, 'skip', 1), commit(0)],
  [EXCEPTION.lockFailures]: [insert(0, 2, '55P03')],
  [EXCEPTION.missingNames]: [begin(0), missesTable(0), CREATES_TABLE, insert(0, 2), commit(0)],
  [EXCEPTION.definitions]: [
    begin(0),
    sees(0, 1),
    [1, write('REVOKE ALL ON t FROM PUBLIC'), 'REVOKE'],
    insert(0, 2, '42501'),
  ],
  [EXCEPTION.pastReads]: refreshSkew(3, '', ' ISOLATION LEVEL SERIALIZABLE'),
  [EXCEPTION.concurrentRefresh]: refreshSkew(0, CONCURRENTLY),
  [EXCEPTION.rowCounts]: afterNewRow(
    [0, write('UPDATE t SET id = id WHERE id = 2'), 'UPDATE 1'],
    commit(0, '40001'),
  ),
  [EXCEPTION.unawaitedLocks]: afterNewRow(insert(0, 2), commit(0, '23505')),
};

const ACCEPTED: Record<string, readonly Line[]> = {
  'a now() that precedes a commit which its block does not see': afterNewRow(
    showsTime(0, 1),
    commit(0),
  ),
  'a reader that keeps its snapshot after an advisory lock': [
    begin(0),
    sees(0, 1),
    ...PREVIOUS_HOLDER,
    locks(0),
    sees(0, 1),
    commit(0),
  ],
  'an order that differs from the order of the commits': [
    begin(0),
    sees(0, 1),
    insert(1, 3),
    insert(0, 2),
    commit(0),
    sees(2, 1, 2, 3),
  ],
  'a claim that misses a row that was enqueued meanwhile': [
    begin(0),
    skips(0, 'claim', 1, 1),
    insert(1, 2),
    sees(1, 1, 2),
    [0, write('DELETE FROM t WHERE id = 1'), 'DELETE 1'],
    commit(0),
  ],
};

const FORBIDDEN: Record<string, readonly Line[]> = {
  'write skew with a refresh': refreshSkew(0),
  'write skew with a concurrent refresh at SERIALIZABLE': refreshSkew(
    0,
    CONCURRENTLY,
    ' ISOLATION LEVEL SERIALIZABLE',
  ),
  'a concurrent refresh that lacks an acknowledged commit': [
    insert(1, 2),
    refresh(0, CONCURRENTLY),
    seesView(2, 1),
  ],
  'a refresh that replaces a newer snapshot': [
    begin(0),
    refresh(0, CONCURRENTLY),
    insert(1, 2),
    refresh(1, CONCURRENTLY),
    seesView(1, 1, 2),
    commit(0),
    seesView(2, 1),
  ],
  'an outdated read beside a concurrent refresh': refreshSkew(0, CONCURRENTLY).toSpliced(
    1,
    0,
    sees(0, 1),
  ),
  'a now() that is later than the snapshot': afterNewRow(showsTime(0, 3), commit(0)),
  'a copy that lacks the commit of the previous holder of its advisory lock': [
    begin(0),
    ...PREVIOUS_HOLDER,
    locks(0),
    refresh(0, CONCURRENTLY),
    commit(0),
    seesView(2, 1),
  ],
  'a missing table that an earlier transaction has created': [CREATES_TABLE, missesTable(0)],
  'a key violation at a commit that no state explains': afterNewRow(
    insert(0, 3),
    commit(0, '23505'),
  ),
  'a stale read': [insert(0, 2), sees(1, 1)],
  'write skew': [
    begin(0),
    begin(1),
    sees(0, 1),
    sees(1, 1),
    insert(0, 2),
    insert(1, 3),
    commit(0),
    commit(1),
  ],
  'an observer that contradicts the only order of the writers': [
    begin(0),
    sees(0, 1),
    insert(1, 3),
    sees(1, 1, 3),
    insert(0, 2),
    commit(0),
  ],
  'an effect of a failed transaction': [insert(0, 2, '40001'), sees(2, 1, 2)],
  'a wrong read in a transaction that aborts': [begin(0), sees(0, 1, 2), commit(0, '40001')],
  'an error that the data does not explain': [insert(0, 2, '23505')],
  'a skipped row that was not locked': [skips(0, 'skip', 1)],
  'write skew through claims that find nothing': [
    begin(0),
    begin(1),
    skips(0, 'claim', 2),
    skips(1, 'claim', 2),
    insert(0, 2),
    insert(1, 3),
    commit(0),
    commit(1),
  ],
  'write skew through claims that add rows themselves': [
    begin(0),
    begin(1),
    skips(0, 'claim', 1, 1),
    insert(0, 2),
    insert(1, 3),
    sees(1, 1, 3),
    commit(0),
    commit(1),
  ],
};

describe('the SQL checker', () => {
  it.each(Object.entries(ACCEPTED))('accepts %s', async (_name, lines) => {
    expect(await verdictOf(lines)).toBeUndefined();
  });

  it.each(Object.entries(FORBIDDEN))('rejects %s', async (_name, lines) => {
    expect(await verdictOf(lines)).toContain('no serial order');
  });

  it.each([...ALLOWED])('needs its exception, and no other, for: %s', async (exception) => {
    const lines = EXCEPTIONAL[exception] ?? [];
    const others = new Set([...ALLOWED].filter((each) => each !== exception));
    expect(await verdictOf(lines, false, new Set([exception]))).toBeUndefined();
    expect(await verdictOf(lines, false, others)).toBeDefined();
  });

  it('lets an unknown outcome take effect late or never, but not be undone', async () => {
    const unknown = insert(0, 2, '40003');
    expect(await verdictOf([unknown, sees(1, 1), sees(2, 1, 2)], true)).toBeUndefined();
    expect(await verdictOf([unknown, sees(2, 1)], true)).toBeUndefined();
    expect(await verdictOf([unknown, sees(1, 1, 2), sees(2, 1)], true)).toContain(
      'no serial order',
    );
  });

  it('rules out wrong orders of concurrent appends to a large object early', async () => {
    const digits = [1, 2, 3, 4, 5, 6, 7, 8];
    const request = (session: number, sql: string[], rows: string[][][], times: number[]) => ({
      session,
      form: 'simple' as const,
      statements: sql.map((each) => (session === digits.length ? read(each) : write(each))),
      reply: {
        responses: rows.map((each) => ({ rows: each, notices: [], tag: `SELECT ${each.length}` })),
        status: 'I',
      },
      sent: times[0]!,
      received: times[1]!,
    });
    // The appends are acknowledged in the reverse of their serial order, which the search therefore tries last.
    const appends = digits.map((digit, i) => {
      const sql = `SELECT lo_put(body, length(lo_get(body)), '${digit}') FROM document`;
      return request(i, [sql], [[['']]], [i, 100 - i]);
    });
    const customers = [1, 2].map((id) => [String(id), '0']);
    const bytes = digits.map((digit, i) => [String(i), String(48 + digit)]);
    const dump = [[['0']], [], [], customers, [], bytes];
    const requests = [...appends, request(digits.length, [...SESSIONS.dump], dump, [101, 102])];
    const sessions = digits.map(() => ({ node: 1, tuning: [], programs: [] }));
    const oracle = new Oracle(referenceEndpoint());
    const round = { fixture: SESSIONS, sessions };
    const verdict = oracle.check({ round, hasFaults: false, requests });
    expect(await verdict.finally(() => oracle.close())).toBeUndefined();
  });

  it('rejects an internal error, and an unknown outcome without a fault', async () => {
    expect(await verdictOf([insert(0, 2, 'XX000')], true)).toContain('got XX000');
    expect(await verdictOf([insert(0, 2, '40003')])).toContain('got 40003');
  });

  it('shrinks a round to the statements that make it fail', async () => {
    const programOf = (...texts: string[]) => [
      {
        pauseMs: 0,
        form: 'named' as const,
        isPipelined: false,
        statements: texts.map((sql) => read(sql)),
      },
    ];
    const sessions = [
      [programOf('a', 'b'), programOf('c')],
      [programOf('d')],
      [programOf('e', 'f')],
    ].map((programs) => ({ node: 1, tuning: [], programs }));
    const textsOf = (round: Round): string[] =>
      round.sessions.flatMap(statementsOf).map(({ sql }) => sql);
    const failureOf = (round: Round) => ({
      recording: { round, hasFaults: false, requests: [] },
      violation: '',
    });
    const fails = (round: Round): boolean =>
      ['b', 'e'].every((sql) => textsOf(round).includes(sql));
    const { recording } = await shrink(
      failureOf({ fixture: FIXTURE, sessions }),
      (round) => Promise.resolve(fails(round) ? failureOf(round) : undefined),
      100,
    );
    expect(textsOf(recording.round)).toEqual(['b', 'e']);
    expect(recording.round.sessions.map(({ programs }) => programs[0]?.[0]?.form)).toEqual([
      'simple',
      'simple',
    ]);
  });

  // A statement that always fails would agree with the oracle, and test nothing.
  it.each(THEMES)(
    'has only moves that can succeed, and runs them without shortcuts: $name',
    async (theme) => {
      const counters = new Counters();
      const oracle = new Oracle(referenceEndpoint(counters));
      const random = seededRandom(1);
      const changes = Object.entries(theme.changes).map(
        ([name, draw]) => [name, (d: Dice) => write(draw(d))] as const,
      );
      const unsuccessful = new Map([...Object.entries(theme.moves), ...changes]);
      for (let pass = 0; pass < 10 && unsuccessful.size > 0; pass++) {
        oracle.noteSchemaChange();
        await oracle.reset(theme, 0);
        // A later pass begins with the changes, because some moves need one.
        const all = [...(pass % 2 === 1 ? changes : []), ...unsuccessful];
        const dice = new Dice(random);
        for (const [name, draw] of all) {
          const move = [draw(dice)].flat();
          const statements = move[0]?.isAlone
            ? move
            : [control('BEGIN'), ...move, control('COMMIT')];
          const replies: Reply[] = [];
          for (const each of statements)
            replies.push(
              await oracle.query(0, withLiterals(each.sql.replace('{last}', '1')), [each]),
            );
          if (replies.every(isSuccess)) unsuccessful.delete(name);
        }
      }
      oracle.close();
      expect([...unsuccessful.keys()]).toEqual([]);
      expect(counters).toMatchObject({
        routeLatestRow: 0,
        routeLatestRead: 0,
        routeRowInBlock: 0,
        routeRowAtLeader: 0,
      });
    },
  );
});
