/** Runs each pattern of `npm run bench -- no-retry` for a few operations, and checks the report's verdicts. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Sql, Value } from '../../../bench/driver/database.ts';
import { AT_COMMIT, PatternRun, inBlock } from '../../../bench/no-retry/pattern.ts';
import { Bystanders } from '../../../bench/no-retry/bystanders.ts';
import { PATTERNS } from '../../../bench/no-retry/no-retry-command.ts';
import { MECHANISM_PATTERNS } from '../../../bench/no-retry/mechanism-patterns.ts';
import { simulate } from '../../../bench/layouts/simulated-cluster.ts';
import type { Phase } from '../../../bench/no-retry/report.ts';
import { formatPattern } from '../../../bench/no-retry/report.ts';
import { withRetryLoop } from '../../../bench/no-retry/retry-loop.ts';
import type { Mechanism } from '../../../base/contention/mechanisms.ts';
import { must } from '../../../base/assert.ts';
import type { Cluster } from '../../../src/testing/index.ts';
import { createCluster } from '../../../src/testing/index.ts';

describe('the patterns', () => {
  let cluster: Cluster;
  const clients: Sql[] = [];

  beforeAll(async () => {
    cluster = await createCluster({ time: 'virtual' });
    for (const node of cluster.nodes) {
      const session = await cluster.node(node).connect();
      clients.push(async (text, ...values) => {
        const { rows } = await session.query<Record<string, Value>>(text, values);
        return rows.map((row) => Object.values(row));
      });
    }
  });
  afterAll(() => cluster.close());

  it.each([...PATTERNS, ...MECHANISM_PATTERNS])('$name keeps its invariant', async (pattern) => {
    const run = new PatternRun(pattern, must(clients[0]));
    await run.load();
    const { succeeded, failed, errors } = await run.run(clients, 7);
    expect(succeeded + failed).toBe(7);
    expect(succeeded).toBeGreaterThan(0);
    expect(Object.keys(errors).filter((state) => !state.startsWith('40'))).toEqual([]);
    expect(Object.keys(errors).filter((state) => state.endsWith(AT_COMMIT))).toEqual([]);
    expect(await run.isInvariantTrue()).toBe(true);
  });

  it('counts the errors of COMMIT separately, and they miss the target', async () => {
    const pattern = {
      name: 'duplicate',
      setup: 'CREATE TABLE t (n int UNIQUE INITIALLY DEFERRED)',
      operation: inBlock((sql) => sql('INSERT INTO t VALUES (1), (1)')),
      invariant: 'SELECT true',
    };
    const run = new PatternRun(pattern, must(clients[0]));
    await run.load();
    const outcome = await run.run(clients, 1);
    expect(outcome.errors).toEqual({ '23505 at COMMIT': 1 });
    const phase = {
      ...outcome,
      succeeded: 999,
      isCold: true,
      clients: 1,
      seconds: 1,
      isInvariantTrue: true,
    };
    expect(formatPattern({ pattern, quorate: [phase], postgres: new Map() })).toContain('MISSED');
  });

  it('notices a lost update', async () => {
    const sql = must(clients[0]);
    const run = new PatternRun(must(PATTERNS.find(({ name }) => name === 'stock')), sql);
    await run.load();
    await sql('INSERT INTO shipments (article_id) VALUES (1)');
    expect(await run.isInvariantTrue()).toBe(false);
  });
});

it('the simulator shows that reservations prevent failures, unless they are switched off', async () => {
  const failures = (contentionOff: Mechanism[]): Promise<number> =>
    simulate(1, { contentionOff }, async (database) => {
      const connections = await Promise.all([0, 1, 2, 3].map((i) => database.connect(i)));
      const clients = connections.map(({ sql }) => sql);
      const run = new PatternRun(
        must(PATTERNS.find(({ name }) => name === 'slots')),
        must(clients[0]),
      );
      await run.load();
      await run.run(clients, 8);
      return (await run.run(clients, 16)).failed;
    });
  expect(await failures([])).toBe(0);
  expect(await failures(['written', 'conflicted', 'reruns'])).toBeGreaterThan(4);
});

it('the retry loop finishes the operations that fail without it', async () => {
  const pattern = must(MECHANISM_PATTERNS.find(({ name }) => name === 'random-rows'));
  const failures = (retries: boolean): Promise<number> =>
    simulate(1, {}, async (database) => {
      const connections = await Promise.all([0, 1, 2, 3, 4, 5].map((i) => database.connect(i)));
      const clients = connections.map(({ sql }) => sql);
      const looped = withRetryLoop(pattern, (client) => database.connect(client));
      const run = new PatternRun(retries ? looped : pattern, must(clients[0]));
      await run.load();
      const { failed } = await run.run(clients, 48);
      expect(await run.isInvariantTrue()).toBe(true);
      return failed;
    });
  expect(await failures(false)).toBeGreaterThan(0);
  expect(await failures(true)).toBe(0);
});

it('reports bystanders that a phase has blocked, and their recovery', async () => {
  const pattern = must(PATTERNS.find(({ name }) => name === 'mutual'));
  const { bystanders } = await simulate(1, {}, async (database) => {
    const [{ sql: admin }, { sql }] = [await database.connect(0), await database.connect(1)];
    const pausing: Sql = (...call) => database.sleep(50).then(() => sql(...call));
    const run = new PatternRun(pattern, admin);
    await run.load();
    return new Bystanders(run, [pausing], database).around(async () => {
      await admin('BEGIN; LOCK TABLE wallets; SELECT pg_sleep(2); COMMIT');
      return {};
    });
  });
  expect(bystanders.during / bystanders.before).toBeLessThan(0.3);
  expect(bystanders.after / bystanders.before).toBeCloseTo(1, 1);
  const phase = {
    isCold: true,
    clients: 1,
    seconds: 2,
    succeeded: 1,
    failed: 0,
    errors: {},
    isInvariantTrue: true,
  };
  const quorate = [bystanders, { ...bystanders, during: bystanders.after }].map((each) => ({
    ...phase,
    bystanders: each,
  }));
  expect(
    formatPattern({ pattern, quorate, postgres: new Map() }).match(/share >= \S+ \w+/g),
  ).toEqual(['share >= 0.8: MISSED', 'share >= 0.8: met']);
});

it('the report compares failures and rates with the targets', () => {
  const phase = (isCold: boolean, failed: number, seconds: number): Phase => ({
    isCold,
    clients: 8,
    seconds,
    succeeded: 1000 - failed,
    failed,
    errors: { 40001: failed },
    isInvariantTrue: true,
  });
  const report = formatPattern({
    pattern: must(PATTERNS.find(({ name }) => name === 'checkout')),
    quorate: [phase(true, 50, 4), phase(false, 50, 1)],
    postgres: new Map([['read committed', [phase(true, 0, 1), phase(false, 0, 1)]]]),
  });
  expect(report.match(/\w+ [<>]= \S+ \w+/g)).toEqual([
    'failed <= 10%: met',
    'ratio >= 0.5: MISSED',
    'failed <= 1%: MISSED',
    'ratio >= 0.5: met',
  ]);
});
