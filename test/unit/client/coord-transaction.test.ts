/** Which of the server's errors make the coordination client run a transaction again. */
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { isTransient } from '../../../src/coord/errors.ts';
import { startLocalServer } from '../../support/local-server.ts';

it.each([
  ['disk_full', true],
  ['program_limit_exceeded', false],
])('takes the error %s as transient: %s', async (condition, expected) => {
  const server = await startLocalServer();
  onTestFinished(() => server.close());
  const client = await new pg.Client({
    host: '127.0.0.1',
    port: server.port,
    user: 'postgres',
  }).connect();
  const answer = await client.query(`DO $$ BEGIN RAISE ${condition}; END $$`).catch(isTransient);
  await client.end();
  expect(answer).toBe(expected);
});
