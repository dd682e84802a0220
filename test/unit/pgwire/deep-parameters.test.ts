/** Tests that a deeply nested parameter gets `54001`, like the same value in the text of a statement. */
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { errorFieldsOf } from '../../../src/app/pgwire/error-response.ts';
import { startLocalServer } from '../../support/local-server.ts';
import type { Logger } from '../../../base/env/env.ts';

it.each(['$[', '(', '!(', '-', '$ ? (exists (', '$[1 to '])(
  'a JSON path that repeats %s reaches the stated limit before the end of the stack',
  async (opening) => {
    const server = await startLocalServer();
    onTestFinished(() => server.close());
    const client = new pg.Client({ host: '127.0.0.1', port: server.port, user: 'quorate' });
    await client.connect();
    onTestFinished(() => client.end());
    await expect(client.query('SELECT $1::jsonpath', [opening.repeat(5000)])).rejects.toMatchObject(
      {
        code: '54001',
        detail: 'A JSON path can have at most 500 nested steps and operations.',
      },
    );
  },
);

it('a stack overflow outside the session is no internal error', () => {
  const descend = (): unknown => [descend()];
  const logged: unknown[] = [];
  const log = { error: (fields: unknown) => void logged.push(fields) } as unknown as Logger;
  expect.assertions(2);
  try {
    descend();
  } catch (error) {
    expect(errorFieldsOf(error, log).sqlState).toBe('54001');
  }
  expect(logged).toEqual([]);
});
