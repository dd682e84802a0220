/** A test fixture: a simulated cluster with a session on each node, and a log of its questions about sequences. */
import { must } from '../../base/assert.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

interface Asked {
  readonly kind: string;
  readonly to: number;
}

export class SequenceCluster {
  readonly at: Setting;
  readonly ids: readonly number[];
  readonly #clients = new Map<number, Client>();
  #asked: Asked[] = [];

  private constructor(at: Setting) {
    this.at = at;
    this.ids = at.cluster.machines.map(({ id }) => id);
  }

  static async start(
    size: number,
    settings: Partial<NodeSettings> = {},
    seed = 1,
  ): Promise<SequenceCluster> {
    const started = new SequenceCluster(
      await Setting.start(seed, { usesLeases: true, ...settings }, size),
    );
    for (const id of started.ids) await started.connect(id);
    return started;
  }

  async connect(id: number): Promise<void> {
    this.#clients.set(id, await this.at.world.settle(this.at.connect(id)));
    const { peers } = must(this.at.cluster.kv(id));
    const askPeer = peers.askPeer.bind(peers);
    peers.askPeer = (to, question, request) => {
      const { kind } = question;
      if (/numbers|sequence/.test(kind)) this.#asked.push({ kind, to });
      return askPeer(to, question, request);
    };
  }

  /** Starts the statements, without advancing time. Returns the rows of a query without its tag. */
  async send(id: number, text: string): Promise<string> {
    return (await must(this.#clients.get(id)).run(text)).replace(/^SELECT \d+ /, '');
  }

  run(id: number, text: string): Promise<string> {
    return this.at.world.settle(this.send(id, text));
  }

  next(id: number, name: string): Promise<string> {
    return this.run(id, `SELECT nextval('${name}')`);
  }

  /** Lets all nodes draw `calls` values each, at the same time. Returns the values in ascending order. */
  async load(name: string, calls: number, ids = this.ids): Promise<number[]> {
    const values: number[] = [];
    const draw = async (id: number): Promise<void> => {
      for (let i = 0; i < calls; i++)
        values.push(Number(await this.send(id, `SELECT nextval('${name}')`)));
    };
    await this.at.world.settle(Promise.all(ids.map(draw)));
    return values.sort((a, b) => a - b);
  }

  /** Returns the receiver of each question of this kind during `work`. */
  async receivers(kind: string, work: () => Promise<unknown>): Promise<number[]> {
    this.#asked = [];
    await work();
    return this.#asked.filter((each) => each.kind === kind).map(({ to }) => to);
  }

  /** Creates a sequence, draws 50 values on each node, and returns the node that then serves it. */
  async createBusy(name: string, options = ''): Promise<number> {
    await this.run(this.at.leader, `CREATE SEQUENCE ${name} ${options}`);
    const asked = await this.receivers('numbers', async () => {
      for (let i = 0; i < 10; i++) await this.load(name, 5);
    });
    return asked.at(-1) ?? must(this.ids.at(-1));
  }

  async timed<T>(work: () => Promise<T>): Promise<[result: T, ms: number]> {
    const startMs = this.at.world.nowMs;
    return [await work(), this.at.world.nowMs - startMs];
  }
}

export function numbersFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
