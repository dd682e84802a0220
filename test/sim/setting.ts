/**
 * A test fixture: a simulated cluster, with three nodes by default, and helpers to run SQL sessions and read node
 * counters.
 */
import { must } from '../../base/assert.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import { SqlError } from '../../sql/errors/sql-error.ts';
import type { Session } from '../../sql/session/session-api.ts';

export interface Client {
  readonly session: Session;
  /** Runs the statements. Returns their command tags and rows, or the SQLSTATE if one fails. */
  run(text: string): Promise<string>;
}

export class Setting {
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;

  private constructor(world: SimWorld, cluster: EmbeddedCluster) {
    this.world = world;
    this.cluster = cluster;
  }

  static async start(
    seed: number,
    settings: Partial<NodeSettings> = {},
    size = 3,
  ): Promise<Setting> {
    const world = new SimWorld(seed);
    const cluster = new EmbeddedCluster(world, { size, settings });
    await cluster.start();
    return new Setting(world, cluster);
  }

  static async startUnsealed(...options: Parameters<typeof Setting.start>): Promise<Setting> {
    return (await Setting.start(...options)).unsealed();
  }

  /** Makes all later sessions ask for SERIALIZABLE. Their blocks are not sealed, so only a commit finds their conflicts. */
  unsealed(): this {
    this.cluster.serializableEvery = 1;
    return this;
  }

  get leader(): number {
    const { machines } = this.cluster;
    return must(machines.find(({ node }) => node?.status().ranges.some(({ isLeader }) => isLeader)))
      .id;
  }

  get others(): readonly [number, number] {
    const [one = 0, two = 0] = [1, 2, 3].filter((id) => id !== this.leader);
    return [one, two];
  }

  async connect(id: number, database = 'quorate', user = 'u', processId = id): Promise<Client> {
    const session: Session = await must(this.cluster.at(id).sessions).open({
      user,
      database,
      parameters: this.cluster.sessionParameters(),
      processId,
      onFatal: () => session.close(),
    });
    const run = async (text: string): Promise<string> => {
      const sink = new CollectingSink(() => session.format());
      try {
        await session.simpleQuery(text, sink);
      } catch (error) {
        if (error instanceof SqlError) return error.sqlState;
        throw error;
      }
      return sink.results.map(({ tag, rows }) => [tag, ...rows.flat()].join(' ')).join('; ');
    };
    return { session, run };
  }

  /** Returns how much each counter of a node increased while `work` ran. */
  async counted(
    id: number,
    work: () => Promise<unknown>,
  ): Promise<Readonly<Record<string, number>>> {
    const now = (): Readonly<Record<string, number>> =>
      must(this.cluster.at(id).node).status().counters;
    const before = { ...now() };
    await this.world.settle(work());
    const after = now();
    const names = Object.keys(after);
    return Object.fromEntries(
      names.map((name) => [name, (after[name] ?? 0) - (before[name] ?? 0)]),
    );
  }

  async all(client: Client, texts: readonly string[]): Promise<string[]> {
    const output: string[] = [];
    for (const text of texts) output.push(await this.world.settle(client.run(text)));
    return output;
  }
}
