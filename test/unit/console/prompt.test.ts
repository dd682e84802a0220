/**
 * Tests the console's HTTP routes and SQL prompt over real connections. A test header fakes remote client addresses.
 */
import tls from 'node:tls';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  issueAuthority,
  issueForNode,
} from '../../../src/app/host/certificates/issue-certificate.ts';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import type { BackupJob, QueryDone, ReportAnswer } from '../../../src/app/console/api.ts';
import type { Caller } from '../../../src/app/console/calls.ts';
import { json } from '../../../src/app/console/calls.ts';
import { PromptSessions } from '../../../src/app/console/prompt/prompt-sessions.ts';
import { whyNoPrompt } from '../../../src/app/console/prompt/prompt-access.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import type { HttpServer } from '../../../base/env/node/net/http-server.ts';
import { serveHttp } from '../../../base/env/node/net/http-server.ts';
import { nodeClock } from '../../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../../base/env/node/node-scheduler.ts';
import { PasswordStretcher } from '../../../base/env/node/stretch-password.ts';
import { tablePrefix } from '../../../base/kv/keyspace.ts';
import type { Key } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { NodeSettings } from '../../../src/app/node/config.ts';
import { DEFAULT_SETTINGS } from '../../../src/app/node/config.ts';
import type { PagePorts } from '../../../src/app/node/node-pages.ts';
import { NodePages } from '../../../src/app/node/node-pages.ts';
import { admissionTest } from '../../../src/app/pgwire/login/other-databases.ts';
import { logInToMonitor } from '../../../src/app/pgwire/login/password-login.ts';
import { silentLogger } from '../../../src/app/sim/world.ts';
import type { HttpRequestOptions } from '../../support/http-client.ts';
import { httpRequest } from '../../support/http-client.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';
import { until } from '../../support/process-cluster.ts';

const BACKUP_JOB: BackupJob = {
  location: 'file:a',
  kind: 'full',
  state: 'failed',
  doneBytes: 0,
  totalBytes: 0,
  error: 'the disk is full',
};
const RECENT_ERRORS = [
  { sqlState: '23505', user: 'ann', database: 'db', isLogin: false, count: 3, ageMs: 5 },
  { sqlState: '23505', user: 'ann', database: 'db', isLogin: false, count: 9, ageMs: 4_000_000 },
  { sqlState: '28P01', user: 'ann', database: 'db', isLogin: true, count: 2, ageMs: 5 },
  { sqlState: '42601', user: 'root', database: 'db', isLogin: false, count: 1, ageMs: 5 },
];
const RULES = `
host    all      postgres 127.0.0.1/32 trust
host    all      all      127.0.0.1/32 scram-sha-256
hostssl postgres all      all          scram-sha-256
hostssl db       watcher  10.0.0.0/8   scram-sha-256
hostssl db       root     all          scram-sha-256 clientcert=verify-ca
`;
const life = { nowMs: Date.now(), days: 9 };
const authority = await issueAuthority(life);
const own = await issueForNode(authority, ['127.0.0.1'], life);
const forClients = tls.createSecureContext({ cert: own.certificate, key: own.key });
const JSON_TYPE = { 'content-type': 'application/json' };

let sql: LocalServer;
let admin: pg.Client;
let http: HttpServer;
let rangeStart = '' as Key;

/** Timers of the fake scheduler. They fire only when the test calls `letPass`. */
const longTimers = new Set<{ readonly delayMs: number; readonly fn: () => void }>();
const scheduler: Scheduler = {
  ...nodeScheduler,
  after(delayMs, fn) {
    const timer = { delayMs, fn };
    longTimers.add(timer);
    return { cancel: () => void longTimers.delete(timer) };
  },
};

async function letPass(ms: number): Promise<void> {
  await until('a timer', () => [...longTimers].some(({ delayMs }) => delayMs === ms));
  for (const timer of [...longTimers].filter(({ delayMs }) => delayMs === ms)) {
    longTimers.delete(timer);
    timer.fn();
  }
}

beforeAll(async () => {
  sql = await startLocalServer({ rules: RULES });
  const first = new pg.Client({ host: '127.0.0.1', port: sql.port, user: 'postgres' });
  await first.connect();
  await first.query('CREATE DATABASE db');
  await first.end();
  admin = new pg.Client({ host: '127.0.0.1', port: sql.port, user: 'postgres', database: 'db' });
  await admin.connect();
  await admin.query(`
    CREATE ROLE root LOGIN SUPERUSER PASSWORD 'x'; CREATE ROLE ann LOGIN PASSWORD 'x';
    CREATE ROLE watcher LOGIN PASSWORD 'x' IN ROLE pg_monitor; CREATE TABLE secret (name text PRIMARY KEY)`);
  const { rows } = await admin.query("SELECT 'secret'::regclass::oid::int AS id");
  rangeStart = `${tablePrefix(rows[0].id)}\x01\x01\x80bob\x01` as Key;
  const prompt = new PromptSessions({
    self: 1,
    env: { ...sql.login.env, scheduler },
    verifyPassword: undefined,
    accept: sql.accept,
    countFailedLogin: (sqlState, names) => sql.statistics.countError(sqlState, names, true),
    cancel: (id, secret) => sql.login.onCancelRequest(id, secret),
    reports: {
      inspector: sql.sessions.inspector(),
      notableRanges: () =>
        Promise.resolve([
          { id: 2, start: rangeStart, end: keyAfter(rangeStart), bytes: 1, requestsPerSecond: 0 },
        ]),
      rulesAdmit: (client, database) => admissionTest(sql.login, client, database),
      nowMs: () => nodeClock.wallMs(),
      yieldIfDue: () => undefined,
      backupJobs: () => [BACKUP_JOB],
      keptHistory: () => [],
      recentErrors: () => Promise.resolve([1, 2].map((node) => ({ node, answer: RECENT_ERRORS }))),
      feeds: () =>
        Promise.resolve([
          { node: 1, answer: [] },
          { node: 2, answer: undefined },
        ]),
    },
  });
  const passwords = new PasswordStretcher(nodeClock);
  const pages = new NodePages({
    checkCatalogs: () => Promise.resolve([]),
    peerStatuses: () => Promise.resolve([]),
    ...({} as Pick<PagePorts, 'node' | 'status'>),
    log: silentLogger,
    logIn: (client) => logInToMonitor(sql.login, client, (...of) => passwords.stretch(...of)),
    isOwnName: () => false,
    hasCertificates: true,
    isNetworkInsecure: false,
    console: {
      file: (name) => Promise.resolve(name === 'index.html' ? 'the page' : undefined),
      answer: async (call, caller) => {
        if (call.kind === 'open') return json(await prompt.open(call.request, caller));
        return json('session' in call ? await prompt.answer(call, caller) : call);
      },
    },
  });
  http = await serveHttp(
    { host: '127.0.0.1', port: 0, certificates: { forClients } },
    (request) => {
      const address = request.header('test-from');
      return pages.answer(
        address === undefined ? request : { ...request, address, isOwnMachine: false },
      );
    },
  );
});

afterAll(async () => {
  await admin.end();
  await http.close();
  await sql.close();
});

type As = Pick<HttpRequestOptions, 'auth' | 'ca' | 'headers'>;

function from(address: string, auth: string): As {
  return { auth, ca: authority.certificate, headers: { 'test-from': address } };
}

/** Returns the parsed response, or the status code if it is not 200. */
async function post(route: string, body: object, as: As = {}): Promise<unknown> {
  const { status, text } = await httpRequest({
    ...as,
    port: http.port,
    method: 'POST',
    path: `/console/api/${route}`,
    headers: { ...JSON_TYPE, ...as.headers },
    body: JSON.stringify(body),
  });
  return status === 200 ? JSON.parse(text) : status;
}

async function open(request: object = { user: 'postgres' }, as: As = {}) {
  const answer = await post('session', { database: 'db', ...request }, as);
  expect(answer).toHaveProperty('session');
  const { session } = answer as { session: string };
  const ask = (route: string, more = {}) => post(`session/${route}`, { session, ...more }, as);
  return { session, ask, query: (sql: string) => ask('query', { sql }) as Promise<QueryDone> };
}

async function runs(text: string): Promise<number | undefined> {
  const active = "SELECT pid FROM pg_stat_activity WHERE query = $1 AND state = 'active'";
  return (await admin.query(active, [text])).rows[0]?.pid as number | undefined;
}

describe('the routes', () => {
  const session = { method: 'POST', path: '/console/api/session', headers: JSON_TYPE, body: '{}' };
  const fault = (body: string) => ({ ...session, path: '/console/api/fault', body });
  const withHeaders = (headers: object) => ({ ...session, headers: { ...JSON_TYPE, ...headers } });
  const link = { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' };

  it.each<[string, number, Omit<HttpRequestOptions, 'port'>]>([
    ['a link to the page', 200, { path: '/', headers: link }],
    ['a link to its data', 403, { path: '/console/api/picture', headers: link }],
    ['a frame', 403, { path: '/', headers: { ...link, 'sec-fetch-dest': 'iframe' } }],
    ['a POST of another site', 403, withHeaders(link)],
    ['a POST of another port', 403, withHeaders({ origin: 'http://127.0.0.1:1' })],
    ['a name that leads here', 403, withHeaders({ host: 'other.example' })],
    [
      'another machine without a login',
      401,
      { ...withHeaders({ 'test-from': '10.0.0.1' }), ca: authority.certificate },
    ],
    ['a role that may not watch', 403, { path: '/', ...from('10.0.0.1', 'ann:x') }],
    ['what a form can send', 415, withHeaders({ 'content-type': 'text/plain; application/json' })],
    ['a change by GET', 405, { path: '/console/api/fault' }],
    ['a long body', 413, { ...session, body: `"${'x'.repeat(1 << 20)}"` }],
    ['no JSON', 400, { ...session, body: '{' }],
    ['no object', 400, { ...session, body: 'null' }],
    ['a zero byte in a name', 400, { ...session, body: '{"database":"db\\u0000user\\u0000root"}' }],
    ['no fault', 400, fault('{"kind":"constructor"}')],
    ['two hours', 400, fault('{"kind":"clock","node":1,"offsetMs":7200000}')],
    ['nine ranges', 400, { path: '/console/api/picture?look=1,2,3,4,5,6,7,8,9' }],
    ['a file above the page', 404, { path: '/console/../index.html' }],
  ])('answer %s with %d', async (_what, status, asked) => {
    expect(await httpRequest({ ...asked, port: http.port })).toMatchObject({ status });
  });

  it('serve the page with a policy that allows only its own scripts and no framing', async () => {
    const { text, headers } = await httpRequest({ port: http.port, path: '/console/' });
    expect(text).toBe('the page');
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/,
    );
  });
});

describe('access to the SQL prompt', () => {
  const codeOf = async (request: object, as?: As): Promise<unknown> =>
    ((await post('session', { database: 'db', ...request }, as)) as QueryDone).error?.code;

  it('local clients: the authentication rules decide, including whether a password is required', async () => {
    expect(await codeOf({ user: 'root' })).toBe('28P01');
    expect(await codeOf({ user: 'root', password: 'y' })).toBe('28P01');
    const { query } = await open({ user: 'root', password: 'x' });
    expect((await query('SELECT current_user')).results[0]?.rows).toEqual([['root']]);
  });

  it('counts a wrong password as one failed login', async () => {
    const before = sql.counters.sqlLoginsFailed;
    expect(await codeOf({ user: 'root', password: 'y' })).toBe('28P01');
    expect(sql.counters.sqlLoginsFailed).toBe(before + 1);
  });

  it('accepts a prohibited password that an older version normalized, as does the shell', async () => {
    await admin.query("CREATE ROLE older LOGIN PASSWORD '\u00e9\u{1f600}'");
    const login = { user: 'older', password: 'e\u0301\u{1f600}' };
    await (await open(login)).ask('close');
    const address = { host: '127.0.0.1', port: sql.port, database: 'db' };
    (await WireClient.connect({ ...address, ...login })).close();
    const wrong = { ...address, ...login, password: 'a\u0301\u{1f600}' };
    await expect(WireClient.connect(wrong)).rejects.toMatchObject({ code: '28P01' });
  });

  it('remote clients: only the logged-in role, under the rule for its address and database', async () => {
    const watcher = from('10.0.0.2', 'watcher:x');
    expect(await post('session', { user: 'postgres' }, watcher)).toBe(403);
    expect(await codeOf({}, from('192.168.0.1', 'watcher:x'))).toBe('28000');
    expect(await codeOf({}, from('10.0.0.2', 'root:x'))).toBe('28000');
    const { query } = await open({}, watcher);
    const who =
      'SELECT current_user, host(inet_client_addr()), ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()';
    expect((await query(who)).results[0]?.rows).toEqual([['watcher', '10.0.0.2', 't']]);
    expect((await query('SELECT * FROM secret')).error?.code).toBe('42501');
    expect((await query('SET ROLE root')).error?.code).toBe('42501');
  });

  it("a client cannot use another client's session", async () => {
    const { session } = await open();
    const query = { session, sql: 'SELECT 1' };
    expect(await post('session/query', query, from('10.0.0.2', 'watcher:x'))).toBe(410);
    expect(await post('session/query', { ...query, session: '1.00' })).toBe(410);
  });

  const local = { isOwnMachine: true, isForwarded: false };
  it.each<[Partial<NodeSettings>, Partial<Caller>, RegExp]>([
    [{}, local, /^$/],
    [{}, {}, /^$/],
    [{ consoleSql: 'off' }, local, /--console-sql off/],
    [{}, { ...local, isForwarded: true }, /proxy/],
    [{ listen: ['127.0.0.1'] }, {}, /from other machines/],
    [{ listen: ['/run'] }, local, /over a network/],
  ])('with %j, %j', (settings, caller, why) => {
    const config = {
      host: '10.0.0.9',
      sqlPort: 7432,
      settings: { ...DEFAULT_SETTINGS, ...settings },
    };
    expect(whyNoPrompt(config, caller as Caller) ?? '').toMatch(why);
  });
});

describe('a session', () => {
  it('keeps its transaction between requests, and loses it when it is left idle', async () => {
    const { query } = await open();
    expect(await query("BEGIN; INSERT INTO secret VALUES ('a')")).toMatchObject({
      transaction: 'open',
    });
    expect((await query('SELECT count(*), NULL AS b FROM secret')).results).toEqual([
      {
        tag: 'SELECT 1',
        columns: [
          { name: 'count', isNumber: true },
          { name: 'b', isNumber: false },
        ],
        rows: [['1', null]],
        rowsLeftOut: 0,
      },
    ]);
    await letPass(300_000);
    expect(await query('COMMIT')).toBe(410);
    expect((await admin.query("INSERT INTO secret VALUES ('a')")).rowCount).toBe(1);
  });

  it('returns errors and notices with all their fields', async () => {
    const { query } = await open();
    expect(await query('BEGIN; DROP TABLE IF EXISTS nope; SELECT nope(1)')).toMatchObject({
      results: [{ tag: 'BEGIN' }, { tag: 'DROP TABLE' }],
      notices: [{ severity: 'NOTICE' }],
      error: { code: '42883', position: 42, hint: expect.stringContaining('No function') },
      transaction: 'failed',
    });
    expect((await query('ROLLBACK; COPY secret FROM STDIN')).error?.message).toMatch(/use psql/);
    expect((await query('COPY (SELECT 1, 2) TO STDOUT')).results[0]?.rows).toEqual([['1\t2']]);
    expect((await query('SELECT pg_terminate_backend(pg_backend_pid())')).error?.code).toBe(
      '57P01',
    );
  });

  it('truncates large results and counts the omitted rows', async () => {
    const { query } = await open();
    const sizes = async (sql: string) =>
      (await query(sql)).results.map(({ rows, rowsLeftOut }) => [rows.length, rowsLeftOut]);
    expect(await sizes('SELECT generate_series(1, 30000); SELECT 1')).toEqual([
      [1000, 29000],
      [0, 1],
    ]);
    expect(await sizes("SELECT repeat('x', 400000) FROM generate_series(1, 5)")).toEqual([[2, 3]]);
  });

  it.each(['SELECT pg_sleep(600)', 'SELECT generate_series(1, 1e12::bigint)'])(
    'waits for %s, and cancels it',
    async (long) => {
      const { query, ask } = await open();
      const first = query(long);
      await until('its start', () => runs(long));
      expect(await query('SELECT 1')).toBe(409);
      await letPass(8000);
      expect(await first).toEqual({ state: 'running' });
      await ask('cancel');
      expect(await ask('wait')).toMatchObject({ error: { code: '57014' }, transaction: 'idle' });
    },
  );

  it('cancels its running statement when it is closed', async () => {
    const { query, ask } = await open();
    const running = query('SELECT pg_sleep(500)');
    await until('its start', () => runs('SELECT pg_sleep(500)'));
    await ask('close');
    expect((await running).error?.code).toBe('08006');
    await until('its end', async () => (await runs('SELECT pg_sleep(500)')) === undefined);
  });

  it("closes a client's oldest session when it opens a seventeenth", async () => {
    const all = [];
    for (let i = 0; i < 17; i++) all.push(await open());
    expect(await all[0]!.query('SELECT 1')).toBe(410);
    expect(await all[1]!.query('SELECT 1')).toMatchObject({ state: 'done' });
  });

  it('closes no session with a transaction to make room', async () => {
    const { query, ask } = await open();
    await query('BEGIN');
    for (let i = 0; i < 16; i++) await open();
    expect(await query('SELECT 1')).toMatchObject({ transaction: 'open' });
    await ask('close');
  });

  it("lists statements without its own queries, and not from a user's view of the same name", async () => {
    const { query, ask } = await open();
    await query(`CREATE VIEW pg_stat_queries AS SELECT 'planted' AS query`);
    await query('SELECT pg_stat_reset_queries()');
    await query('SELECT 1 AS counted');
    const request = { name: 'statements', argument: 'window=total' };
    await ask('report', request);
    const { statements, problems } = (await ask('report', request)) as ReportAnswer<'statements'>;
    expect(statements.map((each) => `${each.calls} ${each.query}`).sort()).toEqual([
      '1 SELECT $1 AS counted',
      '1 SELECT pg_stat_reset_queries()',
    ]);
    expect(problems).toEqual([]);
    expect((await query('SHOW search_path')).results[0]?.rows).toEqual([['"$user", public']]);
  });

  it('sees statements and keys, and cancels, only as far as its SQL privileges allow', async () => {
    const long = 'SELECT pg_sleep(400)';
    const running = (await open()).query(long);
    const pid = await until('its start', () => runs(long));
    const [ann, watcher, root] = await Promise.all(
      ['ann', 'watcher', 'root'].map((user) => open({ user, password: 'x' })),
    );
    const seenBy = async (who: typeof ann) => {
      const { sessions } = (await who!.ask('report', {
        name: 'activity',
      })) as ReportAnswer<'activity'>;
      const { ranges } = (await who!.ask('report', { name: 'data' })) as ReportAnswer<'data'>;
      const running = sessions.flatMap(({ activity }) =>
        activity?.state === 'active' ? activity.query : [],
      );
      return [running, ranges[0]?.name, ranges[0]?.from];
    };
    expect(await seenBy(ann)).toEqual([[], 'secret', '']);
    expect(await seenBy(watcher)).toEqual([[long], 'secret', '']);
    expect(await seenBy(root)).toEqual([[long], 'secret', '(bob)']);
    expect(await watcher!.ask('cancel-other', { pid })).toBe(403);
    await root!.ask('cancel-other', { pid });
    expect((await running).error?.code).toBe('57014');
  });

  it('shows both sides of a lock wait as far as privileges allow, and ends the idle holder', async () => {
    await admin.query("INSERT INTO secret VALUES ('bob'); GRANT ALL ON secret TO ann");
    const [holder, waiter, ann, root] = await Promise.all(
      ['root', 'ann', 'ann', 'root'].map((user) => open({ user, password: 'x' })),
    );
    const locking = "BEGIN; SELECT FROM secret WHERE name = 'bob' FOR UPDATE";
    const deleting = "DELETE FROM secret WHERE name = 'bob'";
    await holder!.query(locking);
    const deleted = waiter!.query(deleting);
    const seenBy = async (who: typeof ann) => {
      const report = (await who!.ask('report', { name: 'activity' })) as ReportAnswer<'activity'>;
      const [lock] = report.locks;
      const of = (pids: readonly number[] = []) =>
        report.sessions.find(({ pid }) => pid === pids[0]);
      return lock && { lock, holder: of(lock.holders)!, waiter: of(lock.waiters)! };
    };
    const all = await until('the wait', () => seenBy(root));
    expect(all).toMatchObject({
      lock: { table: 'secret', row: '(bob)' },
      holder: { user: 'root', database: 'db', activity: { state: 'idle in transaction' } },
      waiter: { user: 'ann', blockedBy: [all.holder.pid], activity: { query: deleting } },
    });
    const own = await seenBy(ann);
    expect(own).toMatchObject({ lock: { row: '' }, waiter: { activity: { query: deleting } } });
    expect(JSON.stringify(own!.holder)).not.toContain('bob');

    const { pid, activity } = all.holder;
    const end = { pid, terminate: true, startedMs: activity!.sessionStartedMs };
    const earlier = { pid: all.waiter.pid, startedMs: all.waiter.activity!.queryStartedMs - 1 };
    expect(await root!.ask('cancel-other', earlier)).toBe(404);
    expect(await root!.ask('cancel-other', { ...end, startedMs: 1 })).toBe(404);
    expect(await ann!.ask('cancel-other', end)).toBe(403);
    await root!.ask('cancel-other', end);
    expect((await deleted).results[0]?.tag).toBe('DELETE 1');
  });

  it("adds up the errors of the last hour, and shows other roles' errors only to monitors", async () => {
    const seenBy = async (user: string) => {
      const report = await (
        await open({ user, password: 'x' })
      ).ask('report', { name: 'failures' });
      return (report as ReportAnswer<'failures'>).errors.map(
        (each) => `${each.condition} ${each.count}`,
      );
    };
    expect(await seenBy('ann')).toEqual(['unique violation 6']);
    expect(await seenBy('watcher')).toEqual([
      'unique violation 6',
      'invalid password 4',
      'syntax error 2',
    ]);
  });

  it("counts the prompt's statements in the node's metrics, but not those of a report", async () => {
    const viewer = await open();
    const counts = () => [sql.counters.sqlStatements, sql.counters.sqlAnswers];
    const before = counts();
    await viewer.ask('report', { name: 'activity' });
    expect(counts()).toEqual(before);
    await viewer.query('SELECT 1');
    expect(counts()).toEqual(before.map((count) => count + 1));
  });

  it.each(['ALTER ROLE former NOSUPERUSER', 'DROP ROLE former'])(
    'shows an open session no backups after %s',
    async (change) => {
      await admin.query(
        "DROP ROLE IF EXISTS former; CREATE ROLE former LOGIN SUPERUSER PASSWORD 'x'",
      );
      const { ask } = await open({ user: 'former', password: 'x' });
      expect(await ask('report', { name: 'backups' })).toHaveProperty('lists');
      await admin.query(change);
      expect(await ask('report', { name: 'backups' })).not.toHaveProperty('lists');
    },
  );

  it('treats the database in a link as a name, and not as SQL', async () => {
    const { ask } = await open();
    const argument = String(new URLSearchParams({ database: String.raw`\' OR true --` }));
    expect(await ask('report', { name: 'statements', argument })).toMatchObject({
      statements: [],
      problems: [],
    });
  });

  it('shows backups to monitors, their errors to superusers, and names the nodes that did not answer', async () => {
    const seenBy = async (user: string) =>
      (await open({ user, password: 'x' })).ask('report', { name: 'backups' });
    expect(await seenBy('ann')).toEqual({ problems: [] });
    expect(await seenBy('watcher')).toEqual({
      lists: { jobs: [{ ...BACKUP_JOB, error: undefined }], feeds: [], kept: [] },
      problems: ['Feeds: no answer from node 2'],
    });
    expect(await seenBy('root')).toMatchObject({ lists: { jobs: [BACKUP_JOB] } });
    expect(await (await open()).ask('report', { name: 'constructor' })).toBe(400);
  });
});

describe('the Data tab', () => {
  const dataFor = async (request: object, as?: As) =>
    (await (
      await open(request, as)
    ).ask('report', { name: 'data', argument: 'db' })) as ReportAnswer<'data'>;

  it('lists no database that the authentication rules keep the viewer from', async () => {
    const namesFor = async (address: string) =>
      (await dataFor({ database: 'postgres' }, from(address, 'watcher:x'))).databases.map(
        ({ name }) => name,
      );
    expect(await namesFor('10.0.0.1')).toEqual(['postgres', 'db']);
    expect(await namesFor('11.0.0.1')).toEqual(['postgres']);
    const { rows } = await admin.query("SELECT 'secret'::regclass::oid AS id");
    const far = await open({ database: 'postgres' }, from('11.0.0.1', 'watcher:x'));
    expect(await far.ask('report', { name: 'indexes', argument: `${rows[0].id}` })).toBe(404);
  });

  it('adds up partitions, hides rows behind policies, and calls only droppable indexes unused', async () => {
    await admin.query(`
      CREATE TABLE parts (id int, a int, b int, UNIQUE (id)) PARTITION BY LIST (id);
      CREATE TABLE part1 PARTITION OF parts FOR VALUES IN (1); CREATE TABLE part2 PARTITION OF parts DEFAULT;
      CREATE INDEX by_a ON parts (a); CREATE INDEX by_b ON parts (b); INSERT INTO parts VALUES (1), (2), (3);
      CREATE MATERIALIZED VIEW summary AS SELECT 1; CREATE TABLE guarded AS SELECT 1 AS id;
      ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, ADD UNIQUE (id) DEFERRABLE, ADD EXCLUDE (id WITH =);
      GRANT SELECT ON parts, summary, guarded TO ann`);
    await admin.query('SELECT * FROM part1 WHERE a = 1');
    const { tables, unused } = await dataFor({ user: 'ann', password: 'x' });
    expect(tables.slice(-5).map(({ name, kind, rows }) => [name, kind, rows?.value])).toEqual([
      ['parts', 'partitioned', 3],
      ['summary', 'materialized view', 1],
      ['guarded', 'table', undefined],
      ['part1', 'partition', undefined],
      ['part2', 'partition', undefined],
    ]);
    expect(unused.map(({ name }) => name)).toEqual(['by_b']);
  });
});
