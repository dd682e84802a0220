/** A publishing database and a subscribing database on two servers, with one publication and one subscription. */
import { expect } from 'vitest';
import { IS_FULL_SIZE } from '../../support/property-runs.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import type { Database, Rows, ServerName, Servers } from './servers.ts';

/** The error counts are collected from all nodes, so a wait reads them rarely, and once at its end. */
const POLLS_PER_ERROR_CHECK = 10;

export interface Direction {
  readonly from: ServerName;
  readonly to: ServerName;
  readonly format: 'text' | 'binary';
}

interface SubscribeOptions {
  /** Each is the text after the name in `CREATE PUBLICATION`. They are named `p0`, `p1` and so on. */
  readonly publications?: readonly string[];
  readonly conninfo?: string;
  readonly options?: readonly string[];
}

/** Returns both directions for each version, in both formats. */
export function allDirections(versions: readonly PostgresVersion[]): Direction[] {
  return versions.flatMap((version) =>
    (['text', 'binary'] as const).flatMap((format): Direction[] => [
      { from: version, to: 'quorate', format },
      { from: 'quorate', to: version, format },
    ]),
  );
}

/** Returns both directions for each version: in text format for 15, and in binary format for 18. */
export function mainDirections(versions: readonly PostgresVersion[]): Direction[] {
  return allDirections(versions).filter(
    ({ from, to, format }) => [from, to].includes('18') === (format === 'binary'),
  );
}

/** Below full size, Quorate subscribes only to `publisher`, and publishes only to the other version. */
export function sampledDirections(
  versions: readonly PostgresVersion[],
  publisher: PostgresVersion,
): Direction[] {
  const directions = mainDirections(versions);
  if (IS_FULL_SIZE || versions.length === 1) return directions;
  return directions.filter(({ from, to }) =>
    to === 'quorate' ? from === publisher : to !== publisher,
  );
}

/** Reads all rows of each source. They are objects, so that a difference names its column. */
async function contentsOf(database: Database, sources: readonly string[]): Promise<unknown> {
  const client = await database.connect();
  try {
    // The comparison must not depend on a database's own settings.
    await client.query(
      'SET datestyle = ISO; SET intervalstyle = postgres; SET extra_float_digits = 1',
    );
    await client.query("SET timezone = 'UTC'; SET bytea_output = hex");
    const results = await client.query(sources.map((each) => `SELECT * FROM ${each}`).join(';'));
    return results.map(({ columns, rows }) =>
      sorted(rows).map((row) => Object.fromEntries(columns.map((name, i) => [name, row[i]]))),
    );
  } finally {
    client.close();
  }
}

function sorted(rows: Rows): Rows {
  const keyed = rows.map((row) => [JSON.stringify(row), row] as const);
  return keyed.sort(([a], [b]) => Number(a > b) - Number(a < b)).map(([, row]) => row);
}

export class Link {
  /** The name of both databases, of the subscription and of its slot. */
  readonly name: string;
  readonly publisher: Database;
  readonly subscriber: Database;
  readonly #isBinary: boolean;
  #markCount = 0;

  /** Creates the databases with the table `marks`, which `catchUp` uses, and with the given schema. */
  static async create(
    servers: Servers,
    topic: string,
    { from, to, format }: Direction,
    schema: string,
  ): Promise<Link> {
    const name = `${topic}_${from}_${to}_${format}`;
    const [publisher, subscriber] = await Promise.all([
      servers.createDatabase(from, name),
      servers.createDatabase(to, name),
    ]);
    const link = new Link(publisher, subscriber, format === 'binary');
    await link.onBoth(`CREATE TABLE marks (id int PRIMARY KEY); ${schema}`);
    return link;
  }

  private constructor(publisher: Database, subscriber: Database, isBinary: boolean) {
    this.name = publisher.name;
    this.publisher = publisher;
    this.subscriber = subscriber;
    this.#isBinary = isBinary;
  }

  /** Runs statements on the subscriber first, as a schema change requires. */
  async onBoth(sql: string): Promise<void> {
    await this.subscriber.query(sql);
    await this.publisher.query(sql);
  }

  /** Commits each string as one transaction on the publisher. */
  async commit(...transactions: readonly string[]): Promise<void> {
    for (const sql of transactions) await this.publisher.query(sql);
  }

  /** Subscribes, and waits for the initial copy. */
  async subscribe(options?: SubscribeOptions): Promise<void> {
    await this.createSubscription(options);
    await this.whenCopied();
  }

  async createSubscription({
    publications = ['FOR ALL TABLES'],
    conninfo = this.publisher.conninfo(),
    options = [],
  }: SubscribeOptions = {}): Promise<void> {
    await this.commit(...publications.map((each, i) => `CREATE PUBLICATION p${i} ${each}`));
    await this.subscriber.query(
      `CREATE SUBSCRIPTION ${this.name} CONNECTION '${conninfo}'
       PUBLICATION ${publications.map((_, i) => `p${i}`).join()}
       WITH (${[`binary = ${this.#isBinary}`, ...options].join()})`,
    );
  }

  whenCopied(): Promise<void> {
    return this.#until("SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel");
  }

  /** Waits until the subscriber has applied everything that the publisher has committed so far. */
  async catchUp({ allowsErrors = false } = {}): Promise<void> {
    const mark = ++this.#markCount;
    await this.commit(`INSERT INTO marks VALUES (${mark})`);
    const isApplied = `SELECT count(*) = 1 FROM marks WHERE id = ${mark}`;
    await (allowsErrors ? this.subscriber.until(isApplied) : this.#until(isApplied));
  }

  /** Catches up, and compares tables or subqueries on both sides. */
  async expectEqual(...sources: readonly string[]): Promise<void> {
    await this.catchUp();
    await this.compare(sources);
  }

  /** Compares `published` on the publisher with `sources` on the subscriber, without waiting. */
  async compare(sources: readonly string[], published = sources): Promise<void> {
    const [actual, expected] = await Promise.all([
      contentsOf(this.subscriber, sources),
      contentsOf(this.publisher, published),
    ]);
    expect(actual).toEqual(expected);
  }

  /** Drops the subscription, which must also drop every slot that it has created. */
  async drop(): Promise<void> {
    await this.subscriber.query(`DROP SUBSCRIPTION ${this.name}`);
    await this.publisher.until(
      'SELECT count(*) = 0 FROM pg_replication_slots WHERE database = current_database()',
    );
    this.publisher.disconnect();
    this.subscriber.disconnect();
  }

  /** Waits for a condition on the subscriber. Fails if the subscription reports an error. */
  async #until(condition: string): Promise<void> {
    const { servers } = this.subscriber;
    const errors = `SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats
                    WHERE subname = '${this.name}'`;
    let polls = 0;
    await servers.until(`${condition} in ${this.name}`, async () => {
      const isMet = (await this.subscriber.value(condition)) === 't';
      if (!isMet && ++polls % POLLS_PER_ERROR_CHECK !== 0) return false;
      if (Number(await this.subscriber.value(errors)) > 0)
        throw new Error(`the subscription ${this.name} has failed${servers.logs()}`);
      return isMet;
    });
  }
}
