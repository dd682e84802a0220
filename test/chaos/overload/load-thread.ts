/** Runs the ordinary clients of the overload scenario. In a thread of their own, they do not delay the probes. */
import process from 'node:process';
import { parentPort, workerData } from 'node:worker_threads';
import { seededRandom } from '../../../src/app/sim/world.ts';
import type { ClusterNode } from '../../support/process-cluster.ts';
import { pick } from '../random-choice.ts';
import { CountingClient } from './counting-client.ts';
import { REQUESTS, USER, pauseAtRandom } from './requests.ts';

export interface Load {
  readonly node: ClusterNode;
  readonly clients: number;
  readonly seed: number;
}

export interface Outcome {
  readonly request: string;
  readonly error: string | undefined;
}

/** One request in this many is abandoned, by closing its connection. */
const ABANDONED_EVERY = 50;

const { node, clients, seed } = workerData as Load;
const connected = new Map<number, CountingClient>();

// After an orderly close, the node would still run the requests that it has queued.
parentPort?.once('message', () => {
  for (const { socket } of connected.values()) if (!socket.destroyed) socket.resetAndDestroy();
  process.exit();
});

async function runClient(id: number): Promise<never> {
  const random = seededRandom(seed * 1_000_000 + id);
  const report = (request: string, error: string | undefined): void =>
    parentPort?.postMessage({ request, error } satisfies Outcome, []);
  for (;;) {
    await pauseAtRandom(random);
    const client = new CountingClient(node);
    connected.set(id, client);
    const login = await client.logIn(USER);
    report('login', login.error);
    while (login.error === undefined && !client.socket.destroyed) {
      await pauseAtRandom(random);
      const [name, request] = pick(random, Object.entries(REQUESTS));
      const running = request({ id, client, random });
      if (random.int(1, ABANDONED_EVERY) > 1) report(name, await running);
      else await Promise.all([running, pauseAtRandom(random).then(() => client.close())]);
    }
    await client.close();
  }
}

for (let i = 0; i < clients; i++) void runClient(node.id * clients + i);
