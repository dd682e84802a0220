/** A test fixture: a simulated cluster with the coord extension, whose nodes expire leases. */
import { must } from '../../base/assert.ts';
import type { DatabaseLeases } from '../../sql/coord/leases/database-leases.ts';
import { BOOTSTRAP } from '../../sql/catalog/roles/roles-descriptor.ts';
import { FIRST_DATABASE } from '../../sql/functions/system/databases.ts';
import { Setting, type Client } from './setting.ts';

export const SUPERUSER = { roleOid: BOOTSTRAP, signal: new AbortController().signal };

export interface Asker extends Client {
  /** Returns the values that the last statement returned, or its tag, or the SQLSTATE of an error. */
  ask(text: string): Promise<string>;
  /** Starts a statement. `result` is set when it ends. */
  begin(text: string): { result?: string };
}

export class CoordSetting {
  readonly setting: Setting;
  readonly warnings: string[] = [];
  #processId = 10;

  private constructor(setting: Setting) {
    this.setting = setting;
  }

  static async start(schema = ''): Promise<CoordSetting> {
    const coord = new CoordSetting(await Setting.start(1));
    for (const id of [1, 2, 3]) coord.startService(id);
    const result = await (await coord.connect(1)).ask(`CREATE EXTENSION coord; ${schema}`);
    if (/^\d/.test(result)) throw new Error(`the schema failed with ${result}`);
    return coord;
  }

  startService(id: number): void {
    must(this.setting.cluster.at(id).sessions).coord.start({
      warn: (message, error) => this.warnings.push(`${message}: ${String(error)}`),
    });
  }

  leasesAt(id: number): DatabaseLeases {
    return must(this.setting.cluster.at(id).sessions).coord.leasesOf(FIRST_DATABASE);
  }

  /** Returns the sum of a counter over the running nodes. */
  total(counter: string): number {
    const counts = this.setting.cluster.alive().map(({ node }) => node?.status().counters[counter]);
    return counts.reduce<number>((sum, count) => sum + (count ?? 0), 0);
  }

  async connect(id: number, database = 'quorate'): Promise<Asker> {
    const { world } = this.setting;
    const client = await world.settle(this.setting.connect(id, database, 'u', ++this.#processId));
    const run = async (text: string): Promise<string> =>
      must((await client.run(text)).split('; ').at(-1)).replace(/^SELECT \d+ ?/, '');
    const begin = (text: string): { result?: string } => {
      const running: { result?: string } = {};
      void run(text).then((result) => (running.result = result));
      return running;
    };
    return { ...client, ask: (text) => world.settle(run(text)), begin };
  }
}
