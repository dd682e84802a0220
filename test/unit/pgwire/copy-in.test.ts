/** Tests COPY FROM STDIN with CopyData messages of any length. */
import { expect, it } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { startLocalServer } from '../../support/local-server.ts';

it('reads a CopyData message larger than the input buffer limit to its end', async () => {
  const server = await startLocalServer();
  const client = await WireClient.connect({
    host: '127.0.0.1',
    port: server.port,
    user: 'quorate',
    database: 'quorate',
  });
  await client.query('CREATE TABLE t (a text)');
  const line = 'x'.repeat(1000);
  const [copied] = await client.copyIn('COPY t FROM STDIN', `${line}\n`.repeat(3000));
  expect(copied?.tag).toBe('COPY 3000');
  client.close();
  await server.close();
});
