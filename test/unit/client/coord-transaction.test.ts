/** Which errors make the coordination client run a transaction again. */
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { transaction } from '../../../src/coord/index.ts';
import { startLocalServer } from '../../support/local-server.ts';

it.each([
  ['disk_full', 2],
  ['program_limit_exceeded', 1],
])('after the error %s, has run its body %i times', async (condition, expected) => {
  const server = await startLocalServer();
  const pool = new pg.Pool({ host: '127.0.0.1', port: server.port, user: 'postgres' });
  onTestFinished(() => pool.end().then(() => server.close()));
  let runs = 0;
  const [result] = await Promise.allSettled([
    transaction(pool, async (client) => {
      if (++runs === 1) await client.query(`DO $$ BEGIN RAISE ${condition}; END $$`);
    }),
  ]);
  expect([runs, result.status]).toEqual([expected, expected > 1 ? 'fulfilled' : 'rejected']);
});
