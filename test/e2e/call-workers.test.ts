/**
 * Tests the worker processes to which a real node offloads expensive function calls. The tests find the workers in
 * /proc.
 */
import fs from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import { CallPool } from '../../src/app/host/workers/call-pool.ts';
import { TEXT } from '../../sql/types/sql-type.ts';
import type { OffloadedCall } from '../../sql/functions/offloaded-call.ts';

/** A regular expression match that takes minutes, because nearly every character leads to a new automaton state. */
const ENDLESS = `SELECT repeat(string_agg(md5(g::text), ''), 300) ~ '[0-7].{200}x' FROM generate_series(1, 1000) g`;

function read(file: string): string {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}

it('charges a running call to the SQL memory budget', async () => {
  const memory = new NodeMemory(1 << 20);
  const pool = new CallPool({ count: 1, heapBytes: 64 << 20 }, memory, { warn: () => undefined });
  const target = { kind: 'function', name: 'md5', types: [TEXT], memoryFactor: 2 };
  const call = { target, args: ['x'.repeat(40_000)] } as unknown as OffloadedCall;
  const canceled = new AbortController();
  const running = pool.run(call, canceled.signal);
  expect(memory.heldBytes).toBeGreaterThan(200_000);
  canceled.abort(new Error('canceled'));
  await expect(running).rejects.toThrow('canceled');
  expect(memory.heldBytes).toBe(0);
  memory.take(900_000);
  expect(await pool.run(call, new AbortController().signal)).toMatchObject({ sqlState: '53200' });
});

describe.skipIf(process.platform !== 'linux')('call workers', () => {
  let cluster: ProcessCluster;
  let client: WireClient;

  const isWorker = (id: string): boolean => read(`/proc/${id}/cmdline`).includes('call-worker');

  function workers(): string[] {
    return fs.readdirSync('/proc').filter((id) => {
      const parent = /^PPid:\s*(\d+)/m.exec(read(`/proc/${id}/status`))?.[1];
      return isWorker(id) && read(`/proc/${parent}/cmdline`).includes(cluster.first.dir);
    });
  }

  const codeOf = (sql: string): Promise<string | undefined> =>
    client.query(sql).then(
      () => undefined,
      (error: unknown) => (error as { code: string }).code,
    );

  beforeAll(async () => {
    cluster = await ProcessCluster.start({ nodes: 1 });
    client = await cluster.connect(1);
  });

  afterAll(() => cluster.stop());

  it.each([
    ['SIGKILL', '53200'],
    ['SIGTERM', '58000'],
  ])('fails the statement whose worker gets %s with %s', async (signal, code) => {
    const outcome = codeOf(ENDLESS);
    process.kill(Number(await cluster.until('a worker', () => workers()[0])), signal);
    expect(await outcome).toBe(code);
  });

  it('kills the worker of a canceled statement', async () => {
    const other = await cluster.connect(1);
    const outcome = codeOf(ENDLESS);
    const worker = await cluster.until('a worker', () => workers()[0]);
    await other.query(
      'SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid()',
    );
    expect(await outcome).toBe('57014');
    await cluster.until('the end of the worker', () => !isWorker(worker));
  });

  it('returns a long array from a worker, and the worker exits when its node is killed', async () => {
    const [result] = await client.query(
      `SELECT cardinality(a), a[25001] FROM string_to_array(repeat('abcdefghijk ', 25000) || 'z', ' ') a`,
    );
    expect(result?.rows).toEqual([['25001', 'z']]);
    const [worker = ''] = workers();
    expect(isWorker(worker)).toBe(true);
    void codeOf(ENDLESS);
    const isComputing = (): boolean => /^State:\s*R/m.test(read(`/proc/${worker}/status`));
    await cluster.until('a running call', isComputing);
    await cluster.kill(1);
    await cluster.until('the end of the worker', () => !isWorker(worker));
  });
});
