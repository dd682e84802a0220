/**
 * Tests a rolling restart. Each node is drained and restarted in turn while clients run transactions at every node. A
 * client whose connection closes moves to another node. No transaction that has already begun may fail.
 */
import { execFile } from 'node:child_process';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import { MAIN, ProcessCluster } from '../support/process-cluster.ts';

const NODES = [1, 2, 3];
const CLIENTS = 6;
const ROWS_EACH = 3;
/** The pause within each transaction, while no node is being drained. */
const THINK_MS = 150;

let cluster: ProcessCluster;
let isDraining = false;

beforeAll(async () => {
  cluster = await ProcessCluster.start();
  const client = await cluster.connect(1);
  await client.query('CREATE TABLE counter (client int, id int, n int, PRIMARY KEY (client, id))');
  await client.query(
    `INSERT INTO counter SELECT c, i, 0 FROM generate_series(1, ${CLIENTS}) c, generate_series(1, ${ROWS_EACH}) i`,
  );
  await client.query('ALTER TABLE counter SPLIT AT VALUES (3), (5)');
  client.close();
});

afterAll(() => cluster.stop());

class Counting {
  readonly #id: number;
  readonly #done: Promise<void>;
  #isEnding = false;
  committed = 0;
  /** Errors that occurred after BEGIN had succeeded. */
  readonly lost: string[] = [];

  constructor(id: number) {
    this.#id = id;
    this.#done = this.#run();
  }

  end(): Promise<void> {
    this.#isEnding = true;
    return this.#done;
  }

  async #run(): Promise<void> {
    let client: WireClient | undefined;
    for (let at = this.#id; !this.#isEnding;) {
      client ??= await cluster.connect((at % NODES.length) + 1).catch(() => undefined);
      if (client !== undefined && (await begins(client))) {
        await this.#count(client);
        continue;
      }
      client = undefined;
      at++;
    }
    client?.close();
  }

  async #count(client: WireClient): Promise<void> {
    try {
      for (let id = 1; id <= ROWS_EACH; id++) {
        const where = `client = ${this.#id} AND id = ${id}`;
        await client.query(`SELECT n FROM counter WHERE ${where}`);
        await client.query(`UPDATE counter SET n = n + 1 WHERE ${where}`);
      }
      if (!isDraining) await pause(THINK_MS);
      await client.query('COMMIT');
      this.committed++;
    } catch (error) {
      this.lost.push(String(error));
      await client.query('ROLLBACK').catch(() => undefined);
    }
  }
}

async function begins(client: WireClient): Promise<boolean> {
  return client.query('BEGIN').then(
    () => true,
    () => false,
  );
}

/** Drains and stops a node. Node 1 gets SIGTERM and the others get `quorate drain`, so that both methods are tested. */
async function stop(id: number): Promise<void> {
  if (id === 1) await cluster.kill(id, 'SIGTERM');
  else await promisify(execFile)(process.execPath, [MAIN, 'drain', '--data', cluster.node(id).dir]);
}

it('aborts no transaction', async () => {
  const clients = Array.from({ length: CLIENTS }, (_, i) => new Counting(i + 1));
  const isMoving = async (): Promise<void> => {
    const before = clients.map(({ committed }) => committed);
    await cluster.until('progress of every client', () =>
      clients.every(({ committed }, i) => committed > (before[i] ?? 0) + 2),
    );
  };
  for (const id of NODES) {
    await isMoving();
    isDraining = true;
    await stop(id);
    isDraining = false;
    await isMoving();
    cluster.startNode(id);
    await cluster.whenReady(id);
  }
  await isMoving();
  await Promise.all(clients.map((client) => client.end()));
  expect(clients.flatMap(({ lost }) => lost)).toEqual([]);
  const client = await cluster.connect(1);
  const [sums] = await client.query('SELECT sum(n) FROM counter GROUP BY client ORDER BY client');
  expect(sums?.rows.map(([sum]) => Number(sum))).toEqual(
    clients.map(({ committed }) => committed * ROWS_EACH),
  );
});
