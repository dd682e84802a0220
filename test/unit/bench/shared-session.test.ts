/**
 * Tests benchmark clients that share connections: how connections are assigned, when they reopen, and what clients may
 * not do.
 */
import { describe, expect, it } from 'vitest';
import type { DriverSession } from '../../../bench/driver/target.ts';
import { sharedSessions } from '../../../bench/driver/shared-session.ts';

class Connection implements DriverSession {
  readonly isInTransaction = false;
  isClosed = false;
  readonly index: number;

  constructor(index: number) {
    this.index = index;
  }

  execute = (): Promise<{ rows: string[][]; tag: string }> =>
    Promise.resolve({ rows: [[String(this.index)]], tag: '' });
  pipeline = (): Promise<[]> => Promise.resolve([]);
  query = (): Promise<[]> => Promise.resolve([]);
  copyIn = (): Promise<{ rows: []; tag: string }> => Promise.resolve({ rows: [], tag: '' });
  close(): void {
    this.isClosed = true;
  }
}

function sharing(count: number): { shared: ReturnType<typeof sharedSessions>; made: Connection[] } {
  const made: Connection[] = [];
  const shared = sharedSessions(count, (index) => {
    const connection = new Connection(index);
    made.push(connection);
    return Promise.resolve(connection);
  });
  return { shared, made };
}

describe('sharedSessions', () => {
  it('assigns connections to clients round-robin, opening each once', async () => {
    const { shared, made } = sharing(2);
    const leases = await Promise.all([0, 1, 2, 3, 4].map((client) => shared(client)));
    expect(made.map(({ index }) => index)).toEqual([0, 1]);
    const used = await Promise.all(
      leases.map(async (lease) => (await lease.execute({ name: '', text: '' }, [])).rows[0]?.[0]),
    );
    expect(used).toEqual(['0', '1', '0', '1', '0']);
  });

  it('reconnects once for all clients after a lost connection, and retries a failed connect', async () => {
    const { shared, made } = sharing(1);
    await shared(0);
    made[0]?.close();
    const again = await Promise.all([shared(0), shared(1)]);
    expect([made.length, ...again.map(({ isClosed }) => isClosed)]).toEqual([2, false, false]);
    let tries = 0;
    const failing = sharedSessions(1, (index) =>
      ++tries === 1 ? Promise.reject(new Error('refused')) : Promise.resolve(new Connection(index)),
    );
    await Promise.all([0, 1].map((client) => expect(failing(client)).rejects.toThrow('refused')));
    expect((await failing(0)).isClosed).toBe(false);
  });

  it('rejects operations that need a dedicated connection', async () => {
    const lease = await sharing(1).shared(0);
    await expect(lease.query('BEGIN')).rejects.toThrow('omit --connections');
    await expect(lease.copyIn('COPY t FROM STDIN', [])).rejects.toThrow('omit --connections');
  });
});
