/** The job queues BullMQ and pg-boss. A unit of work is one empty job, from adding it to its completion. */
import { must } from '../../base/assert.ts';
import { loadPackage } from '../packages.ts';
import type { Library, LibraryClient, Pg } from './library.ts';

interface Closable {
  close(): Promise<void>;
}

interface BullMq {
  runMigrations(client: unknown): Promise<unknown>;
  readonly createPostgresBackend: unknown;
  withBackend(backend: unknown): {
    readonly Queue: new (
      name: string,
      options: object,
    ) => Closable & { addBulk(jobs: readonly object[]): Promise<unknown> };
    readonly Worker: new (
      name: string,
      work: (job: { readonly data: string }) => Promise<void>,
      options: object,
    ) => Closable;
  };
}

/** The producers of all nodes wait here for their jobs, which any node's worker may get. */
const onRun = new Map<string, () => void>();
let lastJob = 0;

export const BULLMQ: Library = {
  name: 'bullmq',
  title: 'BullMQ: jobs of one queue',
  packages: ['bullmq', 'pg'],
  async setUp(url) {
    const client = new (loadPackage('pg') as Pg).Client(url);
    await client.connect();
    await (loadPackage('bullmq') as BullMq).runMigrations(client).finally(() => client.end());
  },
  open(connection) {
    const { Queue, Worker } = bullClasses();
    const queue = new Queue('jobs', { connection });
    const work = ({ data }: { readonly data: string }): Promise<void> => {
      must(onRun.get(data))();
      return Promise.resolve();
    };
    const worker = new Worker('jobs', work, { connection, concurrency: 4 });
    const step = async (): Promise<void> => {
      const data = String(++lastJob);
      const run = new Promise<void>((resolve) => onRun.set(data, resolve));
      await Promise.all([queue.addBulk([{ name: 'job', data }]), run]);
      onRun.delete(data);
    };
    return Promise.resolve({ step, close: () => Promise.all([worker.close(), queue.close()]) });
  },
};

function bullClasses(): ReturnType<BullMq['withBackend']> {
  const bull = loadPackage('bullmq') as BullMq;
  return bull.withBackend(bull.createPostgresBackend);
}

const CLAIM = "SELECT * FROM bullmq.move_to_active($1, 'token', 30000, $2, NULL, NULL, NULL)";
const FINISH_AND_CLAIM = `SELECT * FROM bullmq.move_to_completed_fetch(
  $1, $2, 'token', 'null', $3, false, NULL, NULL, 30000, $3, NULL, NULL, NULL)`;

/** Fills a new queue. A step is the call with which a worker finishes a job and claims the next, while it listens. */
export async function openBullMqCalls(connection: string, count: number): Promise<LibraryClient> {
  const name = `calls ${++lastJob}`;
  const queue = new (bullClasses().Queue)(name, { connection });
  await queue.addBulk(Array.from({ length: count + 1 }, () => ({ name: 'job', data: '' })));
  await queue.close();
  const { Client } = loadPackage('pg') as Pg;
  const [client, listener] = [new Client(connection), new Client(connection)];
  await Promise.all([client.connect(), listener.connect()]);
  await listener.query('LISTEN bullmq_jobs');
  let { rows } = await client.query(CLAIM, [name, Date.now()]);
  const step = async (): Promise<void> => {
    ({ rows } = await client.query(FINISH_AND_CLAIM, [name, must(rows[0]).id, Date.now()]));
  };
  return { step, close: () => Promise.all([client.end(), listener.end()]) };
}

interface Boss {
  start(): Promise<unknown>;
  stop(): Promise<unknown>;
  createQueue(name: string): Promise<unknown>;
  send(name: string, data: object): Promise<unknown>;
  fetch(name: string): Promise<{ id: string }[]>;
  complete(name: string, id: string): Promise<unknown>;
}

async function startBoss(url: string): Promise<Boss> {
  const boss = new (loadPackage('pg-boss') as { PgBoss: new (url: string) => Boss }).PgBoss(url);
  await boss.start();
  return boss;
}

export const PG_BOSS: Library = {
  name: 'pg-boss',
  title: 'pg-boss: jobs of one queue',
  packages: ['pg-boss'],
  async setUp(url) {
    const boss = await startBoss(url);
    await boss.createQueue('jobs').finally(() => boss.stop());
  },
  async open(url) {
    const boss = await startBoss(url);
    const step = async (): Promise<void> => {
      await boss.send('jobs', {});
      // Another client may have locked every job that this one sees.
      let job: { id: string } | undefined;
      while (job === undefined) [job] = await boss.fetch('jobs');
      await boss.complete('jobs', job.id);
    };
    return { step, close: () => boss.stop() };
  },
};
