/** Confirms on PostgreSQL that the scenarios which `findRaces` reports go wrong there, and that the others do not. */
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { whyNoPostgres } from '../../bench/peers/postgres.ts';
import type { RaceScenario } from '../support/race-scenarios.ts';
import { RACE_ROWS, RACE_SCENARIOS, RACE_SCHEMA, playClient } from '../support/race-scenarios.ts';
import { RealPostgres, SUPERUSER, wantsProgram } from '../support/real-postgres.ts';

describe.runIf(wantsProgram('the race scenarios', whyNoPostgres('15')))('on PostgreSQL', () => {
  let postgres: RealPostgres;
  let observer: pg.Client;
  let clients: pg.Client[] = [];

  beforeAll(async () => {
    postgres = await RealPostgres.start('15', 'host all all 127.0.0.1/32 trust\n');
    const login = { host: '127.0.0.1', port: postgres.port, user: SUPERUSER, database: 'postgres' };
    observer = new pg.Client(login);
    clients = [new pg.Client(login), new pg.Client(login)];
    await Promise.all([observer, ...clients].map((client) => client.connect()));
    await observer.query(RACE_SCHEMA);
  });
  afterAll(async () => {
    await Promise.all([observer, ...clients].map((client) => client.end()));
    await postgres.stop();
  });

  /** The clients take turns, with one statement each. A client that waits for a lock misses its turn. */
  async function playInTurns(scenario: RaceScenario): Promise<(string | undefined)[]> {
    const next: ((() => void) | 'running' | 'done')[] = ['running', 'running'];
    const outcomes = clients.map((client, i) =>
      playClient(scenario, i, async (text, ...values) => {
        await new Promise<void>((resolve) => (next[i] = resolve));
        return (await client.query(text, values)).rows as never;
      }).finally(() => (next[i] = 'done')),
    );
    const blocked = "SELECT FROM pg_stat_activity WHERE pg_blocking_pids(pid) <> '{}'";
    for (let turn = 0; next.some((state) => state !== 'done'); turn = 1 - turn) {
      const send = next[turn];
      if (typeof send === 'function') {
        next[turn] = 'running';
        send();
      }
      while (
        (await observer.query(blocked)).rowCount !==
        next.filter((state) => state === 'running').length
      );
    }
    return Promise.all(outcomes);
  }

  it.each(RACE_SCENARIOS)('$name has the race: $race', async (scenario) => {
    await observer.query(RACE_ROWS);
    const failures = (await playInTurns(scenario)).filter(
      (code) => code !== undefined && code !== '40001',
    );
    const { rows } = await observer.query({ text: scenario.invariant, rowMode: 'array' });
    expect(failures.filter((code) => code !== '23505')).toEqual([]);
    expect(rows[0]?.[0] === true && failures.length === 0).toBe(
      scenario.race === undefined || scenario.isHarmless === true,
    );
  });
});
