/** Runs `quorate backup` and `quorate restore` against a server in this process. */
import process from 'node:process';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { ProgressLine } from '../../../src/app/terminal/progress-line.ts';
import { runCommandLine } from '../../support/command-line.ts';
import type { LocalServer } from '../../support/local-server.ts';
import { startLocalServer } from '../../support/local-server.ts';

const ODD = `it's "odd"; --`;

let server: LocalServer;
let client: WireClient;
let printed = { stdout: '', stderr: '' };

beforeAll(async () => {
  server = await startLocalServer();
  const login = { user: 'quorate', database: 'postgres' };
  client = await WireClient.connect({ host: '127.0.0.1', port: server.port, ...login });
  await client.query(`
    CREATE TABLE "it's ""odd""; --" (id int PRIMARY KEY);
    CREATE TABLE "Child" (id int REFERENCES "it's ""odd""; --");
    INSERT INTO "it's ""odd""; --" VALUES (1)`);
});

afterAll(async () => {
  client.close();
  await server.close();
});

beforeEach(() => {
  for (const name of ['stdout', 'stderr'] as const) {
    vi.spyOn(process[name], 'write').mockImplementation((text) => {
      printed[name] += String(text);
      return true;
    });
  }
});

async function quorate(...args: string[]): Promise<{ code: number } & typeof printed> {
  printed = { stdout: '', stderr: '' };
  const code = await runCommandLine(
    ...args,
    '--url',
    `postgres://127.0.0.1:${server.port}/postgres`,
  );
  return { code, ...printed };
}

const succeeds = (stdout: RegExp): object => ({ code: 0, stdout: expect.stringMatching(stdout) });
const fails = (stderr: RegExp): object => ({
  code: 1,
  stdout: '',
  stderr: expect.stringMatching(stderr),
});

it('takes, lists, verifies and cancels backups', async () => {
  expect(await quorate('backup', 'file:a', '--keep', '2 days', '-q')).toEqual({
    code: 0,
    stdout: '',
    stderr: '',
  });
  expect(await quorate('backup', 'create', 'file:a', '--incremental')).toMatchObject(
    succeeds(/file:a +\| incremental/),
  );
  expect(await quorate('backup', 'list', 'file:a')).toMatchObject(succeeds(/\| 1 +\| 1 +\|/));
  expect(await quorate('backup', 'verify', 'file:a', '--deep')).toMatchObject(succeeds(/files/));
  expect(await quorate('backup', 'tables', 'file:a')).toMatchObject(succeeds(/Child +\| table/));
  expect(await quorate('backup', 'jobs')).toMatchObject(succeeds(/incremental \| done/));
  expect(await quorate('backup', 'cancel', 'file:a')).toMatchObject(succeeds(/^CANCEL BACKUP/));
  expect(await quorate('backup', 'cancel', 'file:a')).toEqual(fails(/no backup job.*\nHINT/));
});

it('quotes names, locations and options', async () => {
  await quorate('backup', 'file:b');
  const tables = [`public.${ODD}`, 'Child', '--as', 'select', '--as', 'public.a.b'];
  expect(await quorate('restore', 'table', ...tables, '--from', 'file:b')).toMatchObject(
    succeeds(/restored_to/),
  );
  expect((await client.query('TABLE "select" UNION TABLE "a.b"'))[0]?.rows).toEqual([['1']]);
  await quorate('restore', 'database', 'postgres', '--as', ODD, '--from', 'file:b');
  const found = await client.execute('SELECT 1 FROM pg_database WHERE datname = $1', [ODD]);
  expect(found.rows).toHaveLength(1);

  expect(await quorate('backup', 'file:c', '--key', 'k1', '--unencrypted')).toEqual(
    fails(/cannot be used together/),
  );
  expect(await quorate('backup', ODD)).toEqual(fails(/invalid backup location/));
  expect(await quorate('backup', 'file:c', '--key', ODD)).toEqual(
    fails(/key "it's .* is not configured/),
  );
  expect(await quorate('restore', 'cluster', '--from', 'file:b', '--as-of', ODD)).toEqual(
    fails(/\(22007\)/),
  );
});

it('shows notices, and needs a new name for every table or none', async () => {
  await quorate('backup', 'file:d');
  await client.query(`DROP TABLE "Child", "it's ""odd""; --"`);
  const restore = ['restore', 'table', 'Child', '--from', 'file:d'];
  expect(await quorate(...restore, '--drop-foreign-keys', '--database', 'postgres')).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/^NOTICE: {2}foreign key .* is not restored/),
  });
  await expect(quorate(...restore, '--as', 'a', '--as', 'b')).rejects.toThrow('give --as once');
});

it.each([[[]], [['--continuous']]])(
  'cancels a backup %j on SIGINT, which may arrive twice',
  async (flags) => {
    const wasHandled: boolean[] = [];
    const protect = vi.spyOn(server.kv.protections, 'protect');
    // The job stands still from the moment at which it has started.
    protect.mockImplementation((_, signal) => {
      for (let i = 0; i < 2; i++) wasHandled.push(process.emit('SIGINT', 'SIGINT'));
      return new Promise((_, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason as Error)),
      );
    });
    expect(await quorate('backup', 'file:interrupted', ...flags)).toMatchObject({ code: 130 });
    expect(wasHandled).toEqual([true, true]);
    expect((await quorate('backup', 'jobs')).stdout).not.toContain('interrupted');
  },
);

it.each([
  [true, 3, 4, '\rBacking up: [##################------] 3.0 of about 4.0 MiB (75 %)\x1b[K'],
  [false, 5, 4, 'Backing up: 5.0 of about 5.0 MiB (99 %)\n'],
  [false, 1, 0, 'Backing up: 1.0 MiB\n'],
])('draws progress (terminal: %s) at %d of %d MiB', (isTTY, done, total, expected) => {
  const write = vi.fn<(text: string) => void>();
  const line = new ProgressLine({ isTTY, write });
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000);
  line.showBytes('Backing up', done << 20, total << 20);
  expect(write.mock.calls).toEqual([[expected]]);
});
