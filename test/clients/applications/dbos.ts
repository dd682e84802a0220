/** Drives DBOS, a library for durable workflows and queues on `pg`. */
import path from 'node:path';
import process from 'node:process';
import { freePort } from '../../support/free-ports.ts';
import { FOLDER, prefixOf } from '../run/packages.ts';
import type { Application, Harness } from './harness.ts';
import { jsonApi } from './harness.ts';

export const dbos: Application = {
  name: 'dbos',
  from: 'npm-prefix',
  packages: ['@dbos-inc/dbos-sdk@5.3.0'],
  isStrict: true,
  drive,
};

/** Each workflow adds `adds` to its input, and runs `steps` steps. A fork repeats the second of two steps. */
const OPERATIONS = [
  { title: 'run a workflow with two steps', place: 'steps', adds: 2, steps: 2 },
  { title: 'run a workflow with two children', place: 'children', adds: 4, steps: 4 },
  { title: 'wait for an event and send a message', place: 'message', adds: 0, steps: 0 },
  ...['plain', 'limited', 'rate-limited'].map((queueName) => ({
    title: `run a workflow through a ${queueName} queue`,
    place: 'enqueue',
    queueName,
    adds: 2,
    steps: 2,
  })),
  { title: 'fork a workflow', place: 'fork', adds: 2, steps: 3 },
];

async function drive(harness: Harness): Promise<void> {
  const port = String(await freePort());
  const server = path.join(FOLDER, 'applications/dbos-server.mjs');
  const base = `http://127.0.0.1:${port}`;
  const command = [process.execPath, server, prefixOf(dbos), harness.url, port];
  await harness.serve({ command }, base);
  const api = jsonApi(base);

  let expectedSteps = 0;
  for (const { title, place, adds, steps, ...options } of OPERATIONS) {
    const finished = await harness.measure(title, async (n) => {
      const result = await api<number>('POST', place, { n, ...options });
      if (result !== n + adds) throw new Error(`the result is ${result} instead of ${n + adds}`);
    });
    expectedSteps += finished.length * steps;
  }

  const totals = await api<{ stepsRun: number; unfinished: number }>('POST', 'totals', {});
  harness.check('every workflow succeeded', totals.unfinished, 0);
  harness.check('every step ran once', totals.stepsRun, expectedSteps);
}
