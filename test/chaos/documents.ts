/**
 * Large writes during the faults. One client on each node owns a row. It replaces the row's body, or only counts a
 * view, which keeps the stored body. The row must always have the acknowledged changes, and the body of its edition.
 */
import { createHash } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import type pg from 'pg';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { EXPECTED, connect, sqlStateOf } from './clients.ts';

const SIZES = [900, 70_000, 2_000_000, 5000];
const RETRY_MS = 100;
/** These writes are far larger than the others, so they are rarer. */
const THINK_FACTOR = 3;

/** A body does not compress, and follows from its row and edition. */
function bodyOf(id: number, edition: number): Buffer {
  const outputLength = SIZES[edition % SIZES.length] ?? 0;
  return createHash('shake128', { outputLength }).update(`${id} ${edition}`).digest();
}

export class DocumentLoad {
  readonly #cluster: ProcessCluster;
  readonly #thinkMs: number;
  /** The last acknowledged step of each row. Odd steps count a view, and even ones write an edition. */
  readonly #steps = new Map<number, number>();
  readonly #problems = new Set<string>();
  #runs: Promise<void>[] = [];
  #isOver = false;

  constructor(cluster: ProcessCluster, thinkMs: number) {
    this.#cluster = cluster;
    this.#thinkMs = RETRY_MS + THINK_FACTOR * thinkMs;
  }

  async setUp(): Promise<void> {
    const client = await connect(this.#cluster);
    await client.query('CREATE TABLE documents (id int PRIMARY KEY, step int, body bytea)');
    for (const { id } of this.#cluster.nodes) {
      await client.query('INSERT INTO documents VALUES ($1, 0, $2)', [id, bodyOf(id, 0)]);
      this.#steps.set(id, 0);
    }
    await client.end();
  }

  start(): void {
    this.#runs = Array.from(this.#steps.keys(), (id) => this.#work(id));
  }

  /** Checks all rows through every node, and the stored values of all replicas. */
  async stop(): Promise<{ writes: number; problems: string[] }> {
    this.#isOver = true;
    await Promise.all(this.#runs);
    for (const node of this.#steps.keys()) {
      const client = await connect(this.#cluster, node);
      for (const id of this.#steps.keys()) await this.#check(client, id);
      const { rows } = await client.query('SELECT * FROM quorate_check_large_values()');
      for (const row of rows) this.#problems.add(`a large value is faulty: ${JSON.stringify(row)}`);
      await client.end();
    }
    const writes = [...this.#steps.values()].reduce((sum, step) => sum + step, 0);
    return { writes, problems: [...this.#problems] };
  }

  async #work(id: number): Promise<void> {
    let client: pg.Client | undefined;
    while (!this.#isOver) {
      try {
        client ??= await connect(this.#cluster, id);
        await this.#write(client, id, (await this.#check(client, id)) + 1);
      } catch (error) {
        const state = sqlStateOf(error);
        if (state !== undefined && !EXPECTED.has(state)) this.#problems.add(String(error));
        client?.end().catch(() => undefined);
        client = undefined;
      }
      await pause(this.#thinkMs);
    }
    await client?.end().catch(() => undefined);
  }

  /** A write with an unknown outcome may still arrive, so each one names the step that it follows. */
  async #write(client: pg.Client, id: number, step: number): Promise<void> {
    const where = 'WHERE id = $1 AND step = $2 - 1';
    await (step % 2 === 1
      ? client.query(`UPDATE documents SET step = $2 ${where}`, [id, step])
      : client.query(`UPDATE documents SET step = $2, body = $3 ${where}`, [
          id,
          step,
          bodyOf(id, step / 2),
        ]));
    this.#steps.set(id, step);
  }

  /** Returns the row's step. */
  async #check(client: pg.Client, id: number): Promise<number> {
    const acknowledged = this.#steps.get(id) ?? 0;
    const { rows } = await client.query<{ step: number; hash: Buffer }>(
      'SELECT step, sha256(body) AS hash FROM documents WHERE id = $1',
      [id],
    );
    const { step = -1, hash } = rows[0] ?? {};
    if (step < acknowledged) this.#problems.add(`document ${id} lost step ${acknowledged}`);
    const expected = createHash('sha256').update(bodyOf(id, Math.floor(step / 2)));
    if (hash?.equals(expected.digest()) !== true)
      this.#problems.add(`document ${id} has a wrong body at step ${step}`);
    return step;
  }
}
