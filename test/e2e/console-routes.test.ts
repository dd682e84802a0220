/**
 * Tests the console's HTTP routes against real processes, without a browser. It covers a demo cluster, which supports
 * fault injection, and an ordinary cluster.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type {
  Fault,
  ClusterMetrics,
  GetRoutes,
  QueryAnswer,
  QueryDone,
} from '../../src/app/console/api.ts';
import type { ClusterHistory } from '../../src/app/console/health/health-api.ts';
import type { ClusterSnapshot } from '../../src/app/console/cluster-snapshot.ts';
import { Command } from '../support/command.ts';
import { httpRequest } from '../support/http-client.ts';
import { freePorts } from '../support/free-ports.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';

class Console {
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  async get<R extends 'about' | 'picture' | 'figures'>(
    route: R,
  ): Promise<GetRoutes[`/console/api/${R}`]> {
    const { text } = await httpRequest({ port: this.#port, path: `/console/api/${route}` });
    return JSON.parse(text) as GetRoutes[`/console/api/${R}`];
  }

  /** Returns the parsed response, or the status code and error text if the request is rejected. */
  async post(route: string, body: object): Promise<unknown> {
    const { status, text } = await httpRequest({
      port: this.#port,
      method: 'POST',
      path: `/console/api/${route}`,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    return status === 200 ? JSON.parse(text) : `${status} ${text}`;
  }

  async cause(...faults: readonly Fault[]): Promise<void> {
    for (const fault of faults) expect(await this.post('fault', fault)).toHaveProperty('text');
  }

  async open(node: number) {
    const { session } = (await this.post('session', { node })) as { session: string };
    const ask = (route: string, more = {}) => this.post(`session/${route}`, { session, ...more });
    const query = async (sql: string): Promise<QueryDone> => {
      let answer = (await ask('query', { sql })) as QueryAnswer;
      while (answer.state === 'running') answer = (await ask('wait')) as QueryAnswer;
      return answer;
    };
    return { ask, query };
  }

  shows(what: string, isSo: (snapshot: ClusterSnapshot) => boolean): Promise<ClusterSnapshot> {
    let last: ClusterSnapshot | undefined;
    const look = async () => isSo((last = await this.get('picture'))) && last;
    return until(what, look, () => JSON.stringify(last?.sentences));
  }

  reports(sentence: RegExp): Promise<ClusterSnapshot> {
    return this.shows(String(sentence), ({ sentences }) =>
      sentences.some(({ text }) => sentence.test(text)),
    );
  }
}

describe('in a demo cluster', () => {
  let dir = '';
  let demo: Command;
  let port = 0;
  let at: Console;
  const whole = () => at.reports(/^All 3 nodes are connected/);
  const otherThan = (node: number): number => (node % 3) + 1;

  beforeAll(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-e2e-'));
    [port = 0] = await freePorts(10);
    const ports = { console: port, http: port + 1, sql: port + 4, peer: port + 7 };
    const flags = Object.entries(ports).flatMap(([name, at]) => [`--${name}-port`, String(at)]);
    demo = new Command(['demo', '--data', dir, ...flags]);
    await until('the greeting', () => demo.output.includes('Ctrl-C'));
    at = new Console(port);
    const { query } = await at.open(1);
    await query(
      'CREATE TABLE account (id int PRIMARY KEY, money int); INSERT INTO account VALUES (1, 50), (9, 50)',
    );
    await query('ALTER TABLE account SPLIT AT VALUES (5)');
  });

  afterAll(async () => {
    demo.child.kill('SIGINT');
    await demo.exit;
    fs.rmSync(dir, { recursive: true, force: true });
  });

  it('is served at the URL that the demo prints, and by every node', async () => {
    expect(demo.output).toContain(`http://127.0.0.1:${port}/`);
    expect(await new Console(port + 2).get('about')).toEqual({
      node: 2,
      isDemo: true,
      demoPort: port,
    });
    expect(await httpRequest({ port, path: '/' })).toMatchObject({
      status: 200,
      text: expect.stringContaining('<html'),
    });
    await at.shows(
      'the table',
      ({ ranges }) => ranges.map(({ name }) => name).join() === 'system and account,account',
    );
  });

  it('shows which session blocks which, and on which row', async () => {
    const [first, second, watcher] = await Promise.all([at.open(1), at.open(2), at.open(3)]);
    await first.query('BEGIN; SELECT * FROM account WHERE id = 9 FOR UPDATE');
    const waiting = second.query('BEGIN; SELECT * FROM account WHERE id = 9 FOR UPDATE');
    const { transactions } = await at.reports(
      /^Transaction 2\.\d+ is waiting for a lock in range 2, blocked by 1\.\d+/,
    );
    expect(transactions.find(({ gateway }) => gateway === 1)?.ranges).toMatchObject([
      { range: 2, locks: 1 },
    ]);
    const waiter = await until('the queue', async () => {
      const { results, error } = await watcher.query(
        'SELECT pid FROM pg_stat_activity WHERE cardinality(pg_blocking_pids(pid)) = 1',
      );
      expect(error).toBeUndefined();
      return results[0]?.rows[0]?.[0] ?? false;
    });
    await watcher.ask('cancel-other', { pid: Number(waiter) });
    expect((await waiting).error?.code).toBe('57014');
    await Promise.all([first.ask('close'), second.ask('close')]);
  });

  it('partitions a leader: the other nodes keep serving, and all three are shown', async () => {
    const leader = (await whole()).ranges[1]!.leader!;
    const [inside, outside] = await Promise.all([at.open(leader), at.open(otherThan(leader))]);
    await at.cause({ kind: 'cutOff', nodes: [leader] });
    const refused = inside.query('UPDATE account SET money = 0 WHERE id = 9');
    expect(
      (await outside.query('UPDATE account SET money = money WHERE id = 9')).error,
    ).toBeUndefined();
    expect((await refused).error).toBeDefined();
    const { details } = await new Console(port + leader).reports(
      RegExp(`^Node ${leader} has no quorum`),
    );
    expect(details[1]?.replicas).toHaveLength(3);
    await at.cause({ kind: 'heal' });
  });

  it('kills a leader in the middle of a bank transfer without losing money', async () => {
    const leader = (await whole()).ranges[1]!.leader!;
    const { query } = await at.open(otherThan(leader));
    await at.cause({ kind: 'killAtVote', range: 2 });
    const transfer = 'UPDATE account SET money = money + CASE id WHEN 1 THEN -10 ELSE 10 END';
    expect((await query(transfer)).error).toBeUndefined();
    expect((await query('SELECT money FROM account ORDER BY id')).results[0]?.rows).toEqual([
      ['40'],
      ['60'],
    ]);
    await at.reports(RegExp(`^Node ${leader} is down`));
    await at.cause({ kind: 'restart', node: leader });
  });

  it('in slow motion, shows a log entry in flight before it is committed', async () => {
    const { query } = await at.open((await whole()).ranges[1]!.leader!);
    await at.cause({ kind: 'slowMotion', isOn: true });
    const done = query('UPDATE account SET money = money WHERE id = 9');
    await at.shows('an entry on its way', ({ ranges, messages }) => {
      const isSent = messages.some(({ range, kind }) => range === 2 && kind === 'append');
      return isSent && ranges[1]!.lastIndex > ranges[1]!.commitIndex;
    });
    expect((await done).ms).toBeGreaterThanOrEqual(490);
    await at.cause({ kind: 'reset' });
  });

  it("keeps a one-hour clock jump on a node out of the data's timestamps", async () => {
    const { query } = await at.open(1);
    const aheadS = async (): Promise<number> => {
      const { results } = await query(
        'UPDATE account SET money = money RETURNING extract(epoch FROM now())',
      );
      return Number(results[0]?.rows[0]?.[0]) - Date.now() / 1000;
    };
    await at.cause({ kind: 'clock', node: 1, offsetMs: 3_600_000 });
    expect(await at.post('fault', { kind: 'clock', node: 2, offsetMs: 3_600_000 })).toMatch(
      /^409 fewer than half/,
    );
    expect(await aheadS()).toBeGreaterThan(3500);
    await at.cause({ kind: 'reset' });
    // If the clock offset had leaked into commit timestamps, a historical read of 10 ms ago would miss this write.
    await query('UPDATE account SET money = 7');
    await until('the past', async () => {
      const { results } = await query(
        `SELECT sum(money) FROM account AS OF SYSTEM TIME '${new Date(Date.now() - 10).toISOString()}'`,
      );
      return results[0]?.rows[0]?.[0] === '14';
    });
  });

  it('injects disk latency', async () => {
    const { query } = await at.open(1);
    await at.cause(...[1, 2, 3].map((node): Fault => ({ kind: 'disk', node, delayMs: 200 })));
    expect((await query('UPDATE account SET money = 8 WHERE id = 1')).ms).toBeGreaterThanOrEqual(
      195,
    );
    await at.cause({ kind: 'reset' });
  });

  it('keeps responding when no node does, and shuts down even if a node is paused', async () => {
    await at.cause(
      { kind: 'kill', node: 1 },
      { kind: 'kill', node: 2 },
      { kind: 'pause', node: 3 },
    );
    const { nodes, details } = await at.get('picture');
    expect(nodes.map(({ state }) => state)).toEqual(['down', 'down', 'paused']);
    expect(details[0]?.replicas).toHaveLength(3);
    expect(await at.post('session', { node: 3 })).toBe('503 node 3 is paused\n');
    demo.child.kill('SIGINT');
    expect(await demo.exit).toBe(0);
    expect(fs.readFileSync(path.join(dir, 'node3', 'log'), 'utf8')).toContain('node: stopping');
  });
});

describe('in a cluster that is not a demo', () => {
  let cluster: ProcessCluster;
  let at: Console;

  beforeAll(async () => {
    cluster = await ProcessCluster.start({
      prepare: ({ dir }) =>
        Promise.resolve({ prefix: [], flags: ['--backup-dir', `${dir}/../backups`] }),
    });
    at = new Console(cluster.first.httpPort);
  });

  afterAll(() => cluster.stop());

  it('shows all nodes, and rejects fault injection', async () => {
    expect(await at.reports(/^All 3 nodes/)).toMatchObject({ seenFrom: 1 });
    expect(await at.post('fault', { kind: 'kill', node: 2 })).toMatch(
      /^403 fault injection is available only in the console of "quorate demo"/,
    );
    expect(await at.post('replay', { seed: 1 })).toMatch(
      /^403 random simulations are available only in/,
    );
    expect(await at.post('session', { node: 2 })).toMatch(/^400 this is node 1/);
  });

  it('requires a password for the SQL prompt, even if local SQL connections are trusted', async () => {
    await (await cluster.connect(1)).query("CREATE ROLE ann LOGIN PASSWORD 'x'");
    const refused = {
      error: { code: '28P01', hint: expect.stringContaining('--console-sql trust') },
    };
    for (const login of [
      {},
      { password: '' },
      { user: 'nobody', password: 'x' },
      { user: 'ann', password: 'y' },
    ]) {
      expect(await at.post('session', login)).toMatchObject(refused);
    }
    expect(await at.post('session', { user: 'ann', password: 'x' })).toHaveProperty('session');
  });

  it('exports every metric that its plots and the Grafana dashboard use', async () => {
    const dashboard = fs.readFileSync(
      new URL('../../docs/deploy/grafana.json', import.meta.url),
      'utf8',
    );
    const named = new Set(dashboard.match(/\bquorate_\w+/g));
    const { nodes } = await until('all', async () => {
      const figures: ClusterMetrics = await at.get('figures');
      return figures.nodes.length === 3 && figures;
    });
    for (const { metrics } of nodes) expect(metrics).toHaveProperty('quorate_sql_statements_total');
    const history = await httpRequest({
      port: cluster.first.httpPort,
      path: '/console/api/history?window=1h',
    });
    const { missing, charts } = JSON.parse(history.text) as ClusterHistory;
    expect(missing).toEqual([]);
    expect(charts.filter(({ title }) => !dashboard.includes(`"title": "${title}"`))).toEqual([]);
    await (await cluster.connect(2)).query("BACKUP TO 'file:all' WITH (continuous)");
    // Metrics about peers appear only from the second sample on.
    await until('all metrics', async () => {
      const { text } = await httpRequest({ port: cluster.first.httpPort, path: '/metrics' });
      return [...named].every((name) => text.includes(`# TYPE ${name.replace(/_bucket$/, '')} `));
    });
  });

  it('warns of missing nodes and replicas, and reports when its node is isolated', async () => {
    await cluster.kill(3);
    await until('the warning', async () => {
      const { warnings } = await at.get('figures');
      return [/^node 3 is not responding/, /replicas are missing/].every((each) =>
        warnings.some((text) => each.test(text)),
      );
    });
    await cluster.kill(2);
    await at.reports(/^Node 1 has no quorum/);
    await at.reports(/^This is the view from node 1/);
  });
});
